/**
 * Frees what an abandoned marking claim was granted, or may still be granted.
 *
 * Contract: the release by nonce is repeated until it is answered at a log time past the claim's `not_after_ms`: no copy of the
 * claim can be granted after that. Repeats go in rounds, between which nothing keeps the process alive.
 */
"use strict";
const { nameOf, warn } = require("./log.cjs");

/** @import { Answer } from "./errors.cjs" */
/**
 * @typedef {object} GiveUp
 * @property {Answer} address
 * @property {() => Promise<Answer>} release
 * @property {number} notAfterMs
 * @property {number} until
 * @property {number} backoff
 * @property {number} due Infinity while a release is under way.
 * @property {boolean} wasAnswered
 */

const UNFINISHED_MAX = 1024;
const PAUSE_MIN_MS = 100;
const PAUSE_MAX_MS = 10_000;
const GIVE_UP_TIMEOUT_MS = 3_600_000;
const TRANSIENT = ["unavailable", "quota", "version"];

/** The unfinished give-ups of one client. */
class GiveUps {
  /** @type {Set<GiveUp>} */ #unfinished = new Set();
  /** @type {Set<() => void>} */ #watchers = new Set();
  /** @type {NodeJS.Timeout | undefined} */ #timer;
  #isInRound = false;

  /** Whether new claims must not ask for the mark. */
  get isFull() {
    return this.#unfinished.size >= UNFINISHED_MAX;
  }

  /** Begins to call `release`. @param {Answer} address @param {() => Promise<Answer>} release @param {number} notAfterMs */
  add(address, release, notAfterMs) {
    const until = performance.now() + GIVE_UP_TIMEOUT_MS;
    const giveUp = { address, release, notAfterMs, until, backoff: PAUSE_MIN_MS, due: Infinity, wasAnswered: false };
    this.#unfinished.add(giveUp);
    void this.#send(giveUp).then(() => this.#plan());
  }

  /** Waits until each has been answered once, at most `timeout` milliseconds. @param {number} timeout @returns {Promise<void>} */
  drain(timeout) {
    return new Promise((resolve) => {
      const end = () => {
        clearTimeout(timer);
        this.#watchers.delete(look);
        resolve();
      };
      const look = () => void ([...this.#unfinished].every((giveUp) => giveUp.wasAnswered) && end());
      const timer = setTimeout(end, Math.min(timeout, GIVE_UP_TIMEOUT_MS));
      this.#watchers.add(look);
      look();
    });
  }

  /** Never rejects. @param {GiveUp} giveUp @returns {Promise<void>} */
  async #send(giveUp) {
    giveUp.due = Infinity;
    const answer = await giveUp.release().catch((error) => error?.answer ?? { reply: String(error) });
    giveUp.wasAnswered ||= answer.reply !== "unavailable";
    const pause = pauseAfter(giveUp, answer);
    if (pause === undefined) this.#unfinished.delete(giveUp);
    else giveUp.due = performance.now() + pause;
    for (const look of this.#watchers) look();
  }

  #plan() {
    if (this.#isInRound) return;
    clearTimeout(this.#timer);
    let due = Infinity;
    for (const giveUp of this.#unfinished) due = Math.min(due, giveUp.due);
    if (due < Infinity) this.#timer = setTimeout(() => this.#round(), Math.max(due - performance.now(), PAUSE_MIN_MS)).unref();
  }

  async #round() {
    this.#isInRound = true;
    const due = [...this.#unfinished].filter((giveUp) => giveUp.due <= performance.now() + 1); // A timer may fire that early.
    await Promise.all(due.map((giveUp) => this.#send(giveUp)));
    this.#isInRound = false;
    this.#plan();
  }
}

/** The pause before the next release; undefined if there is none. @param {GiveUp} giveUp @param {Answer} answer */
function pauseAfter(giveUp, { reply, witness }) {
  // A claim that is invalid, or has no record, has marked nothing.
  if (reply === "invalid" || reply === "ignored") return undefined;
  const isDecided = reply === "released" || reply === "fenced";
  let pause = giveUp.backoff * (0.5 + Math.random() / 2);
  if (isDecided && witness) {
    if (witness.time_ms > giveUp.notAfterMs) return undefined;
    pause = giveUp.notAfterMs - witness.time_ms;
  } else {
    giveUp.backoff = Math.min(giveUp.backoff * 2, PAUSE_MAX_MS);
  }
  if ((isDecided || TRANSIENT.includes(reply)) && performance.now() < giveUp.until) {
    return Math.min(Math.max(pause, PAUSE_MIN_MS), PAUSE_MAX_MS);
  }
  warn(`an abandoned claim of ${nameOf(giveUp.address)} may end in doubt`, `its release was last answered with ${reply}`);
  return undefined;
}

module.exports = { GiveUps };
