/**
 * A step of a flow, as the function has described it.
 *
 * Contract: a wrong or unknown option throws a TypeError before the step begins.
 */
"use strict";
const { checkOptions, checkWholeMs, demand, refuseUnknown } = require("../options.cjs");
const { databaseOf, refuseOpenTransaction } = require("./databases.cjs");

/** @typedef {import("../options.cjs").Hooks} ReadOptions */
/** `rejected`: classes of errors that are a final refusal. @typedef {ReadOptions & { rejected?: Function[] }} TransactionOptions */
/**
 * - `repeat_within_ms`: for how long the provider takes the step's key again without a second effect.
 * - `lookup`: asks the provider about the step's key. It returns the result, or throws `Reject` or `NothingHappened`.
 * - `lookup_after_ms`: how long a call can be on its way. Each of the two needs the other.
 * - `retryable`: classes of errors, or predicates, that prove that this call had no effect.
 * @typedef {TransactionOptions & {
 *   repeat_within_ms?: number, lookup?: (key: string) => unknown, lookup_after_ms?: number,
 *   retryable?: import("../client.cjs").Retryable | readonly import("../client.cjs").Retryable[]
 * }} StepOptions
 */
/**
 * @typedef {object} Step
 * @property {{ name: string, kind: Kind, repeat_within_ms?: number, lookup_after_ms?: number }} begin The members for the node.
 * @property {(...args: any[]) => unknown} work
 * @property {import("../options.cjs").Checked} options
 * @property {(key: string) => unknown} [lookup]
 * @property {import("./databases.cjs").Transactions} [database]
 */
/** @typedef {"step" | "transaction" | "read"} Kind */

/**
 * @param {Kind} kind @param {string} name @param {Step["work"]} work @param {StepOptions} [given] @param {unknown} [database]
 * @returns {Step}
 */
function checkStep(kind, name, work, given = {}, database = undefined) {
  demand(typeof name === "string", `the name of a ${kind}`, "a string");
  demand(typeof work === "function", `the work of ${name}`, "a function, which the flow calls if the step must run");
  const { encode, decode, ...beyondRead } = given;
  const { rejected, ...beyondTransaction } = beyondRead;
  const { repeat_within_ms, lookup, lookup_after_ms, retryable, ...beyondStep } = beyondTransaction;
  refuseUnknown({ read: beyondRead, transaction: beyondTransaction, step: beyondStep }[kind]);
  const options = checkOptions({ encode, decode, rejected, retryable, repeat_within_ms });
  if (lookup !== undefined || lookup_after_ms !== undefined) {
    demand(typeof lookup === "function", "lookup", "a function of the step's key, given with lookup_after_ms");
    checkWholeMs("lookup_after_ms", lookup_after_ms);
  }
  refuseOpenTransaction();

  const begin = { name, kind, repeat_within_ms, lookup_after_ms };
  return { begin, work, options, lookup, database: kind === "transaction" ? databaseOf(database) : undefined };
}

module.exports = { checkStep };
