/**
 * The option `queued_at`: a broker's timestamp of a message.
 *
 * Contract: it is never sent as `first_sent`. A producer's second copy has a later one, so it cannot prove that a request is new.
 */
"use strict";
const { types } = require("./builtins.cjs").util;
const { demand } = require("./options.cjs");

/** A smaller number is in seconds: as milliseconds it would be before 1974, and put every new message in doubt. */
const MILLISECONDS_MIN = 1e11;

/**
 * `queued_at: undefined` is an error: it must not turn the protection off.
 * @param {Record<string, any>} members @returns {{ queued_at?: undefined, queued_at_ms?: number }}
 */
function queuedAtMembers(members) {
  if (!("queued_at" in members)) return {};
  const given = members.queued_at;
  if (given === null) return { queued_at: undefined };

  const time = types.isDate(given) || typeof given !== "object" ? Number(given) : NaN;
  demand(Number.isSafeInteger(time) && time >= MILLISECONDS_MIN, "queued_at", "a Date, milliseconds since 1970, or null for none");
  return { queued_at: undefined, queued_at_ms: time };
}

module.exports = { queuedAtMembers };
