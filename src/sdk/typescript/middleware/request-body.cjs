/**
 * Reads the body of a request.
 *
 * Contract: the result is every byte that was sent, or a refusal. It is never made from a parsed body, which may have rounded a
 * number or dropped a member.
 */
"use strict";
const { createHash } = require("../builtins.cjs").crypto;
const { tooLarge, unreadable } = require("./refusals.cjs");

/** @import { Readable } from "node:stream" */
/**
 * `isDecoded`: a parser has already undone the `Content-Encoding`.
 * @typedef {{ bytes: Buffer, isDecoded?: boolean } | { refusal: import("./responses.cjs").Message }} Body
 */

/** A node gets only the digest of a larger body. */
const NODE_BODY_BYTES_MAX = 1 << 20;
/** A client that is still sending does not see its refusal, so this much of a large body is read and discarded. */
const DISCARDED_BYTES_MAX = 16 << 20;

/** @param {Buffer} bytes @param {number} limit @param {boolean} [isDecoded] @returns {Body} */
const bodyFrom = (bytes, limit, isDecoded) => (bytes.length > limit ? { refusal: tooLarge(limit) } : { bytes, isDecoded });

class Collector {
  /** @type {Uint8Array[]} */ #parts = [];
  #length = 0;
  #limit;

  /** @param {number} limit */
  constructor(limit) {
    this.#limit = limit;
  }

  /** Returns whether to read on. @param {Uint8Array | string} chunk @returns {boolean} */
  add(chunk) {
    const part = typeof chunk === "string" ? Buffer.from(chunk) : chunk;
    this.#length += part.length;
    if (this.#length <= this.#limit) this.#parts.push(part);
    return this.#length <= Math.max(this.#limit, DISCARDED_BYTES_MAX);
  }

  /** @param {boolean} isComplete @param {number} [limit] A lower one. @returns {Body} */
  take(isComplete, limit = this.#limit) {
    const parts = this.#parts.splice(0);
    if (this.#length > Math.min(limit, this.#limit)) return { refusal: tooLarge(limit) };
    return isComplete ? { bytes: Buffer.concat(parts) } : { refusal: unreadable() };
  }
}

/** @param {Request} request @param {number} limit @returns {Promise<Body>} */
async function readRequest(request, limit) {
  const collector = new Collector(limit);
  const length = request.headers.get("content-length");
  try {
    // The server holds the client to this length, and can then spare the cost of a web stream.
    const isBounded = length && Number(length) <= limit && !request.headers.has("transfer-encoding");
    if (isBounded) return bodyFrom(Buffer.from(await request.arrayBuffer()), limit);
    const reader = request.body?.getReader();
    let part = await reader?.read();
    while (part && !part.done && collector.add(part.value)) part = await reader?.read();
    return collector.take(true);
  } catch {
    return collector.take(false);
  }
}

/** Whether other code has read from it, or is reading. @param {Readable} stream @returns {boolean} */
const isTaken = (stream) =>
  stream.readableDidRead || (!stream.readableEnded && (stream.readableFlowing === true || stream.readableEncoding !== null));

/**
 * Reads a stream that is not taken, and puts the bytes back for the next reader. That works only before `end` is emitted, so it
 * never asks for more than is there.
 * @param {Readable & { aborted?: boolean }} stream @param {number} limit @returns {Promise<Body>}
 */
function peek(stream, limit) {
  // No public property says that the last byte has arrived: `complete` does only for HTTP/1, and not for injected requests.
  const hasArrived = () => /** @type {any} */ (stream)._readableState.ended;
  const collector = new Collector(limit);
  return new Promise((resolve) => {
    function done() {
      stream.off("readable", read).off("close", done).off("error", done);
      const body = collector.take(stream.readableEnded || (hasArrived() && !stream.destroyed && !stream.aborted));
      if ("bytes" in body && body.bytes.length > 0) stream.unshift(body.bytes);
      resolve(body);
    }
    /** Returns whether more is to come. */
    function read() {
      let wantsMore = !stream.destroyed;
      if (wantsMore && !hasArrived()) stream.read(0);
      while (wantsMore && stream.readableLength > 0) wantsMore = collector.add(stream.read(stream.readableLength));
      if (wantsMore && !hasArrived()) return true;
      done();
      return false;
    }
    if (read()) stream.on("readable", read).on("close", done).on("error", done);
  });
}

/**
 * Keeps the bytes that arrive in a stream, for whichever parser reads it. The function returns them, unless some were missed or are
 * still to come.
 * @param {any} stream @param {number} limitMax @returns {(limit: number) => Body | undefined}
 */
function tap(stream, limitMax) {
  if (isTaken(stream)) return () => undefined;
  const collector = new Collector(limitMax);
  for (const part of stream.readableBuffer) if (part) collector.add(part);

  const push = stream.push.bind(stream);
  stream.push = (/** @type {Uint8Array | string | null} */ part, /** @type {unknown} */ encoding) => {
    if (part) collector.add(part);
    return push(part, encoding);
  };
  return (limit) => (stream._readableState.ended ? collector.take(true, limit) : undefined);
}

/**
 * The SHA-256 of a body in hex. The boundary of a multipart body does not count, since a retry has another.
 * @param {Buffer} bytes @param {string} contentType @returns {string}
 */
function digestOf(bytes, contentType) {
  const boundary = /^\s*multipart\/.*?;\s*boundary\s*=\s*"?([^";]{1,70}?)"?\s*(;|$)/i.exec(contentType)?.[1];
  const hash = createHash("sha256");
  let start = 0;
  for (let found; boundary && (found = bytes.indexOf(`--${boundary}`, start, "latin1")) >= 0; start = found + 2 + boundary.length) {
    hash.update(bytes.subarray(start, found + 2));
  }
  return hash.update(bytes.subarray(start)).digest("hex");
}

module.exports = { NODE_BODY_BYTES_MAX, bodyFrom, digestOf, isTaken, peek, readRequest, tap };
