/**
 * A middleware's claim with one nonce, which carries the mark where it can.
 *
 * Contract: the rules are those of `execute`. The node finds the key, so the nonce is given up by sending the same request again.
 */
"use strict";
const { randomUUID } = require("../builtins.cjs").crypto;
const { now } = require("../calls.cjs");
const { Marking } = require("../marking.cjs");
const { Sends } = require("../sends.cjs");

/** @import { Answer } from "../calls.cjs" */
/** @import { Client } from "../client.cjs" */

/** A claim that is given up stays in memory until its release is confirmed, so a larger request is marked apart. */
const MARKING_BYTES_MAX = 16 << 10;

/**
 * Claims with a new nonce. A grant that it returns must get a holder. After an error that `passes`, the request runs
 * unprotected, so its claim is not given up.
 * @param {Client} client @param {Answer} members @param {boolean} mark @param {(error: any) => boolean} passes @returns {Promise<Answer>}
 */
async function claimOnce(client, members, mark, passes) {
  const claim = { ...members, nonce: randomUUID(), mark: false };
  const asksForMark = mark && !members.wait_ms && Buffer.byteLength(members.http.body, "base64") <= MARKING_BYTES_MAX;
  return asksForMark && client._marks.areUsable ? claimMarking(client, claim, passes) : client._callHttp("claim", claim);
}

/** @param {Client} client @param {Answer} claim @param {(error: any) => boolean} passes @returns {Promise<Answer>} */
async function claimMarking(client, claim, passes) {
  const marking = new Marking(client._marks);
  const until = now() + claim.timeout_ms;
  /** @param {number} [timeout_ms] */
  const release = (timeout_ms) => client._callHttp("release", { ...claim, mark: undefined, timeout_ms, _sends: new Sends() });

  let willRun = false;
  try {
    const answer =
      (await marking.claim((members) => client._callHttp("claim", { ...claim, ...members }), claim.timeout_ms)) ??
      (await client._callHttp("claim", { ...claim, timeout_ms: Math.max(until - now(), 0) }));
    willRun = answer.reply === "granted";
    const isFreed = answer.reply === "in_doubt" && (await marking.freesOwnGrant(() => release(claim.timeout_ms)));
    return isFreed ? { reply: "ended" } : answer;
  } catch (error) {
    willRun = passes(error);
    throw error;
  } finally {
    if (!willRun && marking.mayHaveGrant) marking.giveUp(claim, release);
  }
}

module.exports = { claimOnce };
