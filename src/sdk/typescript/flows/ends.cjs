/**
 * How a step has ended, in the one form that the node, the row of a transaction and every attempt get.
 *
 * Contract: an end is the JSON text of `ended` in the HTTP API. So the attempt that ran a step gets the same value as those that
 * replay it, and no change to that value reaches the node.
 */
"use strict";
const { fitText } = require("../bodies.cjs");
const { parse, write } = require("../json.cjs");
const { resultOf, storedForm, storedMembers } = require("../results.cjs");

/** @import { Answer } from "../errors.cjs" */
/** @import { Judged } from "../failures.cjs" */

class End {
  /** @param {string} text */
  constructor(text) {
    this.text = text;
    const { outcome, nothing_happened, result_omitted } = this.members;
    /** @type {"success" | "rejected" | undefined} */
    this.outcome = outcome;
    /** Why it had no effect, if it has no outcome. @type {string | undefined} */
    this.nothingHappened = nothing_happened;
    /** Whether its result cannot be stored. */
    this.isSpent = result_omitted !== undefined;
  }

  /** A new copy. @returns {Answer} */
  get members() {
    return parse(this.text);
  }
}

/** @param {string} why @returns {End} */
const nothingHappened = (why) => new End(JSON.stringify({ nothing_happened: fitText(why || "nothing happened") }));

/**
 * Never throws: the effect has happened.
 * @param {string} name @param {string} outcome @param {unknown} value @param {import("../options.cjs").Hooks} [hooks]
 * @returns {Promise<End>}
 */
async function endWith(name, outcome, value, { encode } = {}) {
  const { packed } = await storedForm(name, value, { encode });
  const { metadata = {}, ...result } = withBase64(storedMembers(packed, true));
  return new End(write({ outcome, metadata, ...result }, "plain"));
}

/** Undefined if the outcome is unknown. @param {string} name @param {Judged} failure @returns {Promise<End | undefined>} */
async function endOfFailure(name, { meaning, reason, refusal }) {
  if (meaning === "unknown") return undefined;
  return meaning === "rejected" ? endWith(name, "rejected", refusal) : nothingHappened(reason);
}

/** The members of a result, for a place within a body. @param {Answer} members @returns {Answer} */
function withBase64(members) {
  if (!Buffer.isBuffer(members.result)) return members;
  const metadata = { content_type: "application/octet-stream" };
  return { ...members, result: members.result.toString("base64"), result_encoding: "base64", metadata };
}

/** The result of an end or of a replay; null for a verdict without one. @param {Answer} members @returns {any} */
function valueOf(members) {
  const value = resultOf(members);
  return Buffer.isBuffer(value) && value.length === 0 && !members.metadata?.content_type ? null : value;
}

module.exports = { End, endOfFailure, endWith, nothingHappened, valueOf, withBase64 };
