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

/** The rules for the marking claim of one nonce, whatever sends it. */
class Marking {
  #marks;
  #sends = new Sends();
  #notAfterMs = 0;

  /** @param {Marks} marks */
  constructor(marks) {
    this.#marks = marks;
  }

  /**
   * Sends the claim with the members of a mark; nothing if it must be sent again without them.
   * @param {(members: Answer) => Promise<Answer>} send @param {number} timeoutMs @returns {Promise<Answer | undefined>}
   */
  async claim(send, timeoutMs) {
    this.#notAfterMs = Math.ceil(Date.now() + Math.min(timeoutMs, RESEND_MAX_MS));
    try {
      return await send({ mark: true, not_after_ms: this.#notAfterMs, _sends: this.#sends });
    } catch (/** @type {any} */ error) {
      if (error.reply !== "too_late") throw error;
      this.#marks.refused();
      return undefined;
    }
  }

  get mayHaveGrant() {
    return this.#sends.mayHaveEffect;
  }

  /**
   * Whether a doubt came from a lost grant to this nonce, which is now released.
   * @param {() => Promise<Answer>} release @returns {Promise<boolean>}
   */
  async freesOwnGrant(release) {
    return this.mayHaveGrant && (await release().catch(() => undefined))?.reply === "released";
  }

  /** Releases the nonce in the background. @param {Answer} subject @param {() => Promise<Answer>} release @returns {void} */
  giveUp(subject, release) {
    this.#marks.giveUps.add(subject, release, this.#notAfterMs);
  }
}

/** One nonce. The caller must `close` it. */
class Claimant {
  #calls;
  #marks;
  /** @type {Answer} */ #claim;
  #marking;
  /** When the last call began, from which its lease counts. */
  sent = new Moment();
  /** @type {string} */
  nonce = randomUUID();

  /** @param {Calls} calls @param {Marks} marks @param {Answer} claim */
  constructor(calls, marks, claim) {
    this.#calls = calls;
    this.#marks = marks;
    this.#marking = new Marking(marks);
    this.#claim = { ...claim, nonce: this.nonce };
  }

  /**
   * `granted` or `replayed`. It waits for another holder up to `until`.
   * @param {number} until @param {boolean} mark @returns {Promise<Answer>}
   */
  async claim(until, mark) {
    try {
      return await this.#claimOrWait(until, mark);
    } catch (error) {
      if (!(error instanceof InDoubt) || !(await this.#marking.freesOwnGrant(this.#releaser(this.#claim.timeout_ms)))) throw error;
      throw new Unavailable({ reply: "ended", detail: "the lease ended before its grant arrived, and the key is free again" });
    }
  }

  /** @param {number} until @param {boolean} mark @returns {Promise<Answer>} */
  async #claimOrWait(until, mark) {
    let rest = {};
    // `too_late` for the application's own `not_after_ms` must reach the application.
    if (mark && (this.#claim.not_after_ms ?? null) === null && this.#marks.areUsable) {
      const [begun, timeout] = [now(), this.#claim.timeout_ms ?? this.#calls._timeout];
      try {
        const answer = await this.#marking.claim((members) => this.#send(members), timeout);
        if (answer) return answer;
        rest = { timeout_ms: Math.max(begun + timeout - now(), 0) };
      } catch (error) {
        if (!(error instanceof InFlight) || until <= now()) throw error;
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
    if (isHeld || !this.#marking.mayHaveGrant) return;
    const { tenant = this.#calls._tenant, operation, key, key_encoding } = this.#claim;
    this.#marking.giveUp({ tenant, operation, key, key_encoding }, this.#releaser());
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

module.exports = { Claimant, Marking, Marks };
