/**
 * A request and its response as Node's HTTP server has them: what Express, Fastify and NestJS share.
 *
 * Contract: steps 7 to 9 of the middleware protocol. A response that a timeout sent, while the handler may still be running,
 * is never taken for the handler's.
 */
"use strict";
const { warn } = require("../log.cjs");
const { REPLACED } = require("./attempt.cjs");
const { holdOutput, isWrapped } = require("./held-output.cjs");
const { HeldResponse } = require("./held-response.cjs");
const { setHead } = require("./node-headers.cjs");

/** @import { IncomingMessage, ServerResponse } from "node:http" */
/** @import { Attempt, Failure } from "./attempt.cjs" */
/** @import { Message } from "./responses.cjs" */
/** @import { Routing } from "./routing.cjs" */

/** @param {IncomingMessage} req @returns {Pick<import("./guard.cjs").View, "host" | "isHttp2" | "header">} */
function headOf(req) {
  /** Node joins repeated lines. They are told apart again, unless the application has set the header. @param {string} name */
  function header(name) {
    const value = req.headers[name];
    if (value === undefined) return [];
    const lines = String(value).includes(", ") ? req.headersDistinct?.[name] : undefined;
    return lines?.join(", ") === value ? lines : [value].flat().map(String);
  }
  return { host: String(req.headers[":authority"] ?? req.headers.host ?? ""), isHttp2: req.httpVersionMajor === 2, header };
}

/**
 * Whether the package `http-errors` made it, as for Express and `@fastify/sensible`, and not out of a failed system call.
 * @param {any} error @returns {boolean}
 */
const isHttpError = (error) =>
  typeof error?.expose === "boolean" &&
  Number.isInteger(error.status) &&
  error.status === error.statusCode &&
  !(error.errno || error.syscall);

class NodeExchange {
  #req;
  #res;
  #hasTimedOut;
  /** @type {HeldResponse | undefined} */ #held;
  /** @type {Failure | undefined} */ #failure;
  /** @type {Attempt | undefined} */ #attempt;
  /** A shadow whose handler runs flows. @type {Attempt | undefined} */ #shadow;
  /** The status of the handler, before any hook. @type {number | undefined} */ #ownStatus;
  /** Set by a framework that shows the routes which a request takes. @type {(status: number) => Routing} */
  routingOf = () => undefined;

  /** @param {IncomingMessage & { clearTimeout?: () => void }} req @param {ServerResponse} res @param {() => boolean} hasTimedOut */
  constructor(req, res, hasTimedOut) {
    this.#req = req;
    this.#res = res;
    this.#hasTimedOut = hasTimedOut;
  }

  /** Whether other code has responded, or is about to. @returns {boolean} */
  get isAnswered() {
    return this.#res.headersSent || this.#hasTimedOut();
  }

  /** After a hang-up Node drops an unread body, and a parser would let the handler run without it. */
  get #isBodyLost() {
    return this.#req.readableLength > 0 && (this.#req.destroyed || this.#req.socket?.readable === false);
  }

  /** Sends a replay or a refusal. @param {Message} message @returns {void} */
  send(message) {
    setHead(this.#res, message);
    this.#res.end(message.body);
  }

  /**
   * Prepares the response for the handler. Returns whether that may run.
   * @param {Attempt | undefined} attempt @returns {boolean}
   */
  begin(attempt) {
    if (this.isAnswered || this.#isBodyLost) {
      void attempt?.release("the request was over before the handler began");
      return false;
    }
    if (attempt?.would) this.#res.setHeader("Hapax-Would", attempt.would);
    if (attempt?.isShadow && attempt.scope) this.#shadow = attempt;
    if (!attempt || attempt.isShadow) return true;
    this.#attempt = attempt;
    this.#hold(attempt).catch((error) => {
      warn("a response could not be sent", error);
      this.#res.destroy();
    });
    return true;
  }

  /** Notes an error on its way through the error handlers. The first one counts. @param {Failure} failure @returns {void} */
  failed(failure) {
    if (!this.#res.headersSent) this.#failure = { ...(this.#failure ?? failure), isHandled: failure.isHandled };
    else if (failure.error === this.#failure?.error) this.#held?.breakOff(); // An error handler has responded, and passes it on.
    else this.#failedLate();
  }

  #failedLate() {
    this.#attempt?.failedLate();
    this.#held?.breakOff();
  }

  /** Notes that an error handler has dismissed the error, and the request goes on. @returns {void} */
  resumed() {
    if (!this.#res.headersSent) this.#failure = undefined;
  }

  /** Notes the status of the handler's own response. Any later error is a crash. @param {number} status @returns {void} */
  responded(status) {
    if (!this.#failure) this.#ownStatus ??= status;
  }

  /** Notes that what `responded` reported was an error. @returns {void} */
  retract() {
    this.#ownStatus = undefined;
  }

  /** Notes that the framework has dropped the response after a hang-up. @returns {void} */
  cancel() {
    this.#held?.breakOff("cancelled");
  }

  /** For a response that the framework drops after a hang-up. @returns {void} */
  cancelOnHangUp() {
    const { socket } = this.#req;
    const cancel = () => this.cancel();
    if (socket.destroyed) return cancel();
    socket.once("close", cancel);
    void this.#held?.ending.then(() => socket.off("close", cancel));
  }

  /** Whether `follow` does more than call. @returns {boolean} */
  get followsHandlers() {
    return (this.#attempt ?? this.#shadow) !== undefined;
  }

  /** Calls a handler. It may work on after its response, so the claim waits. @param {() => unknown} handle @returns {unknown} */
  follow(handle) {
    if (!this.#attempt) return this.#shadow ? this.#shadow.inScope(handle) : handle();
    return this.#attempt.follow(handle, () => this.#res.headersSent && this.#failedLate());
  }

  /** Acts once the handler has given a whole response that is still held. @param {() => void} act @returns {void} */
  whenHeld(act) {
    void this.#held?.message.then(() => this.#held?.isEnded && act());
  }

  /** Acts at once, unless a complete response is still held. @param {() => void} act @returns {void} */
  afterSending(act) {
    if (this.#held?.isEnded && this.#res.headersSent) this.#held.afterFlush(act);
    else act();
  }

  /** @param {Attempt} attempt @returns {Promise<void>} */
  async #hold(attempt) {
    const { headers } = this.#req;
    const encodings = headers["accept-encoding"];
    delete headers["accept-encoding"];
    const hasOuterWrapper = isWrapped(this.#res);
    const held = (this.#held = new HeldResponse(this.#res, () => {
      this.#req.clearTimeout?.(); // Of `connect-timeout`, which stops when it sees the head.
      return attempt.gotStatus();
    }));
    attempt.run.signal.addEventListener("abort", () => held.revealHangUp());

    const message = await held.message;
    if (encodings !== undefined) headers["accept-encoding"] = encodings;
    if (!message) return held.flush(await attempt.crash("the response broke off"));
    const end = this.#judge(attempt, held, message);
    const refusal = attempt.mayRefuseForFlow && (await attempt.refuseForFlow(message));
    if (refusal) return held.flush(refusal);

    // A success is recorded only when the work is over. The response does not wait for that.
    if (held.isEnded && attempt.waitsAfter(message.status)) await new Promise((resolve) => setImmediate(resolve));
    const worksOn = attempt.waitsAfter(message.status);
    if (worksOn && held.isEnded && hasOuterWrapper && message.status < 400) {
      await this.#endAfterWrappers(attempt, held, () => attempt.answersEarly(message.status).then(() => undefined));
      return void (await end());
    }
    if (!held.isEnded || worksOn) {
      if (!held.isEnded) attempt.streams();
      if (hasOuterWrapper && !held.isEnded) held.endAtFinish();
      await attempt.answersEarly(message.status);
      const ended = end();
      held.flush();
      return void (await ended);
    }
    if (hasOuterWrapper && message.status < 400) return this.#endAfterWrappers(attempt, held, end);
    held.flush(await end());
  }

  /**
   * Lets earlier middleware have the response first, since it may commit there.
   * @param {Attempt} attempt @param {HeldResponse} held @param {() => Promise<Message | undefined>} end @returns {Promise<void>}
   */
  async #endAfterWrappers(attempt, held, end) {
    const failureBefore = this.#failure;
    const own = this.#res.statusCode;
    const output = holdOutput(this.#res);
    try {
      held.passOn();
    } catch (error) {
      warn("a response could not be sent", error);
      this.#res.destroy();
    }

    const status = await output.status;
    if (status === undefined || status >= 400 || attempt.isFailure(own, status) || this.#failure !== failureBefore) attempt.spoil(REPLACED);
    // The head is final, so a refusal cannot replace it. The retry gets that.
    if (await end()) this.#res.destroy();
    else output.open();
    held.resume();
  }

  /**
   * Notes what has led to this response, and returns the function that ends the claim.
   * @param {Attempt} attempt @param {HeldResponse} held @param {Message} message @returns {() => Promise<Message | undefined>}
   */
  #judge(attempt, held, message) {
    const { status } = message;
    const failure = this.#failure;
    const routing = this.routingOf(status);
    if (this.#hasTimedOut()) attempt.spoil("the handler timed out");
    if (this.#ownStatus !== undefined && failure) attempt.spoil("the response broke off");
    if (this.#ownStatus !== undefined && attempt.isFailure(this.#ownStatus, status)) attempt.replaced(this.#ownStatus);
    if (status >= 400 && this.#isBodyLost) attempt.spoil("the client hung up before its body was parsed");

    return async () => {
      attempt.ended(await held.ending);
      return attempt.respond(message, failure, routing);
    };
  }
}

module.exports = { NodeExchange, headOf, isHttpError };
