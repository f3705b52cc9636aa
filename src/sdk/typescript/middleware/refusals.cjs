/** The refusals that a middleware makes without a node, which equal the gateway's; and the application's own format for any. */
"use strict";
const { warn } = require("../log.cjs");
const { demand } = require("../options.cjs");
const { OUTCOME_HEADER, isResponse } = require("./responses.cjs");

/** @import { Message } from "./responses.cjs" */

/** An operator takes longer than a worker. */
const VERDICT_MS = 60_000;

/** @param {number} status @param {string} reply @param {string} title @param {Record<string, string>} [more] @returns {Message} */
function problem(status, reply, title, more = {}) {
  const message = more.detail ? `${title}: ${more.detail}` : title;
  const error = { type: status < 500 ? "invalid_request_error" : "api_error", code: reply, message };
  const document = { type: `/hapax/problems/${reply}`, title, status, reply, definite: true, ...more, error };
  return { status, headers: [["content-type", "application/problem+json"]], body: Buffer.from(JSON.stringify(document)) };
}

/** @param {string} field @param {string} why */
const invalid = (field, why) => problem(400, "invalid", "the request cannot be protected", { field, detail: `${field} ${why}` });

/** @param {string} field */
const noKey = (field) => invalid(field, "is missing");
const noCaller = () => invalid("caller", "is unknown");
const unstableCaller = () => invalid("caller", "can change between tries: the service must name its client by an id");
const unprotectable = () => invalid("key", "is not supported for this kind of request, such as gRPC");
const unverified = () => invalid("signature", "is not valid");
const unreadable = () => problem(400, "invalid", "the request body could not be read completely");
/** @param {string} reply */
const notClaimed = (reply) => problem(503, reply, "the key could not be claimed");

/** @param {number} limit */
function tooLarge(limit) {
  const size = limit % 2 ** 20 === 0 ? `${limit / 2 ** 20} MiB` : `${limit} bytes`;
  return problem(413, "too_large", `the request body exceeds ${size} and cannot be protected`);
}

function unavailable() {
  return withRetryAfter(notClaimed("unavailable"), 1000);
}

/** For a request whose flow has thrown this. The cause is not for clients. @param {import("../errors.cjs").Answer} answer @returns {Message} */
function ofFlow({ reply, retry_after_ms = 0 }) {
  if (reply === "mismatch") return problem(422, reply, "this key was used for a different request");
  if (reply !== "in_flight" && reply !== "in_doubt") return unavailable();
  const refusal = problem(409, reply, "the request has begun, and has not ended yet");
  return withRetryAfter(refusal, reply === "in_flight" ? retry_after_ms : VERDICT_MS);
}

/** In whole seconds, at least one. @param {Message} refusal @param {number} ms @returns {Message} */
function withRetryAfter(refusal, ms) {
  return { ...refusal, headers: [...refusal.headers, ["retry-after", String(Math.max(Math.ceil(ms / 1000), 1))]] };
}

/**
 * What the option `refusal` makes of an answer. A replay stays as it is, and so does a refusal if the function fails.
 * @param {Message} message @param {(document: any) => unknown} format @returns {Promise<Message>}
 */
async function reformat(message, format) {
  if (message.status < 400 || message.headers.some(([name]) => name === "idempotent-replayed")) return message;
  try {
    const response = /** @type {Response} */ (await format(JSON.parse(String(message.body))));
    if (response === undefined || response === null) return message;
    demand(isResponse(response), "what refusal returns", "a Response");

    const body = Buffer.from(await response.arrayBuffer());
    const own = [...response.headers].filter(([name]) => name !== "content-length" && name !== OUTCOME_HEADER);
    const kept = message.headers.filter(([name]) => name !== "content-type" && !response.headers.has(name));
    // A refusal must never look like a success.
    return { status: response.status >= 400 ? response.status : message.status, headers: [...kept, ...own], body };
  } catch (error) {
    warn("a refusal is sent as a problem document, since the option refusal failed", error);
    return message;
  }
}

module.exports = { noCaller, noKey, notClaimed, ofFlow, reformat, tooLarge, unavailable, unprotectable, unreadable, unstableCaller, unverified, withRetryAfter };
