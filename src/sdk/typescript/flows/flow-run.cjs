/**
 * One attempt's conversation with the node about the steps of its flow.
 *
 * Contract: the node holds the rules. This side counts the steps that it has passed, and carries the end of each to the next call.
 * An end that it does not know is left out, and the node then stops the flow. Once the attempt has stopped, no `catch` revives it.
 */
"use strict";
const { fitText } = require("../bodies.cjs");
const { HapaxError, InDoubt, InFlight, LostLease, Mismatch, NothingHappened, Rejected, TryAgain, Unavailable } = require("../errors.cjs");
const { judge, kindOf } = require("../failures.cjs");
const { awaitWork } = require("../joined.cjs");
const { Raw } = require("../json.cjs");
const { finish } = require("../lazy.cjs");
const { warn } = require("../log.cjs");
const { find } = require("../recover.cjs");
const { OFFERED_MS, Run } = require("../run.cjs");
const { Crashed } = require("./crash-points.cjs");
const { endOfFailure, endWith, nothingHappened, valueOf, withBase64 } = require("./ends.cjs");
const { BrokenRow, Once } = require("./rows.cjs");
const { checkStep } = require("./steps.cjs");
const { Turns } = require("./turns.cjs");

/** @import { Answer, Verb } from "../calls.cjs" */
/** @import { Checked } from "../options.cjs" */
/** @import { AnyDatabase, TransactionOf } from "./databases.cjs" */
/** @import { End } from "./ends.cjs" */
/** @import { Kind, ReadOptions, Step, StepOptions, TransactionOptions } from "./steps.cjs" */

const NOT_BEGUN = nothingHappened("its attempt has stopped before it");
const BEGIN_TIMEOUT_MS_MIN = 1_000;

/** What the function of a flow is given: its hold on the claim, and its steps. */
class FlowRun extends Run {
  #position = 0;
  #turns = new Turns();
  #isClosed = false;
  /** That of the last step, until the node has it. @type {End | undefined} */ #end;
  /** Why the last step has no outcome. @type {string | undefined} */ #cause;
  /** Why this attempt cannot go on. Each further step throws it again. @type {Error | undefined} */ #stop;
  /** Whether the same code would stop here again. */
  #isBlocked = false;
  /** Whether the claim has ended, or ends in the background. */
  #isReleased = false;
  /** The refusals of its steps. @type {WeakSet<object>} */ #refusals = new WeakSet();
  #isRefusedByStep = false;
  /** @type {PromiseWithResolvers<never>} */ #death = Promise.withResolvers();

  /** That of the request, if the flow has taken a request's key. @type {string | undefined} */
  caller;
  /** To be stored with the first step. @internal @type {Raw | undefined} */
  _arguments;
  /** That of the worker which runs it. @internal @type {AbortSignal | undefined} */
  _stopping;
  /** @internal @type {import("./crash-points.cjs").Plan | undefined} */
  _plan;

  /** When the flow was first granted. New code can tell old flows by it. @returns {Date} */
  get started() {
    return new Date(this._grant.flow.started_ms);
  }

  /**
   * An effect outside your database. `work` gets the key for the provider. A later attempt gets the stored result, or `Rejected`.
   * Throws `TryAgain` if nothing happened.
   * @template T @param {string} name @param {(key: string) => T} work @param {StepOptions} [options] @returns {Promise<Awaited<T>>}
   */
  step(name, work, options) {
    return this.#take("step", name, work, options);
  }

  /**
   * An effect in your database, which commits once. `work` gets the open transaction, and must neither commit nor roll it back.
   * @template {AnyDatabase} D @template T
   * @param {string} name @param {D} database @param {(db: TransactionOf<D>) => T} work @param {TransactionOptions} [options]
   * @returns {Promise<Awaited<T>>}
   */
  transaction(name, database, work, options) {
    return this.#take("transaction", name, work, options, database);
  }

  /**
   * A value that may change, such as a query, the time or a random id. It stays the same once a later step has begun.
   * @template T @param {string} name @param {() => T} work @param {ReadOptions} [options] @returns {Promise<Awaited<T>>}
   */
  read(name, work, options) {
    return this.#take("read", name, work, options);
  }

  /** Always throws: each effect of a flow is a step. @returns {Promise<void>} */
  async mark() {
    throw new TypeError("a flow has no mark: put each effect into a step");
  }

  /**
   * Runs the function, and ends the claim.
   * @internal @param {() => Promise<unknown>} work @param {Checked} options @returns {Promise<import("../run.cjs").Executed<any>>}
   */
  async _perform(work, options) {
    try {
      let value;
      try {
        value = await Promise.race([work(), this.#death.promise]).finally(() => this.#close());
        if (this.#stop) throw this.#stop;
        await this._plan?.reach("before the flow is recorded as ended");
      } catch (error) {
        throw await this.#fail(error, options);
      }
      return await this._complete("success", value, options.retention_ms, true, options.hooks);
    } catch (error) {
      throw error instanceof LostLease ? unfinished("another attempt has taken it over", error) : error;
    }
  }

  /** Stops the attempt for a mistake in the code, also if the function catches that. @internal @param {any} error @returns {Error} */
  _block(error) {
    this.#isBlocked ||= !this.#stop;
    return (this.#stop ??= error);
  }

  /** A flow ends its claim with `step`. @internal @param {Verb} verb @param {Answer} members @returns {Promise<Answer>} */
  _end(verb, members) {
    const release = verb === "release" && { reason: fitText(members.reason), blocked: this.#isBlocked };
    return super._end("step", this.#body(release ? { release } : { complete: { ...withBase64(members), of_step: this.#isRefusedByStep } }));
  }

  /** @param {Answer} next @returns {Answer} */
  #body(next) {
    return { position: this.#position, ended: this.#end && new Raw(this.#end.text), ...next };
  }

  /**
   * @param {Kind} kind @param {string} name @param {Step["work"]} work @param {StepOptions} [options] @param {unknown} [database]
   * @returns {Promise<any>}
   */
  #take(kind, name, work, options, database) {
    if (this.#isClosed && !this.#stop) return Promise.reject(new TypeError(`the step ${name} began after its flow had returned: await it`));
    try {
      if (this.#stop) throw this.#stop;
      this.#turns.demandFree(name);
      return this.#turns.take(name, this.#passOrDie(checkStep(kind, name, work, options, database)));
    } catch (error) {
      const refused = Promise.reject(this._block(error));
      refused.catch(() => undefined); // The flow's caller gets it.
      return refused;
    }
  }

  async #close() {
    this.#isClosed = true;
    if (this.#stop instanceof Crashed) return;
    const abandoned = await this.#turns.close().catch((error) => void this._block(error));
    // As when it has lost a race with a timer. The function has not seen its end, so its answer does not count (F7).
    if (abandoned !== undefined) this.#stop ??= unfinished(`it has stopped waiting for the step ${abandoned}`);
  }

  /** After a test's crash, no `catch` or `finally` of the function runs. @param {Step} step @returns {Promise<unknown>} */
  async #passOrDie(step) {
    try {
      return await this.#pass(step);
    } catch (error) {
      if (!(error instanceof Crashed)) throw error;
      this.#stop = error;
      if (this.#isClosed) throw error; // The function has returned, and the attempt waits for this step.
      this.#death.reject(error);
      return new Promise(() => undefined);
    }
  }

  /** @param {Step} step @returns {Promise<unknown>} */
  async #pass(step) {
    const { begin, lookup } = step;
    let answer = await this.#begin(begin);
    if (answer.action === "look_up" && lookup) {
      const found = await this.#lookUp(step, lookup, answer.step_key);
      if (found?.outcome) {
        this.#position += 1;
        return this.#ended(step, found);
      }
      answer = await this.#begin({ ...begin, looked_up: found ? "nothing" : "unknown" });
    }

    this.#position += 1;
    if (answer.action !== "run") return this.#value(step, answer.action === "fail" ? { nothing_happened: answer.reason } : answer);
    if (this.signal.aborted) this.#stop ??= unfinished("its lease has ended");
    if (this.#stop) {
      this.#end = NOT_BEGUN;
      throw this.#stop;
    }

    if (begin.kind !== "read") this._plan?.noteStep(begin.name, undefined);
    await this._plan?.reach(`before ${begin.name}`);
    const { end, cause } = await this.#run(step, answer.step_key);
    return this.#ended(step, end, cause);
  }

  /** Asks the node about a step, which begins only by this write (F1). @param {Answer} begin @returns {Promise<Answer>} */
  async #begin(begin) {
    // This yields, so of two steps that start in one turn, neither begins.
    await this._plan?.reach(`before ${begin.name} is recorded as begun`);
    if (this._stopping?.aborted) this.#stop ??= unfinished("its worker has stopped");
    if (this.#stop) throw this.#stop;

    const withoutWait = this._plan && begin.lookup_after_ms ? { lookup_after_ms: 0 } : {};
    const body = this.#body({ begin: { ...begin, ...withoutWait, arguments: this._arguments } });
    try {
      const answer = await this._call("step", body, Math.max(this._leaseLeft, BEGIN_TIMEOUT_MS_MIN));
      this.#end = this.#cause = this._arguments = undefined;
      return answer;
    } catch (error) {
      if (error instanceof Unavailable) this.#takeBack(body).catch((late) => warn(`the step ${begin.name} may end in doubt`, late));
      this.#isReleased = error instanceof InFlight || error instanceof InDoubt || error instanceof Unavailable;
      if (error instanceof LostLease || error instanceof Unavailable) throw (this.#stop = unfinished(error.message, error));
      throw this.#isReleased ? (this.#stop = /** @type {Error} */ (error)) : this._block(error);
    }
  }

  /** The node may have recorded a begin whose answer never came. Unless it hears that nothing ran, that is a doubt. @param {Answer} body */
  async #takeBack(body) {
    /** @param {unknown} error */
    function unlessStopped(error) {
      if (!(error instanceof InFlight || error instanceof InDoubt || error instanceof LostLease)) throw error;
    }
    await this._call("step", body, OFFERED_MS).catch(unlessStopped);
    const release = { position: body.position + 1, ended: NOT_BEGUN.members, release: { reason: "no node has answered in time" } };
    await this._call("step", release, OFFERED_MS).catch(unlessStopped);
  }

  /**
   * Throws the step's own error if its outcome is unknown.
   * @param {Step} step @param {string} key @returns {Promise<{ end: End, cause?: unknown }>}
   */
  async #run({ begin: { name, kind }, work, options, database }, key) {
    const call = (/** @type {unknown[]} */ ...args) => awaitWork(async () => finish(await work(...args)));
    try {
      if (database) return await new Once(database, this, { name, key, work: call, options }, this._plan).run();
      return { end: await endWith(name, "success", await (kind === "read" ? call() : call(key)), options.hooks) };
    } catch (thrown) {
      if (thrown instanceof Crashed) throw thrown;
      if (database && (thrown instanceof Mismatch || thrown instanceof BrokenRow)) throw this._block(thrown);
      const failure = await judge(thrown, options);
      const stated = database ? undefined : await endOfFailure(name, failure);
      const end = stated ?? (kind === "read" ? nothingHappened(failure.reason) : undefined);
      if (end) return { end, cause: failure.error };
      this.#cause = `the step ${name} threw ${kindOf(failure.error)}`;
      throw failure.error;
    }
  }

  /** Undefined if it cannot tell. @param {Step} step @param {(key: string) => unknown} lookup @param {string} key */
  async #lookUp({ begin: { name }, options }, lookup, key) {
    try {
      const finding = await find(lookup, key);
      if (!finding || finding.outcome === "release") return finding && nothingHappened("its lookup has found nothing");
      return await endWith(name, finding.outcome, finding.result, finding.outcome === "success" ? options.hooks : {});
    } catch (error) {
      warn(`the lookup of the step ${name} has failed`, error);
      return undefined;
    }
  }

  /** @param {Step} step @param {End} end @param {unknown} [cause] @returns {Promise<unknown>} */
  async #ended(step, end, cause) {
    const { name, kind } = step.begin;
    this.#end = end;
    if (kind !== "read") this._plan?.noteStep(name, end);
    await this._plan?.reach(`after ${name}`);

    if (!end.outcome) this.#cause = `the step ${name} has failed: ${end.nothingHappened}`;
    if (end.isSpent) throw (this.#stop ??= unfinished(`the result of ${name} cannot be stored`));
    return this.#value(step, end.members, cause);
  }

  /** What a step returns. Throws its refusal, or TryAgain. @param {Step} step @param {Answer} end @param {unknown} [cause] */
  async #value({ begin: { name }, options: { hooks } }, end, cause) {
    if (!end.outcome) throw new TryAgain({ reply: "try_again", detail: `${name}: ${end.nothing_happened}` }, undefined, cause);
    if (end.outcome !== "success") {
      const refusal = new Rejected({ reply: "rejected", detail: `the step ${name} was refused` }, valueOf(end), cause);
      this.#refusals.add(refusal);
      throw refusal;
    }
    try {
      return hooks.decode ? await hooks.decode(valueOf(end)) : valueOf(end);
    } catch (error) {
      // A function that caught it would take a success for a failure.
      throw this._block(new TypeError(`the result of ${name} cannot be decoded`, { cause: error }));
    }
  }

  /** Ends the claim of an attempt without a result, and returns what the caller gets. @param {any} thrown @param {Checked} options */
  async #fail(thrown, options) {
    if ((this.#stop ?? thrown) instanceof Crashed) return unfinished("the test has let it crash");
    if (this.#stop) return this.#isReleased ? this.#stop : this.#release(this.#stop, this.#stop.message);
    const { meaning, error, reason, refusal } = await judge(thrown, options);
    this.#isRefusedByStep = this.#refusals.has(error);
    if (this.#isRefusedByStep) return this._reject(error.value, options.retention_ms, error.cause);

    // The function's own refusal may hide a charge. That of another call must not pass for one.
    if (meaning === "rejected" && !(error instanceof HapaxError)) return this._reject(refusal, options.retention_ms, error);
    return this.#release(error, meaning === "nothing_happened" ? reason : (this.#cause ?? `the flow threw ${kindOf(error)}`));
  }

  /** The node says whether the flow is unfinished, or the key is free. @param {unknown} error @param {string} reason */
  async #release(error, reason) {
    try {
      await this._end("release", { reason });
    } catch (stopped) {
      if (error instanceof Mismatch && error === this.#stop) return error;
      if (stopped instanceof InDoubt) return new InDoubt(stopped.answer, undefined, error);
      return stopped instanceof InFlight ? new InFlight(stopped.answer, undefined, error) : unfinished(`${reason}; then: ${stopped}`, error);
    }
    return error instanceof NothingHappened ? new TryAgain({ reply: "try_again", detail: reason }, undefined, error) : error;
  }
}

/** @param {string} why @param {unknown} [cause] @returns {InFlight} */
function unfinished(why, cause) {
  const answer = { reply: "in_flight", detail: `the flow is unfinished: ${why}`, unfinished: { cause: why, blocked: false } };
  return new InFlight(answer, undefined, cause);
}

module.exports = { FlowRun };
