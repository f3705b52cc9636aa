/**
 * Holds back what a handler writes to a Node response.
 *
 * Contract: no byte goes out before `flush`. To the handler, the response looks as if it were sent to a client that never hangs
 * up. Methods stay wrapped afterwards and pass their calls on, because later middleware may have wrapped them again, and
 * because the end of a stream must be seen.
 */
"use strict";
const { RESULT_BYTES } = require("../forms.cjs");
const { isEventStream } = require("./responses.cjs");
const { applyHead, setHead } = require("./node-headers.cjs");

/** @import { OutgoingHttpHeaders, ServerResponse } from "node:http" */
/** @import { Ending } from "./attempt.cjs" */
/** @import { Message } from "./responses.cjs" */

class HeldResponse {
  #res;
  #onStatus;
  /** @type {"holding" | "passing" | "discarding"} */ #state = "holding";
  /** The methods that were wrapped. @type {Record<string, Function>} */ #outer = {};
  /** What the properties were that now pretend. @type {Map<string, PropertyDescriptor | undefined>} */ #real = new Map();
  /** @type {{ status: number, headers: OutgoingHttpHeaders } | undefined} */ #head;
  /** @type {Buffer[]} */ #parts = [];
  /** Callbacks and events that wait for `flush`. @type {(() => void)[] | undefined} */ #deferred = [];
  /** @type {NodeJS.Timeout | undefined} */ #timer;
  /** @type {((message: Message | undefined) => void) | undefined} */ #resolve;
  /** @type {(ending: Ending) => void} */ #reportEnd = () => undefined;
  #length = 0;
  #isEnded = false;
  #isDestroyed = false;
  #endsAtFinish = false;
  #hidesHangUp = true;
  #hasHungUp = false;
  #headersBefore;

  /** @param {ServerResponse} res @param {() => number} onStatus Returns for how many milliseconds to buffer the body. */
  constructor(res, onStatus) {
    this.#res = res;
    this.#onStatus = onStatus;
    this.#headersBefore = res.getHeaders();
    /** The response, once it is complete or cannot be buffered. Undefined if it broke off. @type {Promise<Message | undefined>} */
    this.message = new Promise((resolve) => (this.#resolve = resolve));
    /** How it has ended, which for a stream is after `flush`. @type {Promise<Ending>} */
    this.ending = new Promise((resolve) => (this.#reportEnd = resolve));
    this.#wrap("writeHead", (...args) => this.#writeHead(args));
    this.#wrap("flushHeaders", () => this.#implicitHead());
    this.#wrap("write", (...args) => this.#write(args), (...args) => this.#count(args));
    this.#wrap("end", (...args) => this.#end(args), (...args) => this.#endStream(args));
    this.#wrap("destroy", (error) => this.#destroy(error), () => this.breakOff());
    const whileHolding = (/** @type {string} */ event, /** @type {unknown[]} */ ...args) =>
      (event === "close" && this.#hideHangUp()) || this.#outer.emit(event, ...args);
    this.#wrap("emit", whileHolding, (event) => event === "close" && this.#reportEnd("cancelled"));
  }

  /** Whether the handler has given all of it. @returns {boolean} */
  get isEnded() {
    return this.#isEnded;
  }

  /** Lets a stream count as whole only once it is sent: earlier middleware may commit in `end`. @returns {void} */
  endAtFinish() {
    this.#endsAtFinish = true;
    this.#res.once("finish", () => this.#reportEnd("whole"));
  }

  /** The response has begun, and will not be completed. @param {Ending} [ending] @returns {void} */
  breakOff(ending = "broken") {
    this.#reportEnd(ending);
    this.#report(undefined);
  }

  /** @param {() => void} act @returns {void} */
  afterFlush(act) {
    if (this.#deferred) this.#deferred.push(act);
    else act();
  }

  /** Lets the handler see that the client is gone, if it is. @returns {void} */
  revealHangUp() {
    this.#hidesHangUp = false;
    if (!this.#hasHungUp) return;
    this.#hasHungUp = false;
    this.#stopPretending(["destroyed", "closed"]);
    this.#outer.emit("close");
  }

  /** Sends what is held and all that follows, or else only the replacement. @param {Message} [replacement] @returns {void} */
  flush(replacement) {
    this.passOn(replacement);
    this.resume();
  }

  /** The first half of `flush`: the bytes. @param {Message} [replacement] @returns {void} */
  passOn(replacement) {
    this.#state = "passing";
    this.#stopPretending([...this.#real.keys()]);
    const parts = this.#parts.splice(0);
    if (replacement) {
      this.#resetHead(replacement.status, this.#headersBefore);
      setHead(this.#res, replacement);
      this.#outer.end(replacement.body);
      // Compression that wrapped the response earlier writes on through the methods that it saved.
      this.#state = "discarding";
    } else if (this.#head) {
      this.#resetHead(this.#head.status, this.#head.headers);
      this.#send(parts.length === 1 ? parts[0] : Buffer.concat(parts));
    }
  }

  /** The second half of `flush`: the callbacks and events. @returns {void} */
  resume() {
    const res = /** @type {any} */ (this.#res);
    if (this.#hasHungUp || res.destroyed || res.stream?.destroyed) this.#reportEnd("cancelled");

    const acts = this.#deferred ?? [];
    this.#deferred = undefined;
    for (const act of acts) act();
    this.revealHangUp();
  }

  /** @param {Buffer} bytes @returns {void} */
  #send(bytes) {
    if (this.#isEnded) return void this.#outer.end(bytes);
    this.#outer.flushHeaders();
    const hasRoom = this.#outer.write(bytes);
    /** @type {any} */ (this.#res).flush?.(); // Of `compression`; the handler's own call found nothing to flush.
    if (hasRoom && this.#length > RESULT_BYTES) this.#outer.emit("drain");
  }

  /**
   * @param {keyof ServerResponse & string} name @param {(...args: any[]) => unknown} whileHolding
   * @param {(...args: any[]) => unknown} [observe] Sees each later call. @returns {void}
   */
  #wrap(name, whileHolding, observe) {
    const res = /** @type {any} */ (this.#res);
    const outer = (this.#outer[name] = res[name].bind(res));
    res[name] = (/** @type {unknown[]} */ ...args) => {
      if (this.#state === "holding") return whileHolding(...args);
      observe?.(...args);
      return this.#state === "discarding" && (name === "write" || name === "end") ? res : outer(...args);
    };
  }

  /** @param {any[]} args */
  #writeHead(args) {
    const res = this.#res;
    if (this.#head) return res;
    const status = Number(args[0]) | 0;
    if (status < 100 || status > 999) throw new RangeError(`Invalid status code: ${args[0]}`);
    applyHead(res, args);
    this.#head = { status, headers: res.getHeaders() };
    this.#pretend("headersSent", true);
    this.#timer = setTimeout(() => this.#reportHead(), this.#onStatus()).unref();
    if (isEventStream(res.getHeader("content-type"))) this.#reportHead();
    return res;
  }

  /** Through the response, as Node does, so that later middleware can add its headers. */
  #implicitHead() {
    if (!this.#head) this.#res.writeHead(this.#res.statusCode);
  }

  /** @param {any[]} args @returns {boolean} */
  #write(args) {
    const callback = args.find((arg) => typeof arg === "function");
    if (!this.#isEnded) this.#keep(args);
    const hasRoom = this.#length <= RESULT_BYTES;
    if (callback && hasRoom) process.nextTick(callback);
    else if (callback) this.afterFlush(callback);
    return hasRoom;
  }

  /** @param {any[]} args */
  #end(args) {
    const callback = args.find((arg) => typeof arg === "function");
    if (callback) this.#res.once("finish", callback);
    if (this.#isEnded || this.#isDestroyed) return this.#res;
    if (args[0] && args[0] !== callback) this.#keep(args);
    this.#implicitHead();
    this.#isEnded = true;
    this.#pretend("writableEnded", true);
    this.#endStream([]);
    if (!this.#resolve) return this.#res;
    if (this.#parts.length !== 1) this.#parts = [Buffer.concat(this.#parts)];
    this.#reportHead(this.#hasNoBody ? Buffer.alloc(0) : this.#parts[0]);
    return this.#res;
  }

  get #hasNoBody() {
    return [204, 304].includes(this.#head?.status ?? 0);
  }

  /** @param {any[]} args @returns {void} */
  #endStream(args) {
    this.#count(args);
    if (!this.#hasNoBody && Number(this.#head?.headers["content-length"]) > this.#length) this.breakOff();
    else if (!this.#endsAtFinish) this.#reportEnd("whole");
  }

  /** @param {any[]} args @returns {void} */
  #count([chunk, encoding]) {
    if (typeof chunk === "string") this.#length += Buffer.byteLength(chunk, typeof encoding === "function" ? undefined : encoding);
    else this.#length += chunk?.byteLength ?? 0;
  }

  /** @param {any[]} args @returns {void} */
  #keep([chunk, encoding]) {
    if (typeof chunk !== "string" && !ArrayBuffer.isView(chunk)) throw new TypeError("a chunk must be a string or bytes");
    // A copy, since the writer may use its buffer again after the callback.
    const part = Buffer.from(/** @type {string} */ (chunk), typeof encoding === "function" ? undefined : encoding);
    this.#implicitHead();
    this.#parts.push(part);
    this.#length += part.length;
    if (this.#length > RESULT_BYTES) this.#reportHead();
  }

  /** @param {unknown} error */
  #destroy(error) {
    this.#isDestroyed = true;
    this.breakOff();
    this.afterFlush(() => this.#outer.destroy(error));
    return this.#res;
  }

  /** A stream that is piped to the response would stop at `close`, and the retry would get nothing. @returns {boolean} */
  #hideHangUp() {
    if (!this.#hidesHangUp) return false;
    this.#hasHungUp = true;
    this.#pretend("destroyed", false);
    this.#pretend("closed", false);
    return true;
  }

  /** @param {Buffer} [body] @returns {void} */
  #reportHead(body) {
    if (!this.#head) return;
    const headers = Object.entries(this.#head.headers).flatMap(([name, lines]) =>
      [lines].flat().map((line) => /** @type {[string, string]} */ ([name, String(line)])),
    );
    this.#report({ status: this.#head.status, headers, body });
  }

  /** @param {Message | undefined} message @returns {void} */
  #report(message) {
    clearTimeout(this.#timer);
    this.#resolve?.(message);
    this.#resolve = undefined;
  }

  /** Undoes changes to a head that counts as sent. @param {number} status @param {OutgoingHttpHeaders} headers @returns {void} */
  #resetHead(status, headers) {
    const res = this.#res;
    res.statusCode = status;
    for (const name of res.getHeaderNames()) if (!(name in headers)) res.removeHeader(name);
    for (const [name, value] of Object.entries(headers)) if (res.getHeader(name) !== value) res.setHeader(name, value ?? "");
  }

  /** @param {string} name @param {boolean} value @returns {void} */
  #pretend(name, value) {
    if (!this.#real.has(name)) this.#real.set(name, Object.getOwnPropertyDescriptor(this.#res, name));
    Object.defineProperty(this.#res, name, { value, configurable: true, writable: true });
  }

  /** @param {string[]} names @returns {void} */
  #stopPretending(names) {
    for (const name of names.filter((it) => this.#real.has(it))) {
      const real = this.#real.get(name);
      if (real) Object.defineProperty(this.#res, name, real);
      else Reflect.deleteProperty(this.#res, name);
      this.#real.delete(name);
    }
  }
}

module.exports = { HeldResponse };
