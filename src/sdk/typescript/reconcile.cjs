/**
 * Goes through the keys of an operation that are in doubt.
 *
 * Contract: each key is counted once. One that fails is logged, and does not stop the others.
 */
"use strict";
const { nameOf, warn } = require("./log.cjs");
const { isResponse, responseStore } = require("./middleware/responses.cjs");
const { checkRoute } = require("./middleware/route.cjs");
const { checkOptions, checkTimeInDoubt, demand, refuseUnknown } = require("./options.cjs");
const { doubtOf, find, isDue, resolve, resultStore, wasResolvedElsewhere } = require("./recover.cjs");

/** @import { Answer, Calls } from "./calls.cjs" */
/** @import { Doubt, Store } from "./recover.cjs" */
/**
 * @typedef {object} Options
 * @property {number} after_ms How long a key is in doubt before it is looked up.
 * @property {string} [tenant] By default, the client's.
 * @property {number} [retention_ms] As for `execute`.
 * @property {(result: any) => unknown} [encode] As for `execute`. With it, a Response is a result like any other.
 * @property {import("./middleware/route.cjs").Route} [route] How a Response is stored: `keep_headers`, `outcomes` and so on.
 */
/**
 * Numbers of keys. Those in `changed` were resolved by another caller meanwhile.
 * @typedef {Record<"completed" | "released" | "unknown" | "not_due" | "changed" | "failed", number>} Reconciled
 */

/**
 * @param {Calls} calls @param {string} operation @param {(doubt: Doubt) => unknown} lookUp @param {Options} options
 * @returns {Promise<Reconciled>}
 */
async function reconcile(calls, operation, lookUp, options) {
  demand(typeof operation === "string" && operation !== "", "operation", "a name");
  demand(typeof lookUp === "function", "the lookup", "a function");
  checkTimeInDoubt("after_ms", options?.after_ms);
  const { after_ms, tenant = calls._tenant, retention_ms, encode, route = {}, ...others } = options;
  refuseUnknown(others);
  const asResult = resultStore(calls, retention_ms, checkOptions({ retention_ms, encode }).hooks);
  const asResponse = responseStore(calls, checkRoute(route));
  /** @type {Store} */
  const store = (members, finding) => (isResponse(finding.result) && !encode ? asResponse : asResult)(members, finding);

  const counts = { completed: 0, released: 0, unknown: 0, not_due: 0, changed: 0, failed: 0 };
  for await (const row of calls.records({ tenant, operation, state: "in_doubt" })) {
    if (row.flow?.form === "steps") counts.unknown += 1; // A verdict on a flow names its step.
    else counts[isDue(row, after_ms) ? await reconcileRow(calls, row, lookUp, store) : "not_due"] += 1;
  }
  return counts;
}

/**
 * @param {Calls} calls @param {Answer} row @param {(doubt: Doubt) => unknown} lookUp @param {Store} store
 * @returns {Promise<keyof Reconciled>}
 */
async function reconcileRow(calls, row, lookUp, store) {
  const { tenant, operation, key_encoding, token, since_ms } = row;
  const key = key_encoding === "base64" ? Buffer.from(row.key).toString("base64") : row.key;
  const notes = { label: row.label || undefined, value: row.value || undefined, releaseReason: row.release_reason || undefined };
  let finding;
  try {
    finding = await find(lookUp, { ...doubtOf(row), ...notes });
    if (!finding) return "unknown";
    await resolve(calls, { tenant, operation, key, key_encoding, token, since_ms, reason: "reconcile" }, finding, store);
    return finding.outcome === "release" ? "released" : "completed";
  } catch (error) {
    if (finding && wasResolvedElsewhere(error)) return "changed";
    warn(`reconcile did not resolve ${nameOf(row)}`, error);
    return "failed";
  }
}

module.exports = { reconcile };
