/**
 * The option `transaction` of `execute`.
 *
 * Contract: the row decides the outcome, and the record repeats it. No failure leaves a doubt.
 */
"use strict";
const { InFlight, Mismatch, Rejected, TryAgain, Unrecorded } = require("../errors.cjs");
const { kindOf } = require("../failures.cjs");
const { valueOf } = require("./ends.cjs");
const { Once } = require("./rows.cjs");

/**
 * Runs the work, and ends its claim.
 * @param {import("../run.cjs").Run} run @param {import("./databases.cjs").Transactions} database @param {() => Promise<unknown>} call
 * @param {import("../options.cjs").Checked} options @returns {Promise<import("../run.cjs").Executed<any>>}
 */
async function performTransaction(run, database, call, options) {
  /** @param {unknown} db */
  function work(db) {
    run.db = db;
    return call();
  }
  const once = new Once(database, run, { name: run._claim.operation, key: run.stepKey, work, options });
  const { end, cause } = await once.run().catch(async (error) => {
    await run._release(`its transaction threw ${kindOf(error)}`, error instanceof Mismatch);
    throw error;
  });
  if (!end.outcome) {
    await run._end("release", { reason: String(end.nothingHappened), unknown: false }).catch((unsure) => {
      // Another attempt may have taken the key over, and committed.
      throw new InFlight({ reply: "in_flight", detail: `${end.nothingHappened}; then: ${unsure}` }, undefined, cause);
    });
    throw new TryAgain({ reply: "try_again", detail: end.nothingHappened }, undefined, cause);
  }

  const hooks = end.outcome === "success" ? { decode: options.hooks.decode } : {};
  const done = await run._complete(end.outcome, valueOf(end.members), options.retention_ms, true, hooks).catch((error) => {
    // The row has it, so no retry can run it again.
    if (error instanceof Unrecorded && error.reply === "unavailable") return { value: error.value, replayed: false, answer: error.answer };
    throw error;
  });
  if (end.outcome === "success") return done;
  throw new Rejected({ ...done.answer, reply: "rejected" }, done.value, cause);
}

module.exports = { performTransaction };
