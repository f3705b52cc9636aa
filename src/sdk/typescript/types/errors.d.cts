export type Answer = Record<string, any>;
/** @typedef {Record<string, any>} Answer */
/** A call that did not go through. */
export class HapaxError extends Error {
    /** @param {Answer} answer @param {unknown} [value] @param {unknown} [cause] */
    constructor(answer: Answer, value?: unknown, cause?: unknown);
    /** The answer of the HTTP API, a problem (RFC 9457). */
    answer: Answer;
    /** Its stable name, such as `in_flight`. @type {string} */
    reply: string;
    /** What the work returned, where it ran here. */
    value: unknown;
}
/** Another caller runs it, and the wait is over. */
export class InFlight extends HapaxError {
    /** The revision that runs; undefined for a plain key. */
    get revision(): bigint | undefined;
}
/** It may have happened. It does not run again before `resolve` with `answer.token`. */
export class InDoubt extends HapaxError {
    /** The revision in doubt; undefined for a plain key. If it is not the caller's, the caller's did not run. */
    get revision(): bigint | undefined;
}
/** The entity has moved on from this revision. This call ran nothing: do not retry it. */
export class Superseded extends HapaxError {
    /** The highest revision that has succeeded, if one has. */
    get current(): bigint | undefined;
}
/** `current` is not what `expect` says. This call ran nothing. */
export class RevisionConflict extends HapaxError {
    /** The highest revision that has succeeded. */
    get current(): bigint | undefined;
}
/** The key was used for another request. */
export class Mismatch extends HapaxError {
}
/** It ran, and its result is gone or was never kept. */
export class Spent extends HapaxError {
}
/** The work refused for good, as with a declined card; `value` says why. Retries get the same. */
export class Rejected extends HapaxError {
}
/** The work ran here, and says that nothing happened. */
export class TryAgain extends HapaxError {
}
/** The lease is over: stop the work. From `execute`: the record has moved on, and `value` is not kept. */
export class LostLease extends HapaxError {
}
/** No node answered in time. Nothing ran here. */
export class Unavailable extends HapaxError {
}
/** The work ran here, but its outcome is not recorded. `value` is what it returned, if it did. */
export class Unrecorded extends HapaxError {
}
/** For work to throw: a definite refusal, kept as the result. */
export class Reject extends Error {
    /** @param {unknown} [result] */
    constructor(result?: unknown);
    result: unknown;
}
/** For work to throw where that is certain: the next caller runs it again. Operators see the message. */
export class NothingHappened extends Error {
}
