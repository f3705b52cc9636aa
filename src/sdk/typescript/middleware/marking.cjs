/**
 * A middleware's claim with one nonce, which carries the mark where it can.
 *
 * Contract: the rules are those of `execute`. The node finds the key, so the nonce is given up by sending the same request again.
 */
"use strict";
const { randomUUID } = require("../builtins.cjs").crypto;
const { now } = require("../calls.cjs");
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
  const sends = new Sends();
  const until = now() + claim.timeout_ms;
  const notAfterMs = Math.ceil(Date.now() + claim.timeout_ms);
  /** @param {number} [timeout_ms] */
  const release = (timeout_ms) => client._callHttp("release", { ...claim, mark: undefined, timeout_ms, _sends: new Sends() });

  let willRun = false;
  try {
    const answer = await client._callHttp("claim", { ...claim, mark: true, not_after_ms: notAfterMs, _sends: sends }).catch((error) => {
      if (error.reply !== "too_late") throw error;
      client._marks.refused();
      return client._callHttp("claim", { ...claim, timeout_ms: Math.max(until - now(), 0) });
    });
    willRun = answer.reply === "granted";
    if (answer.reply !== "in_doubt" || !sends.mayHaveEffect) return answer;

    // The doubt may come from a lost grant to this nonce.
    const freed = await release(claim.timeout_ms).catch(() => undefined);
    return freed?.reply === "released" ? { reply: "ended" } : answer;
  } catch (error) {
    willRun = passes(error);
    throw error;
  } finally {
    if (!willRun && sends.mayHaveEffect) client._marks.giveUps.add(claim, release, notAfterMs);
  }
}

module.exports = { claimOnce };
