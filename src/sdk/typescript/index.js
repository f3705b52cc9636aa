/**
 * Runs an operation once per key, over any number of processes and machines, and gives every retry the first result.
 *
 * A lease counts from the first sending of the call that gave it. A timer renews it at each third, and another reports it as
 * lost at nine tenths; neither keeps the process alive. How the work ended is sent until a node takes it, for an hour if need
 * be: else the next caller might run it again.
 */
import { randomUUID } from "node:crypto";
import { Calls, now, sha256 } from "./calls.js";
import { HapaxError, InFlight, LostLease, Rejected, Spent, TryAgain, Unavailable, Unrecorded } from "./errors.js";
import { NothingHappened, Reject } from "./errors.js";
import { RESULT_BYTES } from "./forms.js";
import { Unfinished, finish } from "./lazy.js";
import { Moment } from "./moment.js";
import { addressOf, asHolder, isHeldByCaller } from "./nesting.js";
import { checkOptions, demand, textOf } from "./options.js";
import { requestMembers } from "./requests.js";
import { checkpointOf, packCheckpoint, packResult, resultMembers, resultOf, unpackResult } from "./results.js";

export * from "./errors.js";

/** @typedef {import("./calls.js").Answer} Answer */
/** @typedef {import("./calls.js").Key} Key */
/** @typedef {import("./calls.js").Verb} Verb */
/**
 * What the work returned, as it comes back from its stored form; whether an earlier run did; the last answer.
 * @template T @typedef {{ value: T, replayed: boolean, answer: Answer }} Executed
 */
/**
 * More members of the HTTP API's claim, such as `lease_ms`, `fields` and `label`, and:
 * - `wait_ms`: how long to wait while another caller runs; 30 s.
 * - `mark`: whether the effect may happen as soon as the work begins; true. Else call `run.mark()` before it may.
 * - `rejected`: classes of errors that are final. Others leave the record in doubt, or before the mark release it.
 * - `retryable`: classes of errors, or predicates, that mean that nothing happened. They release the key and are rethrown.
 * - `retention_ms`: how long retries get the result; 24 h, or what the policy says.
 * - `encode`, `decode`: turn the result into what is stored, and that into what the first caller and every retry get.
 * @typedef {{
 *   wait_ms?: number, mark?: boolean, rejected?: Function[], retryable?: Retryable | readonly Retryable[], retention_ms?: number,
 *   encode?: (result: any) => unknown, decode?: (stored: any) => unknown, [x: string]: unknown
 * }} Options
 */
/** @typedef {(abstract new (...args: any[]) => unknown) | ((error: any) => unknown)} Retryable */
/**
 * A member of the claim, or a function that makes it from the arguments of each call.
 * @template {any[]} A @typedef {((this: any, ...args: A) => unknown) | {} | null | undefined} PerCall
 */

const HOLD_MS = 5_000; // A node holds a claim no longer, so that one which has died is noticed.
const OFFERED_MS = 3_600_000;
const PER_CALL = ["tenant", "value", "trace", "label", "first_sent_ms"];

/** What work is given: its hold on the claim. */
export class Run {
  /** @type {Calls} */ #calls;
  /** @type {Answer} */ #claim;
  /** @type {"no" | "asked" | "yes"} */ #marked = "no";
  /** @type {NodeJS.Timeout[]} */ #timers = [];
  #isOver = false;
  #lost = new AbortController();
  #seq = 0;
  /** @type {Promise<void>} */ #written = Promise.resolve();
  #actUntil = new Moment(-Infinity);
  #beatAt = new Moment(-Infinity);

  /** @internal @param {Calls} calls @param {Answer} claim @param {Answer} grant @param {number | Moment} sent */
  constructor(calls, claim, grant, sent) {
    this.#calls = calls;
    this.#claim = claim;
    /** Rises with each grant of this key: whatever the work writes to can refuse a lower one. Compare it as a BigInt. */
    this.token = String(grant.token);
    /** From 1. */
    this.attempt = Number(grant.attempt);
    /** Whether an earlier attempt may have had its effect: look before doing it again. */
    this.priorMark = Boolean(grant.prior_mark);
    /** The last `checkpoint` of an earlier attempt. @type {any} */
    this.lastCheckpoint = checkpointOf(grant);
    this.#extend(typeof sent === "number" ? new Moment().plus(sent - now()) : sent, grant);
  }

  /** Aborted when the work must stop. Hand it on: `fetch(url, { signal: run.signal })`. */
  get signal() {
    const isLate = this.token !== "0" && this.#actUntil.left <= 0;
    if (isLate) this.#lost.abort(new LostLease({ reply: "fenced", detail: "the lease is over" }));
    return this.#lost.signal;
  }

  /**
   * Keeps a value, at most 4 KiB, from which a next attempt can go on. Throws LostLease, or a TypeError if it has no form.
   * @param {unknown} point
   */
  async checkpoint(point) {
    await this.#write({ checkpoint: Buffer.from(packCheckpoint(point)) }); // The API takes null for absent.
  }

  /** From here on the effect may have happened; for `execute` with `mark: false`. Throws LostLease. */
  async mark() {
    if (this.#marked === "no") this.#marked = "asked";
    await this.#write({ mark: true });
    this.#marked = "yes";
  }

  /** @param {Moment} sent @param {Answer} answer */
  #extend(sent, answer) {
    const actUntil = sent.plus(answer.lease_left_ms * 0.9);
    if (actUntil.left > this.#actUntil.left) this.#actUntil = actUntil;
    this.#beatAt = sent.plus(answer.lease_left_ms / 3);
  }

  /** One after the other: a node takes nothing that arrives after a higher `seq`. @param {Answer} members */
  #write(members) {
    const write = () => this.#renew(this.#calls._timeout, { ...members, seq: ++this.#seq });
    return (this.#written = this.#written.then(write, write));
  }

  /** @param {number} within @param {Answer} members */
  async #renew(within, members) {
    if (this.token === "0") return; // Under the policy modes `observe` and `off` there is no claim.
    const sent = new Moment();
    try {
      const answer = await this.#call("renew", { lease_ms: this.#claim.lease_ms, ...members }, within);
      this.#extend(sent, answer);
      if (members.mark && !answer.marked) {
        throw new HapaxError({ ...answer, reply: "conflict", detail: "the mark is not set: a higher `seq` was there before" });
      }
    } catch (error) {
      if (error instanceof LostLease) this.#lost.abort(error);
      throw error;
    }
    this.signal.throwIfAborted();
  }

  /** @param {Verb} verb @param {Answer} members @param {number} [timeout_ms] */
  #call(verb, members, timeout_ms) {
    const { tenant, operation, key, key_encoding, traceparent } = this.#claim;
    return this.#calls.call(verb, operation, key, { tenant, key_encoding, traceparent, token: this.token, timeout_ms, ...members });
  }

  /** Begins to hold the claim: with the mark, or with a lease that is fresh. @internal @param {boolean} mark */
  async _begin(mark) {
    if (mark) await this.mark();
    else if (this.#beatAt.left <= 0) await this.#renew(this.#calls._timeout, { seq: 0 });
    if (this.token !== "0") {
      this.#watch();
      this.#beat();
    }
  }

  /** @internal */
  _over() {
    this.#isOver = true;
    clearTimeout(this.#timers[0]);
    clearTimeout(this.#timers[1]);
  }

  #watch() {
    const look = () => this.signal.aborted || this.#watch();
    this.#timers[0] = setTimeout(look, this.#actUntil.nextCheck).unref();
  }

  #beat() {
    const renew = async () => {
      try {
        // Moves the lease, and neither mark nor checkpoint.
        if (this.#beatAt.left <= 0 && !this.signal.aborted) await this.#renew(this.#actUntil.left, { seq: 0 });
      } catch (error) {
        if (!(error instanceof LostLease)) warn(`a lease of ${this.#claim.operation} is not renewed`, error);
      }
      if (!this.#isOver && !this.signal.aborted) this.#beat();
    };
    this.#timers[1] = setTimeout(renew, Math.max(this.#beatAt.nextCheck, 50)).unref();
  }

  /** @param {Verb} verb @param {Answer} members @returns {Promise<Answer>} */
  async #end(verb, members) {
    try {
      return this.token === "0" ? { reply: "ignored" } : await this.#call(verb, members);
    } catch (error) {
      if (error instanceof Unavailable) this.#call(verb, members, OFFERED_MS).catch((late) => warn("never recorded", late));
      throw error;
    }
  }

  /**
   * Ends the claim without a result. Where it is not known whether the mark is kept, that shows when the lease ends.
   * @internal @param {string} why @param {boolean} [nothingHappened]
   */
  async _release(why, nothingHappened = false) {
    if (this.#marked === "asked" && !nothingHappened) return;
    try {
      await this.#end("release", { reason: why, unknown: this.#marked === "yes" && !nothingHappened });
    } catch (error) {
      warn(`the end of ${this.#claim.operation} is not recorded`, error);
    }
  }

  /**
   * @internal @param {string} outcome @param {any} value @param {unknown} retention_ms
   * @param {import("./options.js").Hooks} [hooks] @returns {Promise<Executed<any>>}
   */
  async _complete(outcome, value, retention_ms, keep = true, hooks = {}) {
    const { encode, decode } = hooks;
    /** @type {import("./results.js").Packed | undefined} */
    let packed;
    try {
      const candidate = await packResult(encode ? await encode(value) : value);
      const stored = unpackResult(candidate);
      packed = candidate;
      value = decode ? await decode(stored) : stored;
    } catch (error) {
      const loss = packed ? "is kept, but decode failed" : "is not kept, and retries get none";
      warn(`the result of ${this.#claim.operation} ${loss}`, error);
    }
    return this.#record({ outcome, retention_ms }, value, packed, keep);
  }

  /**
   * @param {Answer} members @param {any} value @param {import("./results.js").Packed | undefined} packed @param {boolean} keep
   * @returns {Promise<Executed<any>>}
   */
  async #record(members, value, packed, keep) {
    const data = packed?.data ?? "";
    const length = Buffer.byteLength(data);
    const result = keep && packed && length <= RESULT_BYTES ? resultMembers(packed) : { result_omitted: { length, sha256: sha256(data) } };
    try {
      return { value, replayed: false, answer: await this.#end("complete", { ...members, ...result }) };
    } catch (/** @type {any} */ error) {
      if (error.reply === "too_large" && keep) return this.#record(members, value, packed, false); // By policy.
      if (!["fenced", "conflict", "unavailable"].includes(error.reply)) await this._release("its outcome was refused");
      throw new (error.reply === "fenced" ? LostLease : Unrecorded)(error.answer, value, error);
    }
  }
}

/** Runs work once per key. */
export class Client extends Calls {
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
    const { wait_ms, mark, retention_ms, hooks } = checked;
    const until = now() + wait_ms;
    // The work may change what it was given, and the calls that follow must still name the same record.
    const claim = { ...checked.claim, operation, key: key instanceof Uint8Array ? new Uint8Array(key) : key };
    // Timers make some of them, so the trace is decided here.
    Object.assign(claim, { request: undefined, traceparent: this._traceOf(claim) }, await requestMembers({ ...claim, request }));
    const address = addressOf(claim, this._tenant);
    const run = await (isHeldByCaller(address) ? this.#acquireNested(claim, mark) : this.#acquire(claim, until, mark));
    if (!(run instanceof Run)) return hooks.decode ? { ...run, value: await hooks.decode(run.value) } : run;
    try {
      let value;
      try {
        value = await asHolder(address, async () => finish(await work(run)));
      } catch (error) {
        throw await endFailed(run, error, checked);
      }
      return await run._complete("success", value, retention_ms, true, hooks);
    } finally {
      run._over();
    }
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
      const [sent, leftMs] = [new Moment(), Math.max(Math.floor(until - now()), 0)];
      const members = { ...claim, nonce: randomUUID(), wait_ms: Math.min(leftMs, HOLD_MS) };
      let answer;
      try {
        answer = await this.call("claim", claim.operation, claim.key, members);
      } catch (/** @type {any} */ error) {
        if (error instanceof InFlight && leftMs > HOLD_MS) continue;
        throw error;
      }
      if (answer.reply === "replayed") return replayed(answer);
      const run = new Run(this, claim, answer, sent);
      try {
        await run._begin(mark);
        return run;
      } catch (error) {
        await run._release("the work did not begin", true);
        if (!(error instanceof LostLease) || leftMs === 0) throw error;
      }
    }
  }
}

/**
 * Ends the claim of work that threw, and returns what `execute` throws.
 * @param {Run} run @param {any} error @param {import("./options.js").Checked} options @returns {Promise<unknown>}
 */
async function endFailed(run, error, { isRejected, isRetryable, retention_ms }) {
  if (error instanceof Unfinished) {
    while (error instanceof Unfinished) error = error.cause;
  } else if (error instanceof NothingHappened) {
    await run._release(error.message, true);
    return new TryAgain({ reply: "try_again", detail: textOf(error.message) }, undefined, error);
  } else if (error instanceof Reject || (await isRejected(error))) {
    const why = error instanceof Reject ? error.result : { error: error?.constructor?.name, message: error?.message };
    const done = await run._complete("rejected", why, retention_ms);
    return new Rejected({ ...done.answer, reply: "rejected" }, done.value, error);
  } else if (await isRetryable(error)) {
    await run._release("the work threw a retryable error", true);
    return error;
  }
  await run._release(`the work threw ${error?.constructor?.name ?? "nothing"}`); // Not its message, which may hold secrets.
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

/** @param {string} what @param {unknown} error */
const warn = (what, error) => process.emitWarning(`${what}: ${textOf(error)}`, "HapaxWarning");

/** @type {Client | undefined} */
let shared;

/**
 * A function whose calls run once per key. `key` and `request` are called with its arguments; `work` is given the run before
 * them. `tenant`, `value`, `trace`, `label` and `first_sent_ms` may be functions of the arguments, too. All of them get the
 * caller's `this`. The other options are those of `execute`.
 * @template {any[]} A @template T
 * @param {string} operation
 * @param {Options & {
 *   key: (this: any, ...args: A) => Key, request: (this: any, ...args: A) => unknown, client?: Client,
 *   tenant?: PerCall<A>, value?: PerCall<A>, trace?: PerCall<A>, label?: PerCall<A>, first_sent_ms?: PerCall<A>
 * }} options
 * @param {(this: any, run: Run, ...args: A) => T | Promise<T>} work @returns {(...args: A) => Promise<T>}
 */
export function idempotent(operation, { key, request, client, ...options }, work) {
  return /** @this {unknown} */ async function (...args) {
    demand(typeof work === "function", "work", "a function");
    const of = client ?? (shared ??= new Client());
    /** @type {Options} */
    const given = { ...options };
    for (const name of PER_CALL) {
      const option = given[name];
      if (typeof option === "function") given[name] = option.apply(this, args) ?? undefined;
    }
    const bound = (/** @type {Run} */ run) => work.call(this, run, ...args);
    return (await of.execute(operation, key.apply(this, args), request.apply(this, args), bound, given)).value;
  };
}
