/** What the flows that a handler calls know of its request, on a route with `only_flows`. */
"use strict";
const { AsyncLocalStorage } = require("../builtins.cjs").asyncHooks;

/** @type {AsyncLocalStorage<RequestScope>} */
const scopes = new AsyncLocalStorage();

class RequestScope {
  #run;
  /** The flows that have taken its key. @type {Set<string>} */ #operations = new Set();
  /** @type {string | undefined} */
  caller;
  /** Why a flow has not ended. The client hears of it, whatever the handler answers. @type {import("../errors.cjs").HapaxError | undefined} */
  unfinished;

  /** @param {import("../run.cjs").Run} run */
  constructor(run) {
    this.#run = run;
  }

  /** Follows `handle` across `await` and timers. @template T @param {() => T} handle @returns {T} */
  enter(handle) {
    return scopes.run(this, handle);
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

/** @returns {RequestScope | undefined} */
const requestScope = () => scopes.getStore();

module.exports = { RequestScope, requestScope };
