/** Errors: one class for each case that a caller handles differently. */
"use strict";
const { readRevision } = require("./revisions.cjs");

/** @typedef {Record<string, any>} Answer */

/** A call that did not go through. */
class HapaxError extends Error {
  /** @param {Answer} answer @param {unknown} [value] @param {unknown} [cause] */
  constructor(answer, value, cause) {
    super([answer.reply, answer.title, answer.detail, answer.advice].filter(Boolean).join(": "), cause === undefined ? undefined : { cause });
    this.name = new.target.name;
    /** The answer of the HTTP API, a problem (RFC 9457). */
    this.answer = answer;
    /** Its stable name, such as `in_flight`. @type {string} */
    this.reply = answer.reply;
    /** What the work returned, where it ran here. */
    this.value = value;
  }
}

/** Another caller runs it, and the wait is over. */
class InFlight extends HapaxError {
  /** The revision that runs; undefined for a plain key. */
  get revision() {
    return readRevision(this.answer.revision);
  }
}
/** It may have happened. It does not run again before `resolve` with `answer.token`. */
class InDoubt extends HapaxError {
  /** The revision in doubt; undefined for a plain key. If it is not the caller's, the caller's did not run. */
  get revision() {
    return readRevision(this.answer.revision);
  }
}
/** The entity has moved on from this revision. This call ran nothing: do not retry it. */
class Superseded extends HapaxError {
  /** The highest revision that has succeeded, if one has. */
  get current() {
    return readRevision(this.answer.current);
  }
}
/** `current` is not what `expect` says. This call ran nothing. */
class RevisionConflict extends HapaxError {
  /** The highest revision that has succeeded. */
  get current() {
    return readRevision(this.answer.current);
  }
}
/** The key was used for another request. */
class Mismatch extends HapaxError {}
/** It ran, and its result is gone or was never kept. */
class Spent extends HapaxError {}
/** The work refused for good, as with a declined card; `value` says why. Retries get the same. */
class Rejected extends HapaxError {}
/** The work ran here, and says that nothing happened. */
class TryAgain extends HapaxError {}
/** The lease is over: stop the work. From `execute`: the record has moved on, and `value` is not kept. */
class LostLease extends HapaxError {}
/** No node answered in time. Nothing ran here. */
class Unavailable extends HapaxError {}
/** The work ran here, but its outcome is not recorded. `value` is what it returned, if it did. */
class Unrecorded extends HapaxError {}

/** For work to throw: a definite refusal, kept as the result. */
class Reject extends Error {
  /** @param {unknown} [result] */
  constructor(result) {
    super("rejected");
    this.result = result;
  }
}

/** For work to throw where that is certain: the next caller runs it again. Operators see the message. */
class NothingHappened extends Error {}

module.exports = {
  HapaxError,
  InFlight,
  InDoubt,
  Superseded,
  RevisionConflict,
  Mismatch,
  Spent,
  Rejected,
  TryAgain,
  LostLease,
  Unavailable,
  Unrecorded,
  Reject,
  NothingHappened,
};
