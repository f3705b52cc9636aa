/**
 * Lets a flow crash at each of its places in turn, for an application's tests.
 *
 * Contract: a crashed attempt sends nothing more, and its claim ends as by a lapse. A worker's attempt then finishes the flow.
 */
"use strict";
const { InFlight, Rejected } = require("../errors.cjs");
const { textOf } = require("../options.cjs");
const { Crashed } = require("./crash-points.cjs");
const { flowOf } = require("./flow.cjs");

/** @import { End } from "./ends.cjs" */
/** @import { Flow } from "./flow.cjs" */
/** @import { FlowRun } from "./flow-run.cjs" */
/**
 * @typedef {object} Crash
 * @property {string} place Such as `after psp`.
 * @property {string | undefined} stepInDoubt The plain step that would have needed an operator. The test has given the true verdict.
 */

/** Crashes at one place. Those before the first effect do not count, since no worker would run the flow. */
class CrashPlan {
  #left;
  /** @type {FlowRun | undefined} */ run;
  /** @type {string | undefined} */ place;
  /** @type {Map<string, End | undefined>} */ ends = new Map();

  /** @param {number} number */
  constructor(number) {
    this.#left = number;
  }

  /** @param {string} name @param {End | undefined} end @returns {void} */
  noteStep(name, end) {
    this.ends.set(name, end);
  }

  /** @param {string} place @returns {void} */
  reach(place) {
    if (this.place || this.ends.size === 0 || this.#left-- > 0) return;
    this.place = place;
    throw new Crashed(place);
  }
}

/**
 * Runs a flow once for each place at which it can crash, finishes it as a worker would, and calls `check`. `call` starts it with a
 * new key each time, itself or through a request. `check` asserts that each effect has happened once. An effect between steps happens
 * twice, so the check fails; the error then names the place, and has that of the check as its cause.
 * @param {(...args: any[]) => Promise<unknown>} flow @param {() => unknown} call @param {(crash: Crash) => unknown} check
 * @returns {Promise<Crash[]>}
 */
async function crashEverywhere(flow, call, check) {
  const definition = flowOf(flow);
  if (definition.planFor) throw new Error(`another test is crashing the flow ${definition.operation}: await each crashEverywhere`);
  /** @type {Crash[]} */
  const crashes = [];
  for (;;) {
    const plan = new CrashPlan(crashes.length);
    definition.planFor = (run) => {
      if (!plan.place) plan.run = run;
      return plan;
    };
    try {
      await (async () => call())().catch((error) => {
        if (!(error instanceof Rejected || (error instanceof InFlight && plan.place))) throw error;
      });
      if (!plan.run) throw new Error(`\`call\` has not run the flow ${definition.operation}: await it, with a new key each time`);
      if (!plan.place) return crashes;
      const crash = { place: plan.place, stepInDoubt: await finishCrashed(definition, plan.run, plan.ends) };
      crashes.push(crash);
      await check(crash);
    } catch (cause) {
      throw new Error(`${plan.place ? `after a crash ${plan.place}` : "without a crash"}: ${textOf(cause)}`, { cause });
    } finally {
      definition.planFor = undefined;
    }
  }
}

/** Returns the step that was in doubt. @param {Flow} flow @param {FlowRun} run @param {CrashPlan["ends"]} ends */
async function finishCrashed(flow, run, ends) {
  const { tenant, key } = run;
  await run._call("release", { reason: "the test has let it crash" }); // This ends the claim as a lapse would.
  const record = await flow.client.call("get", flow.operation, key, { tenant });

  /** @type {string | undefined} */
  const step = record.flow.step_in_doubt ?? undefined;
  if (step) {
    const end = ends.get(step);
    const verdict = end?.outcome ? { verdict: "complete", ...end.members } : { verdict: "release" };
    await run._call("resolve", { step, reason: "the test knows", ...verdict });
  }
  await flow.resume({ ...record, tenant, key }).catch((cause) => {
    if (!(cause instanceof Rejected)) throw new Error(`a worker could not finish the flow: ${textOf(cause)}`, { cause });
  });
  return step;
}

module.exports = { crashEverywhere };
