/**
 * The options of `execute`.
 *
 * Contract: an option that is used only during or after the work is checked here, before the claim, and throws a TypeError.
 * The other options are members of the claim, which a node checks before it grants anything.
 */
"use strict";
const { types } = require("./builtins.cjs").util;

/** @typedef {(error: unknown) => Promise<boolean>} ErrorTest */
/** @typedef {{ encode?: (result: any) => unknown, decode?: (stored: any) => unknown }} Hooks */
/** @typedef {{ lookUp: (...args: any[]) => unknown, after_ms: number }} Recovery */
/**
 * @typedef {object} Checked
 * @property {number} wait_ms
 * @property {boolean} mark
 * @property {number | undefined} retention_ms
 * @property {ErrorTest} isRejected
 * @property {ErrorTest} isRetryable
 * @property {Hooks} hooks
 * @property {Recovery | undefined} recovery
 * @property {unknown} transaction The database, if the work is one transaction.
 * @property {Record<string, any>} claim The other options.
 */

/** @param {Record<string, any>} options @returns {Checked} */
function checkOptions(options) {
  const { wait_ms = 30_000, mark = true, rejected, retryable, retention_ms, encode, decode, ...others } = options;
  const { recover, recover_after_ms, transaction, ...claim } = others;
  checkDuration("wait_ms", wait_ms ?? 0);
  checkDuration("timeout_ms", claim.timeout_ms ?? 0);
  demand([true, false, 0, 1, null].includes(mark), "mark", "true or false");
  const retention = retention_ms ?? 0;
  demand(Number.isInteger(retention) && retention >= 0 && retention < 2 ** 63, "retention_ms", "a whole number of milliseconds from 0");
  demand(Array.isArray(rejected ?? []), "rejected", "an array of classes");
  const [classes, tests] = [[...(rejected ?? [])], [retryable ?? []].flat()];
  demand(classes.every(canHaveInstances), "rejected", "an array of classes");
  demand(tests.every((test) => typeof test === "function"), "retryable", "a class, a predicate, or an array of them");
  for (const [name, hook] of Object.entries({ encode, decode })) {
    demand(hook === undefined || hook === null || typeof hook === "function", name, "a function");
  }
  const [hasWindow, isTransaction] = [claim.repeat_within_ms, transaction].map((given) => given !== undefined && given !== null);
  if (hasWindow) checkWholeMs("repeat_within_ms", claim.repeat_within_ms);
  demand(!hasWindow || !isTransaction, "repeat_within_ms", "left out with transaction");
  return {
    wait_ms: wait_ms ?? 0,
    mark: Boolean(mark) && !hasWindow && !isTransaction, // The grant of a one-step form begins its step.
    retention_ms: retention_ms ?? undefined,
    isRejected: anyOf(classes.map((kind) => (error) => error instanceof kind)),
    isRetryable: anyOf(tests.map(matcherOf)),
    hooks: { encode, decode },
    recovery: checkRecovery(recover ?? undefined, recover_after_ms ?? undefined),
    transaction: transaction ?? undefined,
    claim: { ...claim, timeout_ms: claim.timeout_ms ?? undefined, ...(isTransaction && { transaction: true }) },
  };
}

/** @param {any} lookUp @param {any} after_ms @returns {Recovery | undefined} */
function checkRecovery(lookUp, after_ms) {
  if (lookUp === undefined && after_ms === undefined) return undefined;
  demand(typeof lookUp === "function", "recover", "a function, given with recover_after_ms");
  checkTimeInDoubt("recover_after_ms", after_ms);
  return { lookUp, after_ms };
}

/** @param {string} name @param {any} value @returns {void} */
function checkTimeInDoubt(name, value) {
  demand(Number.isFinite(value) && value >= 0, name, "the milliseconds after which an attempt in doubt can no longer take effect");
}

/** @param {string} name @param {any} value @returns {void} */
function checkWholeMs(name, value) {
  demand(Number.isSafeInteger(value) && value >= 0, name, "a whole number of milliseconds from 0");
}

/** A misspelled option must not pass for an absent one. @param {object} leftOver @returns {void} */
function refuseUnknown(leftOver) {
  const [name] = Object.keys(leftOver);
  if (name !== undefined) throw new TypeError(`${name} is not an option`);
}

/** @param {string} name @param {unknown} value @returns {void} */
function checkDuration(name, value) {
  demand(typeof value === "number" && !Number.isNaN(value), name, "a number of milliseconds");
}

/** @param {boolean} holds @param {string} name @param {string} expected @returns {void} */
function demand(holds, name, expected) {
  if (!holds) throw new TypeError(`${name} must be ${expected}`);
}

/** @param {any} kind @returns {boolean} */
function canHaveInstances(kind) {
  try {
    return typeof (new Error() instanceof kind) === "boolean";
  } catch {
    return false;
  }
}

/**
 * Tells a class from a predicate. A constructor that is called as a predicate may return an object, which must not count as a
 * match for every error.
 * @param {any} test @returns {(error: unknown) => unknown}
 */
function matcherOf(test) {
  if (!canHaveInstances(test)) return test;
  const isClass = Object.getOwnPropertyDescriptor(test, "prototype")?.writable === false || test.prototype instanceof Error;
  if (isClass) return (error) => error instanceof test;
  // A `function`, perhaps bound, can be either.
  return async (error) => {
    if (error instanceof test) return true;
    const verdict = await test(error);
    return verdict && !(verdict instanceof test) && !types.isNativeError(verdict);
  };
}

/**
 * A test that throws has not matched: the error of the work stays the one that counts.
 * @param {((error: unknown) => unknown)[]} tests @returns {ErrorTest}
 */
function anyOf(tests) {
  return async (error) => {
    for (const test of tests) {
      try {
        if (await test(error)) return true;
      } catch (failure) {
        process.emitWarning(`a test in rejected or retryable threw ${textOf(failure)}`, "HapaxWarning");
      }
    }
    return false;
  };
}

/**
 * Anything that was thrown, as text. Never throws: a message must not keep a claim from ending.
 * @param {unknown} thrown @returns {string}
 */
function textOf(thrown) {
  try {
    return String(thrown);
  } catch {
    return "a value that cannot be printed";
  }
}

module.exports = { checkOptions, checkTimeInDoubt, checkWholeMs, refuseUnknown, checkDuration, demand, textOf };
