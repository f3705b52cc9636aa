/**
 * A granted claim, from its mark to its end.
 *
 * A lease counts from the first sending of the call that gave it. A timer renews it at each third, and another reports it as
 * lost at nine tenths; neither keeps the process alive. How the work ended is sent until a node takes it, for an hour if need
 * be: else the next caller might run it again.
 */
"use strict";
const { keyOf, now } = require("./calls.cjs");
const { HapaxError, InDoubt, InFlight, LostLease, Rejected, Unavailable, Unrecorded } = require("./errors.cjs");
const { warn } = require("./log.cjs");
const { Moment } = require("./moment.cjs");
const { checkpointOf, packCheckpoint, storedForm, storedMembers } = require("./results.cjs");
const { readRevision } = require("./revisions.cjs");

/** @import { Answer, Calls, Key, Verb } from "./calls.cjs" */
/**
 * What the work returned, as it comes back from its stored form; whether an earlier run did; the last answer.
 * @template T @typedef {{ value: T, replayed: boolean, answer: Answer }} Executed
 */

/** How long the end of a claim is sent again. */
const OFFERED_MS = 3_600_000;
/** Moves the lease, and neither mark nor checkpoint. It is urgent, so it waits neither for the end of the turn nor for other calls. */
const KEEP_LEASE = { seq: 0, _alone: true };

/** What work is given: its hold on the claim. */
class Run {
  /** @type {Calls} */ #calls;
  /** @type {Answer} */ #claim;
  /** @type {"no" | "asked" | "yes"} */ #marked = "no";
  /** @type {NodeJS.Timeout[]} */ #timers = [];
  #timeout;
  #isOver = false;
  #hasBegun = false;
  #lost = new AbortController();
  #seq = 0;
  /** @type {Promise<void>} */ #written = Promise.resolve();
  #actUntil = new Moment(-Infinity);
  #beatAt = new Moment(-Infinity);
  /** With the option `transaction`: the open transaction. @type {any} */
  db;
  /** That of the claim which was granted. @internal @type {string | undefined} */
  _nonce;
  /** Whether the checkpoint is taken, since it names the flows of a request. @internal */
  _refusesCheckpoints = false;

  /**
   * @internal @param {Calls} calls @param {Answer} claim @param {Answer} grant @param {number | Moment} sent
   * @param {number} [timeout] For each call.
   */
  constructor(calls, claim, grant, sent, timeout = calls._timeout) {
    this.#timeout = timeout;
    this.#calls = calls;
    this.#claim = claim;
    // The grant of a one-step form has begun its step.
    if (grant.marked || claim.transaction || Number.isInteger(claim.repeat_within_ms)) this.#marked = "yes";
    /** @internal */
    this._grant = grant;
    /** The owner of the key. @type {string} */
    this.tenant = claim.tenant === undefined ? calls._tenant : (claim.tenant ?? "default");
    /** The idempotency key. @type {Key} */
    this.key = keyOf(claim);
    /** The key to give to a provider: the same for each attempt, and in a doubt. @type {string} */
    this.stepKey = grant.step_key;
    /** What is at stake, such as `12.34EUR`, if the claim says so. @type {string | undefined} */
    this.value = claim.value ?? undefined;
    /** Rises with each grant of this key: whatever the work writes to can refuse a lower one. Compare it as a BigInt. */
    this.token = String(grant.token);
    /** From 1. */
    this.attempt = Number(grant.attempt);
    /** Whether an earlier attempt may have had its effect: look before doing it again. */
    this.priorMark = Boolean(grant.prior_mark);
    /** The last `checkpoint` of an earlier attempt. @type {any} */
    this.lastCheckpoint = checkpointOf(grant);
    /** That of the claim; undefined for a plain key. */
    this.revision = readRevision(claim.revision);
    /** The highest revision that has succeeded, if one has. */
    this.previous = readRevision(grant.previous);
    this.#extend(typeof sent === "number" ? new Moment().plus(sent - now()) : sent, grant);
  }

  /** Aborted when the work must stop. Hand it on: `fetch(url, { signal: run.signal })`. */
  get signal() {
    const isLate = this.token !== "0" && this.#actUntil.left <= 0;
    if (isLate) this.#lost.abort(new LostLease({ reply: "fenced", detail: "the lease is over" }));
    return this.#lost.signal;
  }

  /**
   * Keeps a value, at most 4 KiB, from which a next attempt can go on. Throws LostLease, or a TypeError if it has no form.
   * @param {unknown} point
   */
  async checkpoint(point) {
    if (this._refusesCheckpoints) throw new TypeError("a checkpoint is not for a route with only_flows: use a step");
    this.#hasBegun = true;
    await this._storeCheckpoint(Buffer.from(packCheckpoint(point))); // The API takes null for absent.
  }

  /** @internal @param {Buffer} checkpoint @returns {Promise<void>} */
  _storeCheckpoint(checkpoint) {
    return this.#write({ checkpoint });
  }

  /** From here on the effect may have happened; for `execute` with `mark: false`. Throws LostLease. */
  async mark() {
    this.#hasBegun = true;
    await this.#mark();
  }

  /** Whether the work itself has asked for a mark or a checkpoint. @internal */
  get _hasBegun() {
    return this.#hasBegun;
  }

  /** The members of its claim. @internal */
  get _claim() {
    return this.#claim;
  }

  /** For how many more milliseconds the work may act. @internal */
  get _leaseLeft() {
    return this.#actUntil.left;
  }

  async #mark() {
    if (this.#marked === "no") this.#marked = "asked";
    await this.#write({ mark: true });
    this.#marked = "yes";
  }

  /** @param {Moment} sent @param {Answer} answer */
  #extend(sent, answer) {
    const actUntil = sent.plus(answer.lease_left_ms * 0.9);
    if (actUntil.left > this.#actUntil.left) this.#actUntil = actUntil;
    this.#beatAt = sent.plus(answer.lease_left_ms / 3);
  }

  /** One after the other: a node takes nothing that arrives after a higher `seq`. @param {Answer} members */
  #write(members) {
    const write = () => this.#renew(this.#timeout, { ...members, seq: ++this.#seq });
    return (this.#written = this.#written.then(write, write));
  }

  /** @param {number} within @param {Answer} members */
  async #renew(within, members) {
    if (this.token === "0") return; // Under the policy modes `observe` and `off` there is no claim.
    const sent = new Moment();
    try {
      const answer = await this._call("renew", { lease_ms: this.#claim.lease_ms, ...members }, within);
      this.#extend(sent, answer);
      if (members.mark && !answer.marked) {
        throw new HapaxError({ ...answer, reply: "conflict", detail: "the mark is not set: a higher `seq` was there before" });
      }
    } catch (error) {
      if (error instanceof LostLease) this.#lost.abort(error);
      throw error;
    }
    this.signal.throwIfAborted();
  }

  /** @internal @param {Verb} verb @param {Answer} members @param {number} [timeout_ms] */
  _call(verb, members, timeout_ms = this.#timeout) {
    const { tenant, operation, key, key_encoding, traceparent, _alone } = this.#claim;
    return this.#calls.call(verb, operation, key, { tenant, key_encoding, traceparent, _alone, token: this.token, timeout_ms, ...members });
  }

  /** Begins to hold the claim: with the mark, or with a lease that is fresh. @internal @param {boolean} mark */
  async _begin(mark) {
    if (mark && this.#marked !== "yes") await this.#mark();
    else if (this.#beatAt.left <= 0) await this.#renew(this.#timeout, KEEP_LEASE);
    if (this.token !== "0") {
      this.#watch();
      this.#beat();
    }
  }

  /** Lets the lease run out, which aborts the signal. @internal */
  _stopRenewing() {
    this.#isOver = true;
    clearTimeout(this.#timers[1]);
  }

  /** @internal */
  _over() {
    this._stopRenewing();
    clearTimeout(this.#timers[0]);
  }

  #watch() {
    const look = () => this.signal.aborted || this.#watch();
    this.#timers[0] = setTimeout(look, this.#actUntil.nextCheck).unref();
  }

  #beat() {
    const renew = async () => {
      try {
        if (this.#beatAt.left <= 0 && !this.signal.aborted) await this.#renew(this.#actUntil.left, KEEP_LEASE);
      } catch (error) {
        if (!(error instanceof LostLease)) warn(`a lease of ${this.#claim.operation} is not renewed`, error);
      }
      if (!this.#isOver && !this.signal.aborted) this.#beat();
    };
    this.#timers[1] = setTimeout(renew, Math.max(this.#beatAt.nextCheck, 50)).unref();
  }

  /** @internal @param {Verb} verb @param {Answer} members @returns {Promise<Answer>} */
  async _end(verb, members) {
    try {
      return this.token === "0" ? { reply: "ignored" } : await this._call(verb, members);
    } catch (error) {
      if (error instanceof Unavailable) this._call(verb, members, OFFERED_MS).catch((late) => warn("never recorded", late));
      throw error;
    }
  }

  /**
   * Ends the claim without a result. Where it is not known whether the mark is kept, that shows when the lease ends.
   * @internal @param {string} why @param {boolean} [nothingHappened]
   */
  async _release(why, nothingHappened = false) {
    if (this.#marked === "asked" && !nothingHappened) return;
    try {
      await this._end("release", { reason: why, unknown: this.#marked === "yes" && !nothingHappened });
    } catch (error) {
      warn(`the end of ${this.#claim.operation} is not recorded`, error);
    }
  }

  /** Ends the claim in doubt, with or without a mark. @internal @param {string} why */
  async _leaveInDoubt(why) {
    this.#marked = "yes";
    await this._release(why);
  }

  /**
   * @internal @param {string} outcome @param {any} value @param {unknown} retention_ms
   * @param {import("./options.cjs").Hooks} [hooks] @returns {Promise<Executed<any>>}
   */
  async _complete(outcome, value, retention_ms, keep = true, hooks = {}) {
    const stored = await storedForm(this.#claim.operation, value, hooks);
    return this.#record({ outcome, retention_ms }, stored.value, stored.packed, keep);
  }

  /**
   * Completes the claim with a refusal, and returns the error for the caller.
   * @internal @param {unknown} refusal @param {unknown} retention_ms @param {unknown} cause @returns {Promise<Rejected>}
   */
  async _reject(refusal, retention_ms, cause) {
    const done = await this._complete("rejected", refusal, retention_ms);
    return new Rejected({ ...done.answer, reply: "rejected" }, done.value, cause);
  }

  /**
   * @param {Answer} members @param {any} value @param {import("./results.cjs").Packed | undefined} packed @param {boolean} keep
   * @returns {Promise<Executed<any>>}
   */
  async #record(members, value, packed, keep) {
    const result = storedMembers(packed, keep);
    try {
      return { value, replayed: false, answer: await this._end("complete", { ...members, ...result }) };
    } catch (/** @type {any} */ error) {
      if (error instanceof InFlight || error instanceof InDoubt) throw error; // A flow cannot end yet.
      if (error.reply === "too_large" && keep) return this.#record(members, value, packed, false); // By policy.
      if (!["fenced", "conflict", "unavailable"].includes(error.reply)) await this._release("its outcome was refused");
      throw new (error.reply === "fenced" ? LostLease : Unrecorded)(error.answer, value, error);
    }
  }
}

module.exports = { OFFERED_MS, Run };
