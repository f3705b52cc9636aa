/**
 * Which node a call asks, and when it asks the next one.
 *
 * Contract: a call tries every other node before it returns to one. Calls share only the node to begin with, and that moves
 * only if it still names the node that failed. A silent node gets its share of the call's time; then the next one is asked as
 * well, and the first answer counts. Silence is a failure only once another node has answered, since all may be slow. So one
 * frozen node fails no call, and a slow answer is not thrown away. A node's hint at the leader moves the node to begin with too:
 * only to one that has not just failed, and only now and then.
 */
"use strict";
const { Silence, describe, isSilence } = require("./diagnosis.cjs");
const { Unavailable } = require("./errors.cjs");
const { Stop } = require("./stop.cjs");

/** @typedef {import("./errors.cjs").Answer} Answer */
/** @typedef {{ status: number, answer: Answer, leader?: number }} Reply */
/** @typedef {(node: number, holdLeft: number, stop: Stop) => Promise<Reply>} Exchange */
/** @typedef {{ node: number, reply?: Reply, failure?: string, isMistake?: boolean }} Outcome */

/**
 * The longest share of a node, beside the time that it may hold the request. A request is given up, and can be sent to its node
 * again, once every node could have had that long.
 */
const ANSWER_TIMEOUT_MS = 5_000;
const BACKOFF_MAX_MS = 1_000;
const FAILED_BACKOFF_MS = 10_000;
const HINT_INTERVAL_MS = 10_000;
/** Requests to one node that may be held, and as many others: a node takes 1024 connections. */
const REQUESTS_MAX = 200;

/** Runs some at once; the others wait for their turn. */
class Turns {
  #free = REQUESTS_MAX;
  /** @type {(() => void)[]} */ #waiting = [];

  /** @template T @param {() => Promise<T>} work @returns {Promise<T>} */
  async take(work) {
    if (this.#free > 0) this.#free -= 1;
    else await new Promise((resolve) => this.#waiting.push(() => resolve(undefined)));
    try {
      return await work();
    } finally {
      const next = this.#waiting.shift();
      if (next) next();
      else this.#free += 1;
    }
  }
}

/** The nodes of one client, by number. */
class Failover {
  #first = 0;
  /** For each node, so that requests stuck at one do not delay those to the others. */
  #turns;
  #hintsFrom = -Infinity;
  /** For each node, until when hints at it are ignored. @type {number[]} */
  #avoidedUntil;

  /** @param {number} count */
  constructor(count) {
    this.#turns = Array.from({ length: count }, () => ({ held: new Turns(), others: new Turns() }));
    this.#avoidedUntil = Array(count).fill(-Infinity);
  }

  /**
   * The first reply with a status other than 503 and 504. Throws Unavailable after `hold` and `timeout` milliseconds.
   * @param {Exchange} exchange @param {number} timeout @param {number} hold @returns {Promise<Reply>}
   */
  async ask(exchange, timeout, hold) {
    const [begun, count] = [performance.now(), this.#turns.length];
    const [until, share] = [begun + hold + timeout, Math.min(timeout / count, ANSWER_TIMEOUT_MS)];
    const holdLeft = () => Math.max(Math.ceil(begun + hold - performance.now()), 0);
    /** @type {Map<number, { stop: Stop, outcome: Promise<Outcome> }>} */
    const open = new Map();
    /** @type {Set<number>} */
    const tried = new Set();
    let [latest, nextAt, backoff, failure] = [0, begun, 0, timeout > 0 ? "no answer" : "there was no time"];
    let hasMistake = false;
    try {
      while (performance.now() < until) {
        if (open.size < count && performance.now() >= nextAt) {
          const stop = new Stop();
          latest = this.#choose(tried, open);
          open.set(latest, { stop, outcome: this.#attempt(exchange, latest, holdLeft, stop) });
          nextAt = performance.now() + holdLeft() + share;
        }
        const ended = await firstBefore(open.size < count ? Math.min(nextAt, until) : until, open.values());
        if (!ended) continue;
        open.delete(ended.node);
        if (ended.reply) {
          if (open.has(this.#first)) this.#first = ended.node;
          for (const silent of open.keys()) this.#avoid(silent);
          this.#follow(ended.reply.leader);
          return ended.reply;
        }
        this.#avoid(ended.node);
        this.#leave(ended.node, open);
        if (ended.isMistake || !hasMistake) failure = ended.failure ?? failure; // A later reset must not hide a mistake.
        if (ended.isMistake) hasMistake = true;
        if (ended.node !== latest) continue;
        // What failed first may have been a connection that the node had closed: no pause then.
        nextAt = performance.now() + backoff * (0.5 + Math.random() / 2);
        backoff = Math.min(backoff * 2 || 50, BACKOFF_MAX_MS);
      }
    } finally {
      for (const { stop } of open.values()) stop.stop(new Silence("no answer"));
    }
    const detail = `no node answered in time: ${failure}`;
    throw new Unavailable({ reply: "unavailable", detail, ...(hasMistake && { outage: false }) });
  }

  /** @param {number} node @returns {void} */
  #avoid(node) {
    this.#avoidedUntil[node] = performance.now() + FAILED_BACKOFF_MS;
  }

  /** @param {number | undefined} leader @returns {void} */
  #follow(leader) {
    if (leader === undefined || leader === this.#first) return;
    if (performance.now() < Math.max(this.#hintsFrom, this.#avoidedUntil[leader])) return;
    [this.#first, this.#hintsFrom] = [leader, performance.now() + HINT_INTERVAL_MS];
  }

  /** @param {Set<number>} tried @param {Map<number, unknown>} open @returns {number} */
  #choose(tried, open) {
    const idle = this.#idle(this.#first, open);
    if (idle.every((node) => tried.has(node))) tried.clear();
    const [node] = idle.filter((candidate) => !tried.has(candidate));
    tried.add(node);
    return node;
  }

  /**
   * Passes over the nodes that have not answered this call: after a refusal, the next one may be the frozen one.
   * @param {number} node @param {Map<number, unknown>} open @returns {void}
   */
  #leave(node, open) {
    if (this.#first === node) this.#first = this.#idle(node + 1, open)[0];
  }

  /** The nodes without an open request, in order. @param {number} from @param {Map<number, unknown>} open @returns {number[]} */
  #idle(from, open) {
    return this.#turns.map((_, offset) => (from + offset) % this.#turns.length).filter((node) => !open.has(node));
  }

  /**
   * Never rejects.
   * @param {Exchange} exchange @param {number} node @param {() => number} holdLeft @param {Stop} stop
   * @returns {Promise<Outcome>}
   */
  #attempt(exchange, node, holdLeft, stop) {
    return this.#turns[node][holdLeft() > 0 ? "held" : "others"].take(async () => {
      const hold = holdLeft();
      const timer = setTimeout(() => stop.stop(new Silence("no answer")), hold + ANSWER_TIMEOUT_MS * this.#turns.length);
      try {
        stop.throwIfStopped();
        const reply = await exchange(node, hold, stop);
        return reply.status === 503 || reply.status === 504 ? { node, failure: reply.answer.detail } : { node, reply };
      } catch (/** @type {any} */ error) {
        return { node, failure: describe(error), isMistake: !stop.reason && !isSilence(error) };
      } finally {
        clearTimeout(timer);
      }
    });
  }
}

/**
 * The first of the outcomes, or undefined at `time` or somewhat earlier.
 * @param {number} time @param {Iterable<{ outcome: Promise<Outcome> }>} tries @returns {Promise<Outcome | undefined>}
 */
function firstBefore(time, tries) {
  const delay = Math.min(Math.ceil(time - performance.now()), 2 ** 31 - 1); // A longer timer would fire at once.
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, Math.max(delay, 0), undefined);
    for (const { outcome } of tries) {
      void outcome.then((ended) => {
        clearTimeout(timer);
        resolve(ended);
      });
    }
  });
}

module.exports = { Failover };
