/** What the flows that a handler calls know of its request, on a route with `only_flows`. */
"use strict";
const { AsyncLocalStorage } = require("../builtins.cjs").asyncHooks;
const { HapaxError, InDoubt, InFlight, Mismatch, Unavailable, Unrecorded } = require("../errors.cjs");
const { CalledFlows } = require("./called-flows.cjs");

/** @type {AsyncLocalStorage<RequestScope>} */
const scopes = new AsyncLocalStorage();

class RequestScope {
  #run;
  /** The flows that have taken its key. @type {Set<string>} */ #operations = new Set();
  /** @type {string | undefined} */
  caller;
  /** For each call of a flow that is not known to have ended: why. @type {Map<object, HapaxError>} */ #unended = new Map();

  /** @param {import("../run.cjs").Run} run */
  constructor(run) {
    this.#run = run;
    this.calledFlows = new CalledFlows(run);
    run._refusesCheckpoints = true;
  }

  /** Follows `handle` across `await` and timers. @template T @param {() => T} handle @returns {T} */
  enter(handle) {
    return scopes.run(this, handle);
  }

  /** Why a flow has not ended. The client hears of it, whatever the handler answers. @returns {HapaxError | undefined} */
  get unfinished() {
    return [...this.#unended.values()].at(-1);
  }

  /** Counts a flow as unfinished from its call: the handler may stop waiting. @template T @param {Promise<T>} call @returns {Promise<T>} */
  async watch(call) {
    this.#unended.set(call, new InFlight({ reply: "in_flight", detail: "the flow is not known to have ended" }));
    try {
      const value = await call;
      this.#unended.delete(call);
      return value;
    } catch (/** @type {any} */ error) {
      if (leavesUnfinished(error)) this.#unended.set(call, error);
      else if (!(error instanceof Unrecorded)) this.#unended.delete(call);
      throw error;
    }
  }

  /** The key and the members of the claim for a flow without a key. @param {string} operation */
  lendTo(operation) {
    if (this.#operations.has(operation)) {
      throw new TypeError(`the flow ${operation} has no key, so a second call in one request would replay the first`);
    }
    this.#operations.add(operation);
    const { key, tenant, _grant: grant, _claim: claim } = this.#run;
    return { key, members: { tenant, fingerprint: grant.fingerprint, ...(claim.first_sent && { first_sent: claim.first_sent }) } };
  }
}

/** After a refused claim, an earlier attempt may have begun the flow. @param {any} error @returns {boolean} */
function leavesUnfinished(error) {
  const isRefused = error?.constructor === HapaxError && !["invalid", "too_large"].includes(error.reply);
  return isRefused || [InFlight, InDoubt, Mismatch, Unavailable].some((kind) => error instanceof kind);
}

/** @returns {RequestScope | undefined} */
const requestScope = () => scopes.getStore();

module.exports = { RequestScope, requestScope };
