/**
 * What an error of the work says about its effect.
 *
 * Contract: only the word of the whole work releases or closes anything. A reason has no message of an unknown error, which may
 * hold secrets.
 */
"use strict";
const { NothingHappened, Reject } = require("./errors.cjs");
const { isOfOneStep, ofEveryStep } = require("./joined.cjs");
const { Unfinished } = require("./lazy.cjs");
const { textOf } = require("./options.cjs");

/**
 * @typedef {object} Judged
 * @property {"rejected" | "nothing_happened" | "retryable" | "unknown"} meaning
 * @property {any} error What the application threw.
 * @property {string} reason For operators.
 * @property {unknown} [refusal] What is stored of a refusal.
 */

/** @param {any} error @returns {string} */
const kindOf = (error) => error?.constructor?.name ?? "nothing";

/** @param {any} thrown @param {Pick<import("./options.cjs").Checked, "isRejected" | "isRetryable">} tests @returns {Promise<Judged>} */
async function judge(thrown, { isRejected, isRetryable }) {
  let error = thrown;
  while (error instanceof Unfinished) error = error.cause;
  const reason = `the work threw ${kindOf(error)}`;
  if (thrown instanceof Unfinished) return { meaning: "unknown", error, reason: `${reason} in a part of its result` };
  if (isOfOneStep(error)) return { meaning: "unknown", error, reason: `${reason} in one step of Promise.all` };

  if (error instanceof NothingHappened) return { meaning: "nothing_happened", error, reason: textOf(error.message) };
  if (error instanceof Reject) return { meaning: "rejected", error, reason, refusal: error.result };
  if (await isRejected(error)) {
    return { meaning: "rejected", error, reason, refusal: { error: error?.constructor?.name, message: error?.message } };
  }
  if (await ofEveryStep(isRetryable)(error)) return { meaning: "retryable", error, reason: "the work threw a retryable error" };
  return { meaning: "unknown", error, reason };
}

module.exports = { judge, kindOf };
