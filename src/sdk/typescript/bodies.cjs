/**
 * The bodies of calls.
 *
 * Contract: no member changes silently on its way into the JSON text. What has no faithful form throws a TypeError, and nothing
 * is sent. Only the reason of a release is shortened to fit, because a diagnostic must not keep a claim from ending.
 */
"use strict";
const { randomUUID } = require("./builtins.cjs").crypto;
const { hostname } = require("./builtins.cjs").os;
const { Forms } = require("./forms.cjs");
const { Raw, write } = require("./json.cjs");
const { textOf } = require("./options.cjs");
const { firstSentMembers } = require("./first-sent.cjs");
const { checkCompared, requestMembers } = require("./requests.cjs");
const { packCheckpoint, packResult, resultMembers } = require("./results.cjs");
const { revisionMembers } = require("./revisions.cjs");

/** @typedef {import("./errors.cjs").Answer} Answer */

const REASON_BYTES = 512;
/** A node holds no call longer. */
const WAIT_MS_MAX = 60_000;
/** This process, as a record names it to operators. */
const HOLDER = `${fitText(hostname(), 100)}, pid ${process.pid}`;

/**
 * `hold` is how long a node may hold the call. `text` gives the body for what is left of that time.
 * @param {string} verb @param {Answer} members @returns {Promise<{ hold: number, text: (holdLeft: number) => string }>}
 */
async function bodyOf(verb, members) {
  const body = { ...members };
  if (verb === "claim") Object.assign(body, { nonce: body.nonce ?? randomUUID() }, revisionMembers(body), firstSentMembers(body));
  if (verb === "claim") body.holder ??= HOLDER;
  if (verb === "claim" && body.request !== undefined) checkCompared(body);
  if (verb === "release" && body.reason !== undefined && body.reason !== null) body.reason = fitText(body.reason);
  if (body.checkpoint !== undefined && !(body.checkpoint instanceof Uint8Array)) body.checkpoint = new Raw(packCheckpoint(body.checkpoint));
  const [request, result] = await Promise.all([requestMembers(body), body.result === undefined ? undefined : packResult(body.result)]);
  Object.assign(body, { request: undefined }, request, result && resultMembers(result, body.metadata));
  if (verb !== "claim") body.types = members.types; // Only a claim compares them.
  for (const name of ["key", "result", "checkpoint"]) {
    if (!(body[name] instanceof Uint8Array)) continue;
    body[name] = Buffer.from(body[name]).toString("base64");
    body[`${name}_encoding`] = "base64";
  }
  const forms = new Forms("request");
  const form = /** @type {Answer} */ (forms.of(body, verb));
  if (forms.hasTags) throw new TypeError("only request, result and checkpoint may hold more than JSON data");
  const hold = Number.isInteger(form.wait_ms) && form.wait_ms > 0 ? Math.min(form.wait_ms, WAIT_MS_MAX) : 0;
  return { hold, text: (holdLeft) => write(holdLeft < hold ? { ...form, wait_ms: holdLeft } : form, "plain") };
}

/**
 * Cuts between characters, and replaces lone surrogates.
 * @param {unknown} text @param {number} [bytesMax] @returns {string}
 */
function fitText(text, bytesMax = REASON_BYTES) {
  const bytes = Buffer.alloc(bytesMax);
  return bytes.toString("utf8", 0, new TextEncoder().encodeInto(textOf(text), bytes).written);
}

module.exports = { HOLDER, bodyOf, fitText };
