/**
 * Deletes the rows of transactions whose flows have ended long ago (F13).
 *
 * Contract: a row is reviewed twice. The first review that finds its flow ended cuts it loose, and the second comes a whole memory later.
 */
"use strict";
const { warn } = require("../log.cjs");
const SQL = require("./steps.json");

/** @import { Answer, Calls } from "../calls.cjs" */

/** Returns how many it has deleted. @param {Calls} calls @param {import("./databases.cjs").Transactions} database @returns {Promise<number>} */
async function prune(calls, database) {
  const nowMs = Date.now();
  for (let deleted = 0; ; ) {
    const rows = await database.run((transaction) => transaction.query(SQL.due, [nowMs]));
    if (rows.length === 0) return deleted;

    const areUnfinished = await Promise.all(rows.map(({ flow }) => flow && isUnfinished(calls, JSON.parse(flow))));
    await database.run(async (transaction) => {
      for (const [index, { step_key, flow, keep_ms }] of rows.entries()) {
        if (flow) await transaction.execute(SQL.postpone, [areUnfinished[index] ? flow : null, nowMs + Number(keep_ms), step_key]);
        else deleted += await transaction.execute(SQL.delete, [step_key]);
      }
    });
  }
}

/** @param {Calls} calls @param {Answer} flow @returns {Promise<boolean>} */
async function isUnfinished(calls, { tenant, operation, key, revision }) {
  const record = await calls.call("get", operation, key, { tenant, key_encoding: "base64" }).catch((error) => {
    if (!["forbidden", "invalid"].includes(error?.reply)) throw error;
    // It may be another service's, and must not hold up the rows behind it.
    warn(`a row of ${operation} in hapax_steps is kept, since its flow cannot be read`, error);
  });
  if (!record) return true;

  const { state, until_ms, revisions } = record;
  const isOwn = String(revisions?.last ?? null) === String(revision);
  const isErasedDoubt = state === "spent" && (until_ms ?? null) === null;
  return isOwn && (["claimed", "open", "in_doubt"].includes(state) || isErasedDoubt);
}

module.exports = { prune };
