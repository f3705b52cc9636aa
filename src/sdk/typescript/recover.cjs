/**
 * Resolves a key in doubt with what the application finds out about it.
 *
 * Contract: only `NothingHappened` releases a key, and only a result or `Reject` completes it. What a lookup that found nothing
 * tends to return (a falsy value, an empty collection, the bank's 404) is neither: the key stays in doubt.
 */
"use strict";
const { types } = require("./builtins.cjs").util;
const { keyOf } = require("./calls.cjs");
const { NothingHappened, Reject } = require("./errors.cjs");
const { awaitWork, isOfOneStep } = require("./joined.cjs");
const { finish, finishedItems } = require("./lazy.cjs");
const { nameOf, warn } = require("./log.cjs");
const { isResponse } = require("./middleware/responses.cjs");
const { demand } = require("./options.cjs");
const { checkpointOf, storedForm, storedMembers } = require("./results.cjs");
const { readRevision } = require("./revisions.cjs");

/** @import { Answer, Calls, Key } from "./calls.cjs" */
/**
 * An attempt that may have had its effect.
 * @typedef {object} Doubt
 * @property {string} tenant
 * @property {string} operation
 * @property {Key} key
 * @property {string} token
 * @property {number} attempt
 * @property {string} stepKey The key that the work got for its provider.
 * @property {Date} since When it fell into doubt, by the cluster's clock.
 * @property {bigint} [revision] Absent for a plain key.
 * @property {any} [checkpoint] Only for `recover`.
 * @property {string} [label] Only for `reconcile`, as are `value` and `releaseReason`.
 * @property {string} [value]
 * @property {string} [releaseReason]
 */
/** @typedef {{ outcome: "success" | "rejected" | "release", result?: unknown }} Finding */
/**
 * Completes the key that the members of a resolve name.
 * @typedef {(members: Answer, finding: Finding) => Promise<unknown>} Store
 */

/**
 * Judges in log time.
 * @param {Answer} record An answer `in_doubt`, or a row. @param {number} after_ms @returns {boolean}
 */
const isDue = ({ witness, time_ms = witness?.time_ms, since_ms }, after_ms) =>
  Number.isFinite(time_ms) && Number.isFinite(since_ms) && time_ms - since_ms >= after_ms;

/** @param {Answer} record @returns {Doubt} */
function doubtOf(record) {
  const { tenant, operation, token, attempt, since_ms, step_key: stepKey } = record;
  const doubt = { tenant, operation, key: keyOf(record), token, attempt, stepKey, since: new Date(since_ms) };
  const revision = readRevision(record.revision ?? record.revisions?.last);
  return revision === undefined ? doubt : { ...doubt, revision };
}

/**
 * Undefined if the application does not know. Throws if its lookup fails.
 * @template D @param {(doubt: D) => unknown} lookUp @param {D} doubt @returns {Promise<Finding | undefined>}
 */
async function find(lookUp, doubt) {
  try {
    const returned = await awaitWork(() => lookUp(doubt));
    if (isFailedCall(returned)) return undefined;
    const result = await finish(returned);
    if (!result) return undefined;
    // `return new NothingHappened()` must not complete the key.
    demand(!types.isNativeError(result) && typeof result !== "function", "what the lookup returns", "a result, not an error");
    return isEmpty(result) ? undefined : { outcome: "success", result };
  } catch (error) {
    if (isOfOneStep(error)) throw error;
    if (error instanceof NothingHappened) return { outcome: "release" };
    if (error instanceof Reject) return { outcome: "rejected", result: error.result };
    throw error;
  }
}

/**
 * Whether it is what an HTTP client returns for a status other than 2xx. A Response that the application made has no URL.
 * @param {any} value @returns {boolean}
 */
function isFailedCall(value) {
  const status = value?.statusCode ?? value?.status;
  return Number.isInteger(status) && (status < 200 || status > 299) && Boolean(isResponse(value) ? value.url : value.headers);
}

/** @param {any} result @returns {boolean} */
function isEmpty(result) {
  const iterated = finishedItems(result);
  if (iterated) return iterated.items.length === 0 && !iterated.returned;
  if (Array.isArray(result) || types.isUint8Array(result)) return result.length === 0;
  if (types.isMap(result) || types.isSet(result)) return result.size === 0;
  return (result.constructor?.name ?? "Object") === "Object" && Reflect.ownKeys(result).length === 0;
}

/** @param {Calls} calls @param {Answer} members @param {Finding} finding @param {Store} store @returns {Promise<unknown>} */
function resolve(calls, { since_ms, ...members }, finding, store) {
  if (finding.outcome !== "release") return store(members, finding);

  // A doubt whose time has moved on during the lookup stands for a run that the lookup may not have seen.
  return calls.call("resolve", members.operation, members.key, { ...members, since_ms, verdict: "release" });
}

/**
 * Stores a result as `execute` stores that of its work.
 * @param {Calls} calls @param {number | undefined} retention_ms @param {import("./options.cjs").Hooks} hooks @returns {Store}
 */
function resultStore(calls, retention_ms, { encode }) {
  return async ({ operation, key, ...members }, { outcome, result }) => {
    demand(outcome !== "success" || !isResponse(result) || result.ok, "the status of a Response that is found", "2xx");
    const { packed } = await storedForm(operation, result, outcome === "success" ? { encode } : {});
    demand(packed !== undefined, "what the lookup finds", "a result that can be stored: convert it, or give `encode`");
    const verdict = { ...members, verdict: "complete", outcome, retention_ms };
    /** @param {boolean} keep */
    const send = (keep) => calls.call("resolve", operation, key, { ...verdict, ...storedMembers(packed, keep) });
    return send(true).catch((error) => (error.reply === "too_large" ? send(false) : Promise.reject(error))); // By policy.
  };
}

/**
 * Asks about the doubt that a claim met. Returns whether to claim again: that reply counts, whatever became of the resolve.
 * @param {Calls} calls @param {Answer} claim @param {Answer} answer @param {(doubt: Doubt) => unknown} lookUp @param {Store} store
 * @returns {Promise<boolean>}
 */
async function recover(calls, claim, answer, lookUp, store) {
  const { tenant = calls._tenant, operation, key, key_encoding, traceparent, timeout_ms, _alone } = claim;
  const address = { tenant: tenant ?? "default", operation, key, key_encoding };
  const members = { ...address, traceparent, timeout_ms, _alone, token: answer.token, since_ms: answer.since_ms, reason: "recover" };
  let finding;
  try {
    const checkpoint = answer.checkpoint ? checkpointOf(answer) : undefined;
    finding = await find(lookUp, { ...doubtOf({ ...answer, ...address }), checkpoint });
    if (finding) await resolve(calls, members, finding, store);
  } catch (error) {
    if (!finding || !wasResolvedElsewhere(error)) warn(`recover did not resolve ${nameOf(address)}`, error);
  }
  return finding !== undefined;
}

/** @param {any} error Of a resolve. @returns {boolean} */
const wasResolvedElsewhere = (error) => ["not_in_doubt", "changed", "conflict"].includes(error?.reply);

module.exports = { doubtOf, find, isDue, recover, resolve, resultStore, wasResolvedElsewhere };
