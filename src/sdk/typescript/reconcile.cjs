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
/** @typedef {"completed" | "released" | "unknown" | "not_due" | "changed" | "failed"} Resolution */
/**
 * Numbers of keys. Those in `changed` were resolved by another caller meanwhile.
 * The work of `released_keys` has not happened, and nothing starts it again by itself. That property is not enumerable.
 * @typedef {Record<Resolution, number> & { readonly released_keys: Doubt[] }} Reconciled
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
  /** @type {Doubt[]} */
  const released = [];
  for await (const row of calls.records({ tenant, operation, state: "in_doubt" })) {
    if (row.flow?.form === "steps") {
      counts.unknown += 1; // A verdict on a flow names its step.
      continue;
    }
    const resolution = isDue(row, after_ms) ? await reconcileRow(calls, row, lookUp, store) : "not_due";
    counts[resolution] += 1;
    if (resolution === "released") released.push(doubtOfRow(row));
  }

  // Programs log the counts, add them up and serialize them, and a doubt may hold a bigint.
  return /** @type {Reconciled} */ (Object.defineProperty(counts, "released_keys", { value: released }));
}

/** @param {Answer} row @returns {Doubt} */
function doubtOfRow(row) {
  const notes = { label: row.label || undefined, value: row.value || undefined, releaseReason: row.release_reason || undefined };
  return { ...doubtOf(row), ...notes };
}

/**
 * @param {Calls} calls @param {Answer} row @param {(doubt: Doubt) => unknown} lookUp @param {Store} store
 * @returns {Promise<Resolution>}
 */
async function reconcileRow(calls, row, lookUp, store) {
  const { tenant, operation, key_encoding, token, since_ms } = row;
  const key = key_encoding === "base64" ? Buffer.from(row.key).toString("base64") : row.key;
  let finding;
  try {
    finding = await find(lookUp, doubtOfRow(row));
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
