/**
 * Sends the calls that become ready in the same turn of the event loop through `/v1/batch`.
 *
 * Contract: only calls to one node and with one trace share a request, and none waits for company. Each gets the reply that it
 * would get alone, or the error of the request, or is told to go alone. One that is stopped leaves the others as they are.
 */
"use strict";
const { setImmediate: endOfTurn } = require("./builtins.cjs").timers;
const { Silence } = require("./diagnosis.cjs");
const { Stop } = require("./stop.cjs");

/** @import { Answer } from "./errors.cjs" */
/** @import { Reply } from "./failover.cjs" */
/** @typedef {(node: number, body: string, stop: Stop, traceparent: string | null) => Promise<Reply>} Post */
/** With `isLeftOut`, the batch did not take the call, which must be sent alone. @typedef {Reply & { isLeftOut: boolean }} Part */
/**
 * @typedef {object} Call
 * @property {string} text
 * @property {number} bytes
 * @property {Stop} stop
 * @property {number} timeout
 * @property {(part: Part | undefined) => void} resolve
 * @property {(error: unknown) => void} reject
 */

const VERBS = new Set(["claim", "renew", "step", "complete", "release", "resolve", "forget", "get"]);
const CALL_BYTES_MAX = 16 << 10;
const BATCH_BYTES_MAX = 512 << 10;
const BATCH_CALLS_MAX = 256;

/** The batches of one client. */
class Batches {
  #post;
  /** @type {Map<string, Call[]>} */
  #ready = new Map();

  /** @param {Post} post */
  constructor(post) {
    this.#post = post;
  }

  /**
   * The call's part of a batch; undefined if it is large or has no company, and was not sent. Rejects after `timeout`.
   * @param {{ node: number, traceparent: string | null, verb: string, body: string, stop: Stop, timeout: number }} call
   * @returns {Promise<Part | undefined>}
   */
  send({ node, traceparent, verb, body, stop, timeout }) {
    if (!VERBS.has(verb) || body.length > CALL_BYTES_MAX) return Promise.resolve(undefined);
    const text = `{"verb":"${verb}",${body.slice(1)}`;
    const bytes = Buffer.byteLength(text);
    if (bytes > CALL_BYTES_MAX) return Promise.resolve(undefined);
    const calls = this.#gathering(node, traceparent);
    return new Promise((resolve, reject) => calls.push({ text, bytes, stop, timeout, resolve, reject }));
  }

  /** @param {number} node @param {string | null} traceparent @returns {Call[]} */
  #gathering(node, traceparent) {
    const name = `${node} ${traceparent}`;
    const begun = this.#ready.get(name);
    if (begun) return begun;
    /** @type {Call[]} */
    const calls = [];
    this.#ready.set(name, calls);
    void endOfTurn().then(() => {
      this.#ready.delete(name);
      for (const call of calls) if (call.stop.reason) call.reject(call.stop.reason);
      for (const batch of split(calls.filter((call) => !call.stop.reason))) {
        if (batch.length === 1) batch[0].resolve(undefined);
        else void this.#exchange(node, traceparent, batch);
      }
    });
    return calls;
  }

  /** Never rejects. @param {number} node @param {string | null} traceparent @param {Call[]} batch @returns {Promise<void>} */
  async #exchange(node, traceparent, batch) {
    const [stop, waiting] = [new Stop(), new Set(batch)];
    const watches = batch.map((call) =>
      watch(call, (error) => {
        call.reject(error);
        if (waiting.delete(call) && waiting.size === 0) stop.stop(error);
      }),
    );
    try {
      const whole = await this.#post(node, `{"calls":[${batch.map((call) => call.text).join(",")}]}`, stop, traceparent);
      partsOf(whole, batch.length).forEach((part, index) => batch[index].resolve(part));
    } catch (error) {
      for (const call of batch) call.reject(error);
    } finally {
      for (const end of watches) end();
    }
  }
}

/**
 * Calls `leave` when the call is stopped or its time is over. Returns a function that ends the watch.
 * @param {Call} call @param {(error: Error) => void} leave @returns {() => void}
 */
function watch({ stop, timeout }, leave) {
  const timer = setTimeout(() => leave(new Silence("no answer")), timeout);
  stop.listener = leave;
  return () => {
    clearTimeout(timer);
    if (stop.listener === leave) stop.listener = undefined;
  };
}

/** @param {Call[]} calls @returns {Generator<Call[]>} */
function* split(calls) {
  /** @type {Call[]} */
  let batch = [];
  let bytes = 0;
  for (const call of calls) {
    if (batch.length === BATCH_CALLS_MAX || bytes + call.bytes > BATCH_BYTES_MAX) {
      yield batch;
      [batch, bytes] = [[], 0];
    }
    batch.push(call);
    bytes += call.bytes;
  }
  if (batch.length > 0) yield batch;
}

/** @param {Reply} whole @param {number} count @returns {Part[]} */
function partsOf({ status, answer, leader }, count) {
  if (status !== 200) return Array(count).fill({ status, answer, isLeftOut: (status >= 400 && status < 500) || answer.definite === true });
  /** @type {Answer[]} */
  const answers = answer.answers;
  if (!Array.isArray(answers) || answers.length !== count || !answers.every((it) => it?.reply && Number.isInteger(it.status))) {
    throw new Error("the answer to a batch is not from a node");
  }
  return answers.map((given) => {
    const { status: own, ...success } = given; // Alone, only a problem has this member.
    return { status: own, answer: own < 400 ? success : given, leader, isLeftOut: given.reply === "too_large" };
  });
}

module.exports = { Batches };
