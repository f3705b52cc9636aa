/**
 * The calls of the middleware protocol, with the rules for nodes of 0.2.0.
 *
 * Contract: a node that does not know an option never judges more laxly in silence. A claim is refused, and an end is sent again in
 * terms that the node knows.
 */
"use strict";
const { HapaxError } = require("../errors.cjs");
const { warnOnce } = require("../log.cjs");

/** @import { Answer, Calls } from "../calls.cjs" */

const NEW_MEMBERS = ["route.strict", "route.any_path", "route.keep_body", "http.body_sha256", "http.parameters", "http.begun"];
const NEW_SENDERS = ["adyen", "svix", "twilio"];
/** The statuses with which a node of 0.2.0 may release the key of a request that is no webhook's. */
const RELEASING = [307, 308, 401, 403, 404, 405, 407, 408, 409, 411, 413, 414, 415, 421, 425, 426, 428, 429, 431, 503];

/** @param {Calls} calls @param {"claim" | "end" | "resolve"} verb @param {Answer} members @returns {Promise<Answer>} */
async function callNode(calls, verb, members) {
  let answer;
  try {
    answer = await calls._callHttp(verb, members);
  } catch (/** @type {any} */ error) {
    const field = error.reply === "invalid" && error.answer.field;
    if (!isNew(field, members.route)) throw error;
    const detail = `${field} needs nodes of 0.3.0`;
    warnOnce(`a node is too old: ${detail}`);
    if (verb === "claim") throw new HapaxError({ reply: "version", definite: true, detail });
    answer = await calls._callHttp(verb, forOlderNode(verb, members));
  }

  for (const text of answer.warnings ?? []) warnOnce(`${members.operation}: ${text}`);
  return answer;
}

/** @param {string} field @param {Answer} route @returns {boolean} */
const isNew = (field, route) =>
  NEW_MEMBERS.includes(field) ||
  (field === "route.key_from" && Array.isArray(route.key_from)) ||
  (field === "route.webhook" && NEW_SENDERS.includes(route.webhook));

/** @param {"end" | "resolve"} verb @param {Answer} members @returns {Answer} */
function forOlderNode(verb, members) {
  const { strict, webhook, outcomes } = members.route;
  const { status, begun } = members.http;
  const route = { ...members.route, strict: undefined, any_path: undefined, keep_body: undefined, key_from: undefined };
  if (NEW_SENDERS.includes(webhook)) route.webhook = "standard"; // Senders differ only in their keys.

  // A status must not release what a newer node would keep.
  const mayRelease = webhook ? status >= 300 : RELEASING.includes(status);
  const isUnproven = (strict && status >= 400) || (begun && mayRelease);
  if (verb === "end" && isUnproven) route.outcomes = { [status]: "in_doubt", ...outcomes };
  return { ...members, route, http: { ...members.http, begun: undefined } };
}

module.exports = { callNode };
