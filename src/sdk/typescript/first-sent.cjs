/**
 * The member `first_sent` of a claim.
 *
 * Contract: it is sent as a text, which a node reads and checks. What JSON would drop or turn into null throws a TypeError.
 */
"use strict";
const { types } = require("./builtins.cjs").util;
const { demand } = require("./options.cjs");

/** A Date, milliseconds since 1970, or RFC 3339. @typedef {Date | number | bigint | string} Time */

/**
 * The member, if it is given. `first_sent: undefined` is an error: it must not turn the protection off.
 * @param {Record<string, any>} members @returns {{ first_sent?: string }}
 */
const firstSentMembers = (members) => ("first_sent" in members ? { first_sent: firstSentText(members.first_sent) } : {});

/** @param {unknown} given @returns {string} */
function firstSentText(given) {
  const time = types.isDate(given) ? given.getTime() : given;
  const isTime = typeof time === "string" || typeof time === "bigint" || Number.isSafeInteger(time);
  demand(isTime, "first_sent", "a valid Date, whole milliseconds since 1970, or RFC 3339");
  return String(time);
}

module.exports = { firstSentMembers, firstSentText };
