/**
 * `flow`: a function whose effects are steps, and that runs from its top until it has ended.
 *
 * Contract: every attempt gets the arguments of the first one. A worker's attempt runs outside of any request.
 */
"use strict";
const { AsyncLocalStorage } = require("../builtins.cjs").asyncHooks;
const { defaultClient } = require("../client.cjs");
const { HapaxError, Mismatch } = require("../errors.cjs");
const { kindOf } = require("../failures.cjs");
const { awaitWork } = require("../joined.cjs");
const { finish } = require("../lazy.cjs");
const { checkOptions, demand } = require("../options.cjs");
const { PER_CALL, comparedOf, optionsFor } = require("../per-call.cjs");
const { restoreArguments, storeArguments } = require("./arguments.cjs");
const { refuseOpenTransaction } = require("./databases.cjs");
const { FlowRun } = require("./flow-run.cjs");
const { requestScope } = require("./request-scope.cjs");

/** @import { Answer, Key } from "../calls.cjs" */
/** @import { Client, Options, PerCall } from "../client.cjs" */
/** @import { Checked } from "../options.cjs" */
/**
 * Those of `idempotent`, but for the ones that each step has for itself; and `resume`.
 * @template {any[]} A
 * @typedef {Options<A> & {
 *   key?: (...args: A) => Key, request?: (...args: A) => unknown, client?: Client, resume?: import("./arguments.cjs").Resume<A>,
 *   tenant?: PerCall<A>, value?: PerCall<A>, trace?: PerCall<A>, label?: PerCall<A>, first_sent_ms?: PerCall<A>,
 *   mark?: never, recover?: never, recover_after_ms?: never, repeat_within_ms?: never, transaction?: never
 * }} FlowOptions
 */

const NOT_FOR_FLOWS = ["mark", "recover", "recover_after_ms", "repeat_within_ms", "transaction"];
/** What a worker takes from the record instead. */
const OF_CALLER = [...PER_CALL, "first_sent_from", "fields", "fingerprint", "not_after_ms"];
const outsideRequests = AsyncLocalStorage.snapshot();

/** @type {WeakMap<Function, Flow>} */
const flows = new WeakMap();

/**
 * A function that each attempt runs from its top, so all its effects must be in the steps of `run`. `options` are those of
 * `idempotent`. Without `key`, it takes the caller, the key and the fingerprint of the request in whose handler it is called; that
 * route needs `only_flows`. Its arguments are stored for a `Worker` until it ends. It gets no `this`, since a worker has none.
 * @template {any[]} A @template T
 * @param {string} operation @param {FlowOptions<A>} options @param {(run: FlowRun, ...args: A) => T | Promise<T>} work
 * @returns {(...args: A) => Promise<T>}
 */
function flow(operation, options, work) {
  const definition = new Flow(operation, options, work);
  const wrapper = (/** @type {A} */ ...args) => definition.call(args);
  flows.set(wrapper, definition);
  return wrapper;
}

/** @param {Function} wrapper @returns {Flow} */
function flowOf(wrapper) {
  const definition = flows.get(wrapper);
  if (!definition) throw new TypeError("a flow must be the function that flow(…) returns");
  return definition;
}

/** A flow with its options. */
class Flow {
  #key;
  #request;
  #client;
  #resume;
  /** @type {Answer} */ #options;
  #work;
  /** Set by a test that lets attempts crash. @type {((run: FlowRun) => import("./crash-points.cjs").Plan | undefined) | undefined} */
  planFor;

  /** @param {string} operation @param {FlowOptions<any>} given @param {(run: FlowRun, ...args: any) => unknown} work */
  constructor(operation, given, work) {
    demand(typeof work === "function", "work", "a function, after the options");
    const { key, request, client, resume, ...options } = given;
    for (const name of NOT_FOR_FLOWS) demand(given[name] === undefined, name, "left out of a flow: give each step its own options");
    demand(!("key" in given) || typeof key === "function", "key", "a function of the arguments");
    demand(key !== undefined || request === undefined, "request", "left out without key: the request of the route is compared");
    demand(!resume || [resume.save, resume.load].every((it) => typeof it === "function"), "resume", "{ save, load }, two functions");
    this.operation = operation;
    this.#key = key;
    this.#request = request;
    this.#client = client;
    this.#resume = resume;
    this.#options = { ...options, mark: false };
    this.#work = work;
  }

  /** @returns {Client} */
  get client() {
    return this.#client ?? defaultClient();
  }

  /** The tenant in and below which its records are, as far as that is known. @returns {string} */
  get tenant() {
    return typeof this.#options.tenant === "string" ? this.#options.tenant : this.client._tenant;
  }

  /** A caller's attempt. @param {unknown[]} args @returns {Promise<any>} */
  call(args) {
    const scope = requestScope();
    const calling = this.#call(args, scope);
    return scope ? scope.watch(calling) : calling;
  }

  /** @param {unknown[]} args @param {import("./request-scope.cjs").RequestScope | undefined} scope */
  async #call(args, scope) {
    refuseOpenTransaction();
    const { client } = this;
    const { key, request, members, caller } = this.#subjectOf(args, scope);
    const checked = checkOptions({ ...optionsFor(this.#options, undefined, args), ...members, flow: true });
    const claiming = client._claimOf(this.operation, key, request, checked);
    const [claim, stored] = await Promise.all([claiming, storeArguments(args, this.#resume, caller)]);
    // A request's checkpoint names a flow before its claim.
    await scope?.calledFlows.add(claim, client._tenant);

    /** @param {FlowRun} run */
    const argumentsFor = async (run) => {
      if (run._grant.flow.has_arguments) return this.#restore(run, client);
      [run._arguments, run.caller] = [stored, caller];
      return this.#resume ? args : restoreArguments(stored, undefined);
    };
    return this.#attempt(client, claim, checked, argumentsFor);
  }

  /** A worker's attempt at a row of the unfinished flows. @param {Answer} row @param {AbortSignal} [stopping] @returns {Promise<unknown>} */
  resume({ tenant, key, token, revisions }, stopping) {
    const own = Object.fromEntries(Object.entries(this.#options).filter(([name]) => !OF_CALLER.includes(name)));
    const checked = checkOptions({ ...own, tenant, resumes: token, wait_ms: 0, ...(revisions && { revision: revisions.last }) });
    const { client } = this;
    /** @param {FlowRun} run */
    const argumentsFor = (run) => {
      run._stopping = stopping;
      return this.#restore(run, client);
    };
    return outsideRequests(async () => {
      return this.#attempt(client, await client._claimOf(this.operation, key, undefined, checked), checked, argumentsFor);
    });
  }

  /**
   * @param {unknown[]} args @param {import("./request-scope.cjs").RequestScope | undefined} scope
   * @returns {{ key: Key, request?: unknown, members?: Answer, caller?: string }}
   */
  #subjectOf(args, scope) {
    const key = this.#key;
    if (key) return { key: key(...args), request: comparedOf(this.#request, undefined, args) };
    if (!scope) throw new TypeError(`the flow ${this.operation} has no key, so it needs a request with one, on a route with only_flows`);
    return { ...scope.lendTo(this.operation), caller: scope.caller };
  }

  /** @param {Client} client @param {Answer} claim @param {Checked} checked @param {(run: FlowRun) => Promise<unknown[]>} argumentsFor */
  async #attempt(client, claim, checked, argumentsFor) {
    const work = this.#work;
    const { value } = await client._hold(claim, checked, FlowRun, (run, asOwner) => {
      run._plan = this.planFor?.(run);
      return run._perform(() => asOwner(() => awaitWork(async () => finish(await work(run, ...(await argumentsFor(run)))))), checked);
    });
    return value;
  }

  /** The stored arguments. They must still be the flow's request. @param {FlowRun} run @param {Client} client */
  async #restore(run, client) {
    const { arguments: stored } = await run._call("step", { position: 0 });
    try {
      run.caller = stored.caller;
      const args = await restoreArguments(stored, this.#resume);
      if (this.#key) {
        // The same nonce gets the same grant again, unless the request differs.
        const { fields, fingerprint } = this.#options;
        const compared = { request: comparedOf(this.#request, undefined, args), fields, fingerprint, types: undefined };
        await client.call("claim", this.operation, run.key, { ...run._claim, ...compared, nonce: run._nonce, mark: false });
      }
      return args;
    } catch (cause) {
      if (cause instanceof HapaxError && !(cause instanceof Mismatch)) throw cause;
      const why = cause instanceof Mismatch ? "are another request now" : `cannot be restored: ${kindOf(cause)}`;
      throw run._block(new TypeError(`the stored arguments ${why}`, { cause }));
    }
  }
}

module.exports = { Flow, flow, flowOf };
