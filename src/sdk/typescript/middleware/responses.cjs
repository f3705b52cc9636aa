/** HTTP responses, between the application and the middleware protocol. Cookies and credentials never reach a node. */
"use strict";
const { brandOf } = require("../classes.cjs");
const { RESULT_BYTES } = require("../forms.cjs");
const { demand } = require("../options.cjs");
const { SECRET_HEADERS } = require("./route.cjs");

/** @import { Answer, Calls } from "../calls.cjs" */
/**
 * A response, with header names in lower case. A stream or a large response has no `body`.
 * @typedef {{ status: number, headers: [string, string][], body?: Buffer }} Message
 */

const OUTCOME_HEADER = "hapax-outcome";
/** A response that is still incomplete after this time is a stream. */
const BUFFER_TIMEOUT_MS = 54_000;

/** @param {any} value @returns {value is Response} */
const isResponse = (value) => value instanceof Response || brandOf(value) === "Response";

/** @param {unknown} contentType @returns {boolean} */
const isEventStream = (contentType) => /^\s*text\/event-stream\s*(;|$)/i.test(String(contentType));

/** Whether what CORS middleware set for this request comes before a stored header. @param {string} name @returns {boolean} */
const isCorsHeader = (name) => name.startsWith("access-control-");

/** @param {Message} message @returns {boolean} */
const hasOutcome = ({ headers }) => headers.some(([name]) => name === OUTCOME_HEADER);

/** @param {Message} message @returns {Answer} */
const toWire = ({ status, headers, body }) => ({
  status,
  headers: headers.filter(([name]) => !SECRET_HEADERS.includes(name)),
  body: body?.toString("base64"),
});

/** @param {Answer} http @returns {Message} */
const fromWire = ({ status, headers, body }) => ({ status, headers, body: Buffer.from(body ?? "", "base64") });

/**
 * Reads a Response until it ends, is too large to store, or takes too long. `content` is all of its body in any case, to be sent
 * on. Throws if the body breaks off.
 * @param {Response} response @param {number} timeout
 * @returns {Promise<{ message: Message, content: Buffer<ArrayBuffer> | ReadableStream | null }>}
 */
async function buffer(response, timeout) {
  const source = response.body; // Before the headers: a lazy Response adds its Content-Type only now.
  const head = { status: response.status, headers: [...response.headers] };
  if (isEventStream(response.headers.get("content-type"))) return { message: head, content: source };
  if (!source) return { message: { ...head, body: Buffer.alloc(0) }, content: null };

  const [reader, parts] = [source.getReader(), /** @type {Buffer[]} */ ([])];
  let timer;
  /** @type {Promise<undefined>} */
  const late = new Promise((resolve) => (timer = setTimeout(resolve, timeout, undefined)));
  try {
    for (let length = 0; length <= RESULT_BYTES; length += parts[parts.length - 1].length) {
      const pending = reader.read();
      const part = await Promise.race([pending, late]);
      if (!part) return { message: head, content: resume(parts, reader, pending) };
      if (part.done) {
        const body = Buffer.concat(parts);
        return { message: { ...head, body }, content: body };
      }
      parts.push(Buffer.from(part.value));
    }

    // A large body that is already complete is no stream: its work is over.
    const reading = reader.read();
    const next = await Promise.race([reading, new Promise((resolve) => setTimeout(resolve, 0))]);
    return { message: head, content: next?.done ? Buffer.concat(parts) : resume(parts, reader, reading) };
  } finally {
    clearTimeout(timer);
  }
}

/**
 * The parts that were read, and then the rest.
 * @param {Buffer[]} parts @param {ReadableStreamDefaultReader} reader
 * @param {Promise<{ done: boolean, value?: unknown }>} [reading] @returns {ReadableStream}
 */
function resume(parts, reader, reading) {
  return new ReadableStream({
    start: (controller) => parts.splice(0).forEach((part) => controller.enqueue(part)),
    async pull(controller) {
      const { done, value } = await (reading ?? reader.read());
      reading = undefined;
      if (done) controller.close();
      else controller.enqueue(value);
    },
    cancel: (reason) => reader.cancel(reason),
  });
}

/**
 * Stores a Response for a key in doubt, as a middleware stores that of its handler.
 * @param {Calls} calls @param {import("./route.cjs").Route} route @returns {import("../recover.cjs").Store}
 */
function responseStore(calls, route) {
  return async (members, { outcome, result }) => {
    demand(isResponse(result), "what recover returns in a middleware", "a Response");
    const { message, content } = await buffer(/** @type {Response} */ (result), BUFFER_TIMEOUT_MS);
    discard(content);
    if (outcome === "rejected") message.headers.push([OUTCOME_HEADER, outcome]);
    return calls._callHttp("resolve", { ...members, route, http: toWire(message) });
  };
}

/** Stops the source of a body that is not sent. @param {Buffer | ReadableStream | null} content @returns {void} */
function discard(content) {
  if (content && "cancel" in content) content.cancel().catch(() => undefined);
}

module.exports = {
  BUFFER_TIMEOUT_MS,
  OUTCOME_HEADER,
  buffer,
  discard,
  fromWire,
  hasOutcome,
  isCorsHeader,
  isEventStream,
  isResponse,
  responseStore,
  toWire,
};
