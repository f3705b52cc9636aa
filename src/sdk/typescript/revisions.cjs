/**
 * The members `revision` and `expect` of a claim.
 *
 * Contract: they are sent as decimal strings and read as BigInts, so none is rounded. A value that is not exactly a revision
 * throws a TypeError before the claim.
 */
"use strict";
const { demand } = require("./options.cjs");

/** From 0 to 2^63-1: a safe integer, a BigInt, or decimal digits. @typedef {number | bigint | string} Revision */

const REVISION_MAX = 2n ** 63n - 1n;
const EXPECTED = "from 0 to 2^63-1: a safe integer, a BigInt, or a string of decimal digits";

/**
 * Those of the two that have a value. `revision: undefined` is an error: it must not turn an entity into a plain key.
 * @param {Record<string, any>} members @returns {{ revision?: string, expect?: string }}
 */
function revisionMembers(members) {
  const revision = "revision" in members ? checkRevision("revision", members.revision) : undefined;
  if (members.expect === undefined || members.expect === null) return revision === undefined ? {} : { revision: String(revision) };
  const expect = checkRevision("expect", members.expect);
  demand(revision !== undefined && expect < revision, "expect", "given with a revision above it");
  return { revision: String(revision), expect: String(expect) };
}

/** @param {string} name @param {any} value @returns {bigint} */
function checkRevision(name, value) {
  const isWhole = typeof value === "bigint" || Number.isSafeInteger(value) || (typeof value === "string" && /^\d+$/.test(value));
  demand(isWhole && BigInt(value) >= 0n && BigInt(value) <= REVISION_MAX, name, EXPECTED);
  return BigInt(value);
}

/** A member of an answer or of a checked claim. @param {unknown} digits @returns {bigint | undefined} */
const readRevision = (digits) => (typeof digits === "string" ? BigInt(digits) : undefined);

module.exports = { revisionMembers, readRevision };
