/**
 * One run of a handler, and the end of its claim.
 *
 * Contract: step 9 of the middleware protocol. No method rejects. An exception releases the key only if the application has said
 * what it means; a status that the exception happens to carry says nothing. No status releases it once the work is known to have begun.
 */
"use strict";
const { now } = require("../calls.cjs");
const { NothingHappened, Unavailable } = require("../errors.cjs");
const { RequestScope } = require("../flows/request-scope.cjs");
const { watchClaims } = require("../inner-claims.cjs");
const { awaitWork, callWork, isOfOneStep } = require("../joined.cjs");
const { nameOf, warn } = require("../log.cjs");
const { OFFERED_MS } = require("../run.cjs");
const { ofFlow, unavailable } = require("./refusals.cjs");
const { BUFFER_TIMEOUT_MS, fromWire, hasOutcome, toWire } = require("./responses.cjs");
const { RunningHandlers } = require("./running-handlers.cjs");

/** @import { Answer, Calls } from "../calls.cjs" */
/** @import { Message } from "./responses.cjs" */
/**
 * An exception of which the framework makes a response.
 * @typedef {object} Failure
 * @property {any} error
 * @property {boolean} isDeliberate It is the framework's own way to choose a status.
 * @property {boolean} isHandled The application's error handler responds, not the framework's.
 * @property {boolean} [isThrottled] It is the framework's own refusal of too many requests.
 */
/** How a response ended: `cancelled` is by a hang-up. @typedef {"whole" | "broken" | "cancelled"} Ending */

const CALL_TIMEOUT_MS = 2_000;
const HANDLER_TIMEOUT_MS = 600_000;
/** By default, these never release a key. */
const FINAL_REFUSALS = [400, 402, 422];
const REPLACED = "the application replaced the response of the handler with an error";
const FAILED_LATE = "the handler failed after its response";

class Attempt {
  #calls;
  #isRetryable;
  #isRepeatable;
  /** @type {Answer} */ #members;
  #timer;
  #begun = now();
  #handlers = new RunningHandlers();
  /** @type {string | undefined} */ #spoiledBy;
  #hasBegun = false;
  #hasClaimed = false;
  #hasCrashed = false;
  /** The sender of a webhook has a 2xx, and will not deliver the event again. */
  #isAcknowledged = false;
  #isJudged = false;
  #onOver = () => {};
  /** Resolves when the claim has ended, or is left to lapse. @type {Promise<void>} */
  over = new Promise((resolve) => (this.#onOver = resolve));
  /** Gives a refusal the application's format. @type {(message: Message) => Promise<Message>} */
  format = async (message) => message;

  /**
   * @param {Calls} calls @param {import("./options.cjs").Settings} settings @param {Answer} claim @param {Answer} grant
   * @param {import("../run.cjs").Run} run
   */
  constructor(calls, settings, { tenant, operation, key, key_encoding, route, traceparent }, grant, run) {
    this.#calls = calls;
    this.#isRetryable = settings.isRetryable;
    this.#isRepeatable = settings.isRepeatable;
    this.#members = { tenant, operation, key, key_encoding, route, traceparent, token: run.token, context: grant.context };
    this.run = run;
    /** With `only_flows`: what the flows of the handler know of its request. */
    this.scope = settings.route.only_flows ? new RequestScope(run) : undefined;
    /** A shadow holds no claim: its handler runs as if unprotected, and nothing is ended. */
    this.isShadow = run.token === "0";
    /** The value of `Hapax-Would`. @type {string | undefined} */
    this.would = settings.warn ? grant.shadow_of?.reply : undefined;
    this.#timer = this.isShadow ? undefined : setTimeout(() => this.#giveUp(), HANDLER_TIMEOUT_MS).unref();
  }

  /** Notes that the status is known. Returns for how many more milliseconds the body may be buffered. @returns {number} */
  gotStatus() {
    return Math.max(BUFFER_TIMEOUT_MS - Math.ceil(now() - this.#begun), 0);
  }

  /** Calls a handler, and notes the claims that it makes. @template T @param {() => T} handle @returns {T} */
  call(handle) {
    return watchClaims(() => void (this.#hasBegun = this.#hasClaimed = true), () => this.inScope(() => callWork(handle)));
  }

  /** Lets the flows of a handler find its request, also that of a shadow. @template T @param {() => T} handle @returns {T} */
  inScope(handle) {
    return this.scope ? this.scope.enter(handle) : handle();
  }

  /** False if `refuseForFlow` is sure to return nothing. @returns {boolean} */
  get mayRefuseForFlow() {
    return this.scope !== undefined && (this.scope.unfinished !== undefined || this.scope.calledFlows.hasEarlier);
  }

  /**
   * If a flow of the request does not let a response stand, frees the key for a retry, and returns what to send.
   * @param {Message} [head] Without it, only the flows of this attempt count. @returns {Promise<Message | undefined>}
   */
  async refuseForFlow(head) {
    const unfinished = this.scope?.unfinished;
    if (unfinished) warn(`${nameOf(this.#members)} is refused for its flow`, unfinished);
    const refusal = unfinished ? ofFlow(unfinished.answer) : head && (await this.#overrule(head));
    if (!refusal) return undefined;
    await this.release(unfinished ? "a flow of the request has not ended" : "a flow of an earlier attempt overrules the response");
    return this.format(refusal);
  }

  /**
   * What a node sends in the place of a response, for the flows of earlier attempts. The end of the claim cannot decide that: some
   * responses leave before it, and others are never recorded. A node records nothing for the token 0.
   * @param {Message} head @returns {Promise<Message | undefined>}
   */
  async #overrule({ status, headers }) {
    if (!this.scope?.calledFlows.hasEarlier) return undefined;
    const http = { ...toWire({ status, headers }), begun: this.#begunOnWire };
    try {
      const answer = await this.#calls._callHttp("end", { ...this.#members, token: "0", http, timeout_ms: CALL_TIMEOUT_MS });
      return answer.http && fromWire(answer.http);
    } catch (error) {
      warn(`${nameOf(this.#members)} is refused, since its flows cannot be looked up`, error);
      return unavailable();
    }
  }

  /** With `only_flows`, no work is outside a claim, whatever the response suggests. @returns {true | undefined} */
  get #begunOnWire() {
    return (this.scope ? this.#hasClaimed : this.#hasBegun) || this.run._hasBegun || undefined;
  }

  /** As `call`, for a handler that returns its response. @template T @param {() => Promise<T>} handle @returns {Promise<T>} */
  callAndWait(handle) {
    return awaitWork(() => this.call(handle));
  }

  /**
   * As `call`, for a handler that may work on after its response. The claim ends only after its promise.
   * @param {() => unknown} handle @param {() => void} onError @returns {unknown}
   */
  follow(handle, onError) {
    return this.#handlers.call(() => this.call(handle), onError);
  }

  /** Whether the end of the claim waits for a handler. @param {number} status @returns {boolean} */
  waitsAfter(status) {
    // A timeout has answered for a handler that may never end, and its status leaves doubt.
    return !this.#handlers.isEmpty && !this.#spoiledBy && status < 500 && status !== 408;
  }

  /**
   * Prepares for a response that is sent before the work is over. If the process then dies, a webhook's sender does not know.
   * So even with `retry` the key gets the mark, and lapses into doubt.
   * @param {number} status @returns {Promise<void>}
   */
  async answersEarly(status) {
    if (this.#members.route.on_failure !== "retry" || status >= 300 || this.#spoiledBy) return;
    await this.run.mark().catch((error) => warn(`${nameOf(this.#members)} is answered without the mark`, error));
  }

  /** Notes an error that follows the response. @returns {void} */
  failedLate() {
    if (this.#isJudged && !this.#spoiledBy) {
      warn(`${nameOf(this.#members)} failed after it was recorded`, "await the work in the handler, or finish it before the response");
    }
    this.spoil(FAILED_LATE);
  }

  /** Makes this attempt a crash, whatever the handler responds or throws. @param {string} reason @returns {void} */
  spoil(reason) {
    this.#spoiledBy ??= reason;
  }

  /** Notes that the response is on its way, which may take any time. @returns {void} */
  streams() {
    clearTimeout(this.#timer);
  }

  /** Whether code outside the handler reports a failure by this status. @param {number} own @param {number} sent @returns {boolean} */
  isFailure(own, sent) {
    const isRedirected = own < 300 && sent >= 300 && sent !== 304;
    return sent !== own && (sent >= 400 || isRedirected);
  }

  /** Notes that code outside the handler has changed its status to an error. @param {number} own @returns {void} */
  replaced(own) {
    this.#hasBegun = true;
    if (own < 400) this.spoil(REPLACED);
  }

  /** Notes how the response has ended, before `respond`. @param {Ending} ending @returns {void} */
  ended(ending) {
    if (ending === "broken") this.spoil("the response broke off");
    if (ending === "cancelled") this.spoil("the client hung up during a stream");
  }

  /**
   * Ends the claim with a response, which the framework may have made of a failure. Returns what to send instead, if anything.
   * @param {Message} message @param {Failure} [failure] @param {import("./routing.cjs").Routing} [routing]
   * @returns {Promise<Message | undefined>}
   */
  async respond(message, failure, routing) {
    // A success is recorded only when the work is over.
    if (this.waitsAfter(message.status)) await this.#handlers.finished();
    this.#isJudged = true;
    this.#isAcknowledged = this.#members.route.webhook !== undefined && message.status < 300 && this.#spoiledBy !== REPLACED;
    if (this.#spoiledBy) return this.crash(this.#spoiledBy);
    if (hasOutcome(message)) return this.#end(message, failure !== undefined);

    // The status of another route, or of another service, says nothing of this request's work.
    if (routing === "passed_on" && message.status === 404) return this.crash("the handler did not respond");
    this.#hasBegun ||= this.run._hasBegun || routing === "passed_on" || hasStatus(failure?.error?.cause, message.status);

    const isRefused = routing === "refused" || failure?.isThrottled;
    const wasTurnedAway = (routing === "unmatched" || isRefused) && !this.#members.route.outcomes?.[message.status];
    if (wasTurnedAway && !this.#hasBegun) return this.release(isRefused ? "the framework has refused the request" : "no route has matched");
    if (!failure) return this.#end(message, false);
    const isJudged = this.#isMeant(message.status, failure) && !(await this.#didNothing(failure.error));
    return isJudged ? this.#end(message, true) : this.fail(failure.error);
  }

  /** Whether the status that a failure got says what happened. @param {number} status @param {Failure} failure */
  #isMeant(status, { error, isDeliberate, isHandled }) {
    if (status >= 500) return false;
    if (!hasStatus(error, status)) return status >= 400;
    const { webhook, outcomes } = this.#members.route;
    return isDeliberate || (isHandled && FINAL_REFUSALS.includes(status) && !webhook && outcomes?.[status] !== "release");
  }

  /** Ends the claim of a handler that threw. @param {any} error @returns {Promise<undefined>} */
  async fail(error) {
    if (this.#spoiledBy) return this.crash(this.#spoiledBy);
    const reason = `the handler threw ${error?.constructor?.name ?? "nothing"}`; // Not its message, which may hold secrets.
    if (this.#isAcknowledged || !(await this.#didNothing(error))) return this.crash(reason);
    return this.release((error instanceof NothingHappened && error.message) || reason);
  }

  /** The effect may have happened. @param {string} reason @returns {Promise<undefined>} */
  async crash(reason) {
    if (this.#hasCrashed) return;
    this.#hasCrashed = true;
    this.spoil(reason);
    warn(`${nameOf(this.#members)} ${this.#isRepeatable && !this.#isAcknowledged ? "needs a retry" : "has no known outcome"}`, reason);
    await (this.#isAcknowledged ? this.run._leaveInDoubt(reason) : this.run._release(reason));
    this.#over();
  }

  /** Certainly nothing happened. @param {string} reason @returns {Promise<undefined>} */
  async release(reason) {
    await this.run._release(reason, true);
    this.#over();
  }

  /** @param {unknown} error @returns {Promise<boolean>} */
  async #didNothing(error) {
    return !isOfOneStep(error) && (error instanceof NothingHappened || this.#isRetryable(error));
  }

  /** @param {Message} message @param {boolean} raised @returns {Promise<Message | undefined>} */
  async #end(message, raised) {
    const http = { ...toWire(message), raised, begun: this.#begunOnWire };
    const members = { ...this.#members, http };
    try {
      const replacement = await this.#record(members, CALL_TIMEOUT_MS);
      return replacement && (await this.format(replacement));
    } catch (error) {
      warn(`the response for ${nameOf(members)} is sent before it is recorded`, error);
      this.#record(members, OFFERED_MS).catch((late) => warn(`the response for ${nameOf(members)} was never recorded`, late));
      return undefined;
    } finally {
      this.#over();
    }
  }

  /** Throws only Unavailable. @param {Answer} members @param {number} timeout_ms @returns {Promise<Message | undefined>} */
  async #record(members, timeout_ms) {
    try {
      const ending = this.#calls._callHttp("end", { ...members, timeout_ms });
      // A flow does not wait for an end that is offered for an hour.
      if (this.scope && timeout_ms < OFFERED_MS) this.scope.calledFlows.isStored = ending.then((it) => it.reply === "completed", () => false);
      const { outcome, http } = await ending;
      if (outcome === "in_doubt") warn(`${nameOf(members)} has no known outcome`, `the status is ${members.http.status}`);
      return http ? fromWire(http) : undefined;
    } catch (/** @type {any} */ error) {
      if (error instanceof Unavailable) throw error;
      warn(`the response for ${nameOf(members)} is not recorded`, error);
      return ["fenced", "conflict"].includes(error.reply) ? undefined : this.crash("its response was refused");
    }
  }

  #giveUp() {
    warn(`the lease of ${nameOf(this.#members)} is no longer renewed`, "the handler has not ended in 10 minutes");
    this.run._stopRenewing();
    this.#onOver();
  }

  #over() {
    clearTimeout(this.#timer);
    this.run._over();
    // The response leaves first.
    setTimeout(this.#onOver, 0);
  }
}

/** @param {any} error @param {number} status @returns {boolean} */
const hasStatus = (error, status) => [error?.status, error?.statusCode, error?.response?.status].includes(status);

module.exports = { Attempt, CALL_TIMEOUT_MS, REPLACED };
