/**
 * The claims that `execute` makes with one nonce. The first of them carries the mark, which saves a write.
 *
 * Contract: a marked grant that no holder sees would end in doubt. So a nonce that may have such a grant is given up: it is never
 * claimed with again, and is released in the background. Claims that wait, and those of a machine with a slow clock, are plain.
 */
"use strict";
const { randomUUID } = require("./builtins.cjs").crypto;
const { HOLD_MS, now } = require("./calls.cjs");
const { InDoubt, InFlight, Unavailable } = require("./errors.cjs");
const { GiveUps } = require("./give-ups.cjs");
const { Moment } = require("./moment.cjs");
const { Sends } = require("./sends.cjs");

/** @import { Answer, Calls } from "./calls.cjs" */

const REFUSED_BACKOFF_MS = 60_000;
/** Well within the time for which a release is repeated. */
const RESEND_MAX_MS = 600_000;

/** Whether the claims of one client ask for the mark, and those that it has given up. */
class Marks {
  giveUps = new GiveUps();
  #refusedUntil = -Infinity;

  get areUsable() {
    return now() >= this.#refusedUntil && !this.giveUps.isFull;
  }

  /** This machine's clock is behind. */
  refused() {
    this.#refusedUntil = now() + REFUSED_BACKOFF_MS;
  }
}

/** One nonce. The caller must `close` it. */
class Claimant {
  #calls;
  #marks;
  /** @type {Answer} */ #claim;
  #sends = new Sends();
  #notAfterMs = 0;
  /** When the last call began, from which its lease counts. */
  sent = new Moment();

  /** @param {Calls} calls @param {Marks} marks @param {Answer} claim */
  constructor(calls, marks, claim) {
    this.#calls = calls;
    this.#marks = marks;
    this.#claim = { ...claim, nonce: randomUUID() };
  }

  /**
   * `granted` or `replayed`. It waits for another holder up to `until`.
   * @param {number} until @param {boolean} mark @returns {Promise<Answer>}
   */
  async claim(until, mark) {
    try {
      return await this.#claimOrWait(until, mark);
    } catch (error) {
      if (!(error instanceof InDoubt) || !(await this.#freesOwnGrant())) throw error;
      throw new Unavailable({ reply: "ended", detail: "the lease ended before its grant arrived, and the key is free again" });
    }
  }

  /** Whether a doubt came from a lost grant to this nonce, which is now released. @returns {Promise<boolean>} */
  async #freesOwnGrant() {
    if (!this.#sends.mayHaveEffect) return false;
    const answer = await this.#releaser(this.#claim.timeout_ms)().catch(() => undefined);
    return answer?.reply === "released";
  }

  /** @param {number} until @param {boolean} mark @returns {Promise<Answer>} */
  async #claimOrWait(until, mark) {
    let rest = {};
    // `too_late` for the application's own `not_after_ms` must reach the application.
    if (mark && (this.#claim.not_after_ms ?? null) === null && this.#marks.areUsable) {
      const [begun, timeout] = [now(), this.#claim.timeout_ms ?? this.#calls._timeout];
      this.#notAfterMs = Math.ceil(Date.now() + Math.min(timeout, RESEND_MAX_MS));
      try {
        return await this.#send({ mark: true, not_after_ms: this.#notAfterMs, _sends: this.#sends });
      } catch (/** @type {any} */ error) {
        if (error.reply === "too_late") {
          this.#marks.refused();
          rest = { timeout_ms: Math.max(begun + timeout - now(), 0) };
        } else if (!(error instanceof InFlight) || until <= now()) {
          throw error;
        }
      }
    }
    for (; ; rest = {}) {
      const leftMs = Math.max(Math.floor(until - now()), 0);
      try {
        return await this.#send({ ...rest, mark: false, wait_ms: Math.min(leftMs, HOLD_MS) });
      } catch (error) {
        if (!(error instanceof InFlight) || leftMs <= HOLD_MS) throw error;
      }
    }
  }

  /** Gives the nonce up if it may have a marked grant without a holder. @param {boolean} isHeld @returns {void} */
  close(isHeld) {
    if (isHeld || !this.#sends.mayHaveEffect) return;
    const { tenant = this.#calls._tenant, operation, key, key_encoding } = this.#claim;
    this.#marks.giveUps.add({ tenant, operation, key, key_encoding }, this.#releaser(), this.#notAfterMs);
  }

  /** Sends the release by nonce. @param {number} [timeout_ms] @returns {() => Promise<Answer>} */
  #releaser(timeout_ms) {
    const { tenant = this.#calls._tenant, operation, key, key_encoding, traceparent, nonce } = this.#claim;
    const members = { tenant, key_encoding, traceparent, nonce, timeout_ms };
    return () => this.#calls.call("release", operation, key, { ...members, _sends: new Sends() });
  }

  /** @param {Answer} members @returns {Promise<Answer>} */
  #send(members) {
    this.sent = new Moment();
    return this.#calls.call("claim", this.#claim.operation, this.#claim.key, { ...this.#claim, ...members });
  }
}

module.exports = { Claimant, Marks };
