/** `execute` and `idempotent`: run an operation once per key, and give every retry the first result. */
"use strict";
const { Calls, now } = require("./calls.cjs");
const { HapaxError, InDoubt, InFlight, LostLease, Rejected, Spent, TryAgain, Unrecorded } = require("./errors.cjs");
const { judge } = require("./failures.cjs");
const { firstSentMembers } = require("./first-sent.cjs");
const { databaseOf, refuseOpenTransaction } = require("./flows/databases.cjs");
const { performTransaction } = require("./flows/one-transaction.cjs");
const { prune } = require("./flows/prune.cjs");
const { awaitWork } = require("./joined.cjs");
const { finish } = require("./lazy.cjs");
const { Claimant, Marks } = require("./marking.cjs");
const { addressOf, asHolder, isHeldByCaller } = require("./nesting.cjs");
const { checkOptions, demand } = require("./options.cjs");
const { comparedOf, optionsFor } = require("./per-call.cjs");
const { queuedAtMembers } = require("./queued-at.cjs");
const { reconcile } = require("./reconcile.cjs");
const { isDue, recover, resultStore } = require("./recover.cjs");
const { checkCompared, requestMembers } = require("./requests.cjs");
const { resultOf } = require("./results.cjs");
const { revisionMembers } = require("./revisions.cjs");
const { Run } = require("./run.cjs");

/** @import { Answer, Key } from "./calls.cjs" */
/** @import { Time } from "./first-sent.cjs" */
/** @import { AnyDatabase } from "./flows/databases.cjs" */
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
 * - `repeat_within_ms`: the work is one call that gives `run.stepKey` to its provider. For so long, it runs again instead of a doubt.
 * - `transaction`: the work is one transaction of this database, `run.db`. It commits once, and is never in doubt.
 * @template {any[]} [A=any[]]
 * @typedef {{
 *   recover?: (this: any, doubt: Doubt, ...args: A) => unknown, recover_after_ms?: number,
 *   revision?: Revision | ((this: any, ...args: A) => Revision),
 *   expect?: Revision | null | ((this: any, ...args: A) => Revision | null),
 *   first_sent?: Time | ((this: any, ...args: A) => Time), first_sent_from?: "key",
 *   queued_at?: Time | null | ((this: any, ...args: A) => Time | null),
 *   repeat_within_ms?: number, transaction?: AnyDatabase,
 *   wait_ms?: number, mark?: boolean, rejected?: Function[], retryable?: Retryable | readonly Retryable[], retention_ms?: number,
 *   encode?: (result: any) => unknown, decode?: (stored: any) => unknown, [x: string]: unknown
 * }} Options
 */
/** @typedef {(abstract new (...args: any[]) => unknown) | ((error: any) => unknown)} Retryable */
/**
 * A member of the claim, or a function that makes it from the arguments of each call.
 * @template {any[]} A @typedef {((this: any, ...args: A) => unknown) | {} | null | undefined} PerCall
 */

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
    const database = checked.transaction === undefined ? undefined : databaseOf(checked.transaction);
    if (database) refuseOpenTransaction();
    return this._hold(await this._claimOf(operation, key, request, checked), checked, Run, (run, asOwner) => {
      const call = () => asOwner(() => awaitWork(async () => finish(await work(run))));
      return database ? performTransaction(run, database, call, checked) : perform(run, call, checked);
    });
  }

  /**
   * The members of a claim. The request is copied before this returns its promise.
   * @internal @param {string} operation @param {Key} key @param {unknown} request @param {Checked} checked @returns {Promise<Answer>}
   */
  async _claimOf(operation, key, request, checked) {
    // The work may change what it was given, and the calls that follow must still name the same record.
    /** @type {Answer} */
    const claim = { ...checked.claim, operation, key: key instanceof Uint8Array ? new Uint8Array(key) : key };
    Object.assign(claim, revisionMembers(claim), firstSentMembers(claim), queuedAtMembers(claim));
    if (!claim.resumes) checkCompared({ ...claim, request });
    // Timers make some of them, so the trace is decided here.
    return Object.assign(claim, { request: undefined, traceparent: this._traceOf(claim) }, await requestMembers({ ...claim, request }));
  }

  /**
   * Claims, and returns the stored result or that of `act`, which must end the claim. It runs the application's code in `asOwner`.
   * @internal @template {Run} R
   * @param {Answer} claim @param {Checked} checked @param {new (...args: ConstructorParameters<typeof Run>) => R} kind
   * @param {(run: R, asOwner: <T>(work: () => Promise<T>) => Promise<T>) => Promise<Executed<any>>} act
   * @returns {Promise<Executed<any>>}
   */
  async _hold(claim, checked, kind, act) {
    const { mark, hooks } = checked;
    const address = addressOf(claim, this._tenant);
    const run = await (isHeldByCaller(address) ? this.#acquireNested(claim, mark, kind) : this.#acquireOrRecover(claim, checked, kind));
    if (!(run instanceof Run)) return hooks.decode ? { ...run, value: await hooks.decode(run.value) } : run;
    const running = act(/** @type {R} */ (run), (work) => asHolder(address, work)).finally(() => run._over());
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
   * Deletes the rows in `hapax_steps` that no attempt can need any more, and returns their number. Call it daily.
   * @param {AnyDatabase} database @returns {Promise<number>}
   */
  async prune(database) {
    return prune(this, databaseOf(database));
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

  /** @param {Answer} claim @param {Checked} options @param {typeof Run} kind @returns {Promise<any>} */
  async #acquireOrRecover(claim, { wait_ms, mark, recovery, retention_ms, hooks }, kind) {
    try {
      return await this.#acquire(claim, now() + wait_ms, mark, kind);
    } catch (error) {
      if (!(error instanceof InDoubt) || !recovery || !isDue(error.answer, recovery.after_ms)) throw error;
      if (error.answer.revision !== claim.revision) throw error; // The lookup would answer for another request.
      if (!(await recover(this, claim, error.answer, recovery.lookUp, resultStore(this, retention_ms, hooks)))) throw error;
    }
    return this.#acquire(claim, now() + wait_ms, mark, kind);
  }

  /**
   * Claims without waiting. A node still decides, because the outer claim may be one in another cluster.
   * @param {Answer} claim @param {boolean} mark @param {typeof Run} kind @returns {Promise<any>}
   */
  async #acquireNested(claim, mark, kind) {
    try {
      return await this.#acquire(claim, 0, mark, kind);
    } catch (error) {
      if (!(error instanceof InFlight)) throw error;
      throw new InFlight({ ...error.answer, detail: "this call is nested in the work that holds its key", advice: "use another key" });
    }
  }

  /** @param {Answer} claim @param {number} until @param {boolean} mark @param {typeof Run} kind @returns {Promise<any>} */
  async #acquire(claim, until, mark, kind) {
    for (;;) {
      const [claimant, mayWait] = [new Claimant(this, this._marks, claim), now() < until];
      let run;
      try {
        const answer = await claimant.claim(until, mark);
        if (answer.reply === "replayed") return replayed(answer);
        run = new kind(this, claim, answer, claimant.sent);
        run._nonce = claimant.nonce;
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
  let value;
  try {
    value = await work();
  } catch (error) {
    throw await endFailed(run, error, options);
  }
  return run._complete("success", value, options.retention_ms, true, options.hooks);
}

/**
 * Ends the claim of work that threw, and returns what `execute` throws.
 * @param {Run} run @param {unknown} thrown @param {Checked} options @returns {Promise<unknown>}
 */
async function endFailed(run, thrown, options) {
  const { meaning, error, reason, refusal } = await judge(thrown, options);
  if (meaning === "rejected") return run._reject(refusal, options.retention_ms, error);
  await run._release(reason, meaning !== "unknown");
  if (meaning === "nothing_happened") return new TryAgain({ reply: "try_again", detail: reason }, undefined, error);
  if (meaning === "retryable" || !(error instanceof HapaxError)) return error;
  // That of another call must not pass for the end of this one.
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
    const given = optionsFor(options, this, args);
    const bound = (/** @type {Run} */ run) => work.call(this, run, ...args);
    const compared = comparedOf(request, this, args);
    return (await (client ?? defaultClient()).execute(operation, key.apply(this, args), compared, bound, given)).value;
  };
}

module.exports = { Client, defaultClient, setDefaultClient, idempotent };
