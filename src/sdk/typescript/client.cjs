/** `execute` and `idempotent`: run an operation once per key, and give every retry the first result. */
"use strict";
const { Calls, now } = require("./calls.cjs");
const { HapaxError, InDoubt, InFlight, LostLease, Rejected, Spent, TryAgain, Unrecorded } = require("./errors.cjs");
const { NothingHappened, Reject } = require("./errors.cjs");
const { firstSentMembers } = require("./first-sent.cjs");
const { awaitWork, isOfOneStep, ofEveryStep } = require("./joined.cjs");
const { Unfinished, finish } = require("./lazy.cjs");
const { Claimant, Marks } = require("./marking.cjs");
const { addressOf, asHolder, isHeldByCaller } = require("./nesting.cjs");
const { checkOptions, demand, textOf } = require("./options.cjs");
const { queuedAtMembers } = require("./queued-at.cjs");
const { reconcile } = require("./reconcile.cjs");
const { isDue, recover, resultStore } = require("./recover.cjs");
const { isBlank, checkCompared, requestMembers } = require("./requests.cjs");
const { resultOf } = require("./results.cjs");
const { revisionMembers } = require("./revisions.cjs");
const { Run } = require("./run.cjs");

/** @import { Answer, Key } from "./calls.cjs" */
/** @import { Time } from "./first-sent.cjs" */
/** @import { Checked } from "./options.cjs" */
/** @import { Doubt } from "./recover.cjs" */
/** @import { Revision } from "./revisions.cjs" */
/** @import { Executed } from "./run.cjs" */
/**
 * More members of the HTTP API's claim, such as `lease_ms`, `fields` and `label`, and:
 * - `wait_ms`: how long to wait while another caller runs; 30 s.
 * - `mark`: whether the effect may happen as soon as the work begins; true. Else call `run.mark()` before it may.
 * - `rejected`: classes of errors that are final. Others leave the record in doubt, or before the mark release it.
 * - `retryable`: classes of errors, or predicates, that mean that nothing happened. They release the key and are rethrown.
 * - `retention_ms`: how long retries get the result; 24 h, or what the policy says.
 * - `encode`, `decode`: turn the result into what is stored, and that into what the first caller and every retry get.
 * - `recover`: looks up what became of an attempt in doubt. It returns the result, or throws `Reject` or `NothingHappened`.
 * - `recover_after_ms`: how long a key is in doubt before `recover` is asked. Each of the two needs the other.
 * - `revision`: makes the key name an entity that only moves forwards. A revision that it has passed throws `Superseded`.
 * - `expect`: the revision that the entity must be at, else `RevisionConflict`; null for any.
 * - `first_sent`: the time of the first attempt, the same for every retry. `first_sent_from: "key"` takes it from the key.
 * - `queued_at`: a broker's timestamp of the message; null for none. One that is older than the memory of keys is in doubt.
 * @template {any[]} [A=any[]]
 * @typedef {{
 *   recover?: (this: any, doubt: Doubt, ...args: A) => unknown, recover_after_ms?: number,
 *   revision?: Revision | ((this: any, ...args: A) => Revision),
 *   expect?: Revision | null | ((this: any, ...args: A) => Revision | null),
 *   first_sent?: Time | ((this: any, ...args: A) => Time), first_sent_from?: "key",
 *   queued_at?: Time | null | ((this: any, ...args: A) => Time | null),
 *   wait_ms?: number, mark?: boolean, rejected?: Function[], retryable?: Retryable | readonly Retryable[], retention_ms?: number,
 *   encode?: (result: any) => unknown, decode?: (stored: any) => unknown, [x: string]: unknown
 * }} Options
 */
/** @typedef {(abstract new (...args: any[]) => unknown) | ((error: any) => unknown)} Retryable */
/**
 * A member of the claim, or a function that makes it from the arguments of each call.
 * @template {any[]} A @typedef {((this: any, ...args: A) => unknown) | {} | null | undefined} PerCall
 */

const PER_CALL = ["tenant", "value", "trace", "label", "first_sent_ms"];
/** A longer timer would fire at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** Runs work once per key. */
class Client extends Calls {
  /** @internal */
  _marks = new Marks();
  /** The work that runs, until its outcome is recorded, with its address. @type {Map<Promise<unknown>, string>} */
  #running = new Map();

  /**
   * Makes `close` wait for work.
   * @internal
   * @template T @param {Promise<T>} running @param {string} address @returns {Promise<T>}
   */
  _closeAfter(running, address) {
    this.#running.set(running, address);
    return running.finally(() => this.#running.delete(running));
  }

  /**
   * Runs `work`, or returns what it returned before. `request` counts by its content: another one with the same key is a
   * Mismatch. A request without a faithful form, or a wrong option, throws a TypeError before the claim.
   * @template T
   * @param {string} operation @param {Key} key @param {unknown} request @param {(run: Run) => T | Promise<T>} work
   * @param {Options} [options] @returns {Promise<Executed<T>>}
   */
  async execute(operation, key, request, work, options = {}) {
    demand(typeof work === "function", "work", "a function");
    const checked = checkOptions(options);
    const { mark, hooks } = checked;
    // The work may change what it was given, and the calls that follow must still name the same record.
    const claim = { ...checked.claim, operation, key: key instanceof Uint8Array ? new Uint8Array(key) : key };
    Object.assign(claim, revisionMembers(claim), firstSentMembers(claim), queuedAtMembers(claim));
    checkCompared({ ...claim, request });
    // Timers make some of them, so the trace is decided here.
    Object.assign(claim, { request: undefined, traceparent: this._traceOf(claim) }, await requestMembers({ ...claim, request }));
    const address = addressOf(claim, this._tenant);
    const run = await (isHeldByCaller(address) ? this.#acquireNested(claim, mark) : this.#acquireOrRecover(claim, checked));
    if (!(run instanceof Run)) return hooks.decode ? { ...run, value: await hooks.decode(run.value) } : run;
    const running = perform(run, () => asHolder(address, () => awaitWork(async () => finish(await work(run)))), checked);
    return this._closeAfter(running, address);
  }

  /**
   * Resolves the keys of an operation that have been in doubt for `after_ms`, in this tenant and those below it. `lookUp` answers
   * as `recover` does, or with a Response for the key of a middleware. Throws only if the keys cannot be listed.
   * @param {string} operation @param {(doubt: Doubt) => unknown} lookUp @param {import("./reconcile.cjs").Options} options
   * @returns {Promise<import("./reconcile.cjs").Reconciled>}
   */
  reconcile(operation, lookUp, options) {
    return reconcile(this, operation, lookUp, options);
  }

  /**
   * Waits at most `timeout_ms` for running work, also that of a middleware with this client, and for the first release of each
   * claim that was given up. Call it before `process.exit`.
   * @returns {Promise<void>}
   */
  async close() {
    const others = [...this.#running].filter(([, address]) => !isHeldByCaller(address)).map(([running]) => running);
    let timer;
    const late = new Promise((resolve) => (timer = setTimeout(resolve, Math.min(this._timeout, TIMER_MS_MAX))));
    await Promise.all([Promise.race([Promise.allSettled(others), late]), this._marks.giveUps.drain(this._timeout)]);
    clearTimeout(timer);
  }

  /** @param {Answer} claim @param {Checked} options @returns {Promise<any>} */
  async #acquireOrRecover(claim, { wait_ms, mark, recovery, retention_ms, hooks }) {
    try {
      return await this.#acquire(claim, now() + wait_ms, mark);
    } catch (error) {
      if (!(error instanceof InDoubt) || !recovery || !isDue(error.answer, recovery.after_ms)) throw error;
      if (error.answer.revision !== claim.revision) throw error; // The lookup would answer for another request.
      if (!(await recover(this, claim, error.answer, recovery.lookUp, resultStore(this, retention_ms, hooks)))) throw error;
    }
    return this.#acquire(claim, now() + wait_ms, mark);
  }

  /**
   * Claims without waiting. A node still decides, because the outer claim may be one in another cluster.
   * @param {Answer} claim @param {boolean} mark @returns {Promise<any>}
   */
  async #acquireNested(claim, mark) {
    try {
      return await this.#acquire(claim, 0, mark);
    } catch (error) {
      if (!(error instanceof InFlight)) throw error;
      throw new InFlight({ ...error.answer, detail: "this call is nested in the work that holds its key", advice: "use another key" });
    }
  }

  /** @param {Answer} claim @param {number} until @param {boolean} mark @returns {Promise<any>} */
  async #acquire(claim, until, mark) {
    for (;;) {
      const [claimant, mayWait] = [new Claimant(this, this._marks, claim), now() < until];
      let run;
      try {
        const answer = await claimant.claim(until, mark);
        if (answer.reply === "replayed") return replayed(answer);
        run = new Run(this, claim, answer, claimant.sent);
      } finally {
        claimant.close(run !== undefined);
      }
      try {
        await run._begin(mark);
        return run;
      } catch (error) {
        await run._release("the work did not begin", true);
        if (!(error instanceof LostLease) || !mayWait) throw error;
      }
    }
  }
}

/**
 * Runs the work, and ends its claim.
 * @param {Run} run @param {() => Promise<unknown>} work @param {Checked} options @returns {Promise<Executed<any>>}
 */
async function perform(run, work, options) {
  try {
    let value;
    try {
      value = await work();
    } catch (error) {
      throw await endFailed(run, error, options);
    }
    return await run._complete("success", value, options.retention_ms, true, options.hooks);
  } finally {
    run._over();
  }
}

/**
 * Ends the claim of work that threw, and returns what `execute` throws.
 * @param {Run} run @param {any} error @param {Checked} options @returns {Promise<unknown>}
 */
async function endFailed(run, error, { isRejected, isRetryable, retention_ms }) {
  const isOfPart = error instanceof Unfinished;
  while (error instanceof Unfinished) error = error.cause;
  let reason = `the work threw ${error?.constructor?.name ?? "nothing"}`; // Not its message, which may hold secrets.
  if (isOfPart) {
    reason += " in a part of its result";
  } else if (isOfOneStep(error)) {
    reason += " in one step of Promise.all";
  } else if (error instanceof NothingHappened) {
    await run._release(error.message, true);
    return new TryAgain({ reply: "try_again", detail: textOf(error.message) }, undefined, error);
  } else if (error instanceof Reject || (await isRejected(error))) {
    const why = error instanceof Reject ? error.result : { error: error?.constructor?.name, message: error?.message };
    const done = await run._complete("rejected", why, retention_ms);
    return new Rejected({ ...done.answer, reply: "rejected" }, done.value, error);
  } else if (await ofEveryStep(isRetryable)(error)) {
    await run._release("the work threw a retryable error", true);
    return error;
  }
  await run._release(reason);
  if (!(error instanceof HapaxError)) return error; // That of another call must not pass for the end of this one.
  return new Unrecorded({ reply: "unrecorded", detail: `the work threw ${error}` }, undefined, error);
}

/** @param {Answer} answer @returns {Executed<any>} */
function replayed(answer) {
  const value = resultOf(answer);
  if (answer.outcome !== "success") throw new Rejected({ ...answer, reply: answer.outcome }, value);
  if (answer.result_omitted) throw new Spent({ ...answer, reply: "spent", detail: "it ran, and its result was not kept" });
  return { value, replayed: true, answer };
}

/** @type {Client | undefined} */
let shared;

/** The client of wrappers and middleware that were given none. It reads the environment at its first use. */
const defaultClient = () => (shared ??= new Client());

/** @param {Client | undefined} client @returns {void} */
function setDefaultClient(client) {
  shared = client;
}

/**
 * A function whose calls run once per key. `key` is called with its arguments; `work` is given the run before them. All arguments
 * are compared, unless `request` chooses. `revision`, `expect`, `tenant`, `value`, `trace`, `label`, `queued_at`, `first_sent` and
 * `first_sent_ms` may be functions of the arguments, too. All of them get the caller's `this`, as does `recover`, which is given
 * the doubt before the arguments. The other options are those of `execute`.
 * @template {any[]} A @template T
 * @param {string} operation
 * @param {Options<A> & {
 *   key: (this: any, ...args: A) => Key, request?: (this: any, ...args: A) => unknown, client?: Client,
 *   tenant?: PerCall<A>, value?: PerCall<A>, trace?: PerCall<A>, label?: PerCall<A>, first_sent_ms?: PerCall<A>
 * }} options
 * @param {(this: any, run: Run, ...args: A) => T | Promise<T>} work @returns {(...args: A) => Promise<T>}
 */
function idempotent(operation, { key, request, client, ...options }, work) {
  return /** @this {unknown} */ async function (...args) {
    demand(typeof work === "function", "work", "a function");
    const of = client ?? defaultClient();
    /** @type {Answer} */
    const given = { ...options };
    const lookUp = options.recover;
    if (typeof lookUp === "function") given.recover = (/** @type {Doubt} */ doubt) => lookUp.call(this, doubt, ...args);
    for (const name of PER_CALL) {
      const option = given[name];
      if (typeof option === "function") given[name] = option.apply(this, args) ?? undefined;
    }
    // A missing id must not make all owners share the client's tenant.
    demand(typeof options.tenant !== "function" || given.tenant !== undefined, "what tenant returns", "the name of a tenant");
    for (const name of ["revision", "first_sent", "queued_at"]) {
      if (typeof given[name] === "function") given[name] = given[name].apply(this, args);
    }
    if (typeof options.expect === "function") {
      given.expect = options.expect.apply(this, args);
      demand(given.expect !== undefined, "what expect returns", "a revision, or null for any");
    }
    const bound = (/** @type {Run} */ run) => work.call(this, run, ...args);
    const compared = request === undefined ? requestOf(args) : request.apply(this, args);
    const isMissing = request === undefined ? compared === null : isBlank(compared, [undefined, null]);
    demand(!isMissing, "the request", "more than null: give `request` a constant if nothing is compared");
    return (await of.execute(operation, key.apply(this, args), compared, bound, given)).value;
  };
}

/** A lone argument is the request itself, as with `request: (order) => order`. @param {unknown[]} args @returns {unknown} */
function requestOf(args) {
  const given = [...args];
  while (given.length > 0 && given.at(-1) === undefined) given.pop();
  demand(given.length > 0, "request", "given if there is no argument to compare: `request: () => 1`");
  return given.length === 1 ? given[0] : given;
}

module.exports = { Client, defaultClient, setDefaultClient, idempotent };
