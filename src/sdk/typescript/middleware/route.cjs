/**
 * The options of a route that a node applies.
 *
 * Contract: what a node would refuse with each request throws a TypeError here, when the application starts.
 */
"use strict";
const { demand, refuseUnknown } = require("../options.cjs");

/**
 * @typedef {object} Route
 * @property {boolean} [strict] Only `true`, which does nothing: a key is always released only on proof that nothing happened.
 * @property {boolean} [required] Whether a request without a key is refused; true. Otherwise it runs unprotected.
 * @property {"stripe" | "github" | "shopify" | "standard" | "svix" | "twilio" | "adyen"} [webhook]
 *   The sender. Needs its own `operation`, and one of `secret`, `verify` and `verified_by_proxy`.
 * @property {string} [secret] The secret with which a node checks the signature of a webhook's sender.
 * @property {"retry" | "in_doubt"} [on_failure] Whether a webhook runs again after a failure; "in_doubt".
 * @property {boolean} [any_path] Whether a webhook's id at another path is the same event.
 * @property {boolean} [keep_body] Whether a webhook's replay has the body of the first response. Needs `secret` or `verify`.
 * @property {"key" | "header" | `header:${string}`} [first_sent_from] Where a request says when it was first sent.
 * @property {readonly string[]} [only] JSON pointers to the members of the body that are compared.
 * @property {readonly string[]} [ignore] JSON pointers to members that are not.
 * @property {readonly string[]} [fingerprint_headers] Request headers that are compared, too.
 * @property {readonly string[]} [keep_headers] Further response headers to replay.
 * @property {readonly string[]} [drop_headers] Response headers not to replay.
 * @property {boolean} [only_flows] Says that the handler has no effect outside its flows, so its failure leaves no doubt.
 * @property {Record<number, "success" | "rejected" | "error" | "release" | "in_doubt">} [outcomes] What a status means.
 */

/** Where each sender puts the id of an event. */
const WEBHOOK_KEYS = {
  stripe: "json:/id",
  github: "header:x-github-delivery",
  shopify: "header:x-shopify-webhook-id",
  standard: "header:webhook-id",
  svix: "header:svix-id",
  twilio: "header:i-twilio-idempotency-token",
  adyen: "json:/notificationItems", // The node joins the key from several members.
};
const OUTCOMES = ["success", "rejected", "error", "release", "in_doubt"];
const LIMITER_ADVICE = "let a limiter send Hapax-Outcome: release, or name its status in outcomes";
/** What a node reads to check a signature. */
const SIGNATURE_HEADERS = [
  ...["stripe-signature", "x-hub-signature-256", "x-shopify-hmac-sha256", "x-twilio-signature"],
  ...["webhook-id", "webhook-timestamp", "webhook-signature", "svix-id", "svix-timestamp", "svix-signature"],
];

/** Response headers that never leave the application. */
const SECRET_HEADERS = ["authorization", "proxy-authorization", "set-cookie", "set-cookie2"];
const OF_CONNECTION = ["connection", "keep-alive", "proxy-connection", "te", "transfer-encoding", "upgrade"];
const NEVER_SENT = [...SECRET_HEADERS, ...OF_CONNECTION, "cookie", "cookie2"];
const CHALLENGES = ["proxy-authenticate", "www-authenticate"];
const NEVER_KEPT = [...SECRET_HEADERS, ...OF_CONNECTION, ...CHALLENGES, "content-length", "content-type", "trailer"];
const NEVER_DROPPED = ["content-type", "content-encoding", "grpc-encoding", "grpc-status"];

/** Whether it can name a header or a method. @param {unknown} name @returns {boolean} */
const isToken = (name) => typeof name === "string" && /^[\w!#$%&'*+.^`|~-]+$/.test(name);

/** Returns a copy, with header names in lower case. @param {Route} route @returns {Route} */
function checkRoute(route) {
  const { only, ignore, fingerprint_headers, keep_headers, drop_headers, strict, any_path, keep_body, only_flows, ...more } = route;
  const { shed_within_ms, ...scalars } = /** @type {typeof more & { shed_within_ms?: unknown }} */ (more);
  const { required, webhook, secret, on_failure, outcomes, first_sent_from, ...others } = scalars;
  refuseUnknown(others);
  demand(strict === undefined || strict === true, "strict", `true or left out: ${LIMITER_ADVICE}`);
  demand(shed_within_ms === undefined, "shed_within_ms", `left out: ${LIMITER_ADVICE}`);
  const lists = {
    only: pointers("only", only),
    ignore: pointers("ignore", ignore),
    fingerprint_headers: requestHeaders("fingerprint_headers", fingerprint_headers),
    keep_headers: headerNames("keep_headers", keep_headers, NEVER_KEPT, "applies to a single client or connection"),
    drop_headers: headerNames("drop_headers", drop_headers, NEVER_DROPPED, "is needed to read a replay"),
  };
  headerNames("drop_headers", drop_headers, lists.keep_headers ?? [], "is also in keep_headers");
  headerNames("first_sent_from", firstSentHeaders(first_sent_from), lists.fingerprint_headers ?? [], "is in fingerprint_headers");
  demand(!only?.length || !ignore?.length, "ignore", "left out if only is given");
  for (const [name, flag] of Object.entries({ required, any_path, keep_body, only_flows })) {
    demand(flag === undefined || typeof flag === "boolean", name, "true or false");
  }
  if (outcomes !== undefined) checkOutcomes(outcomes, webhook !== undefined);
  if (webhook === undefined) {
    for (const [name, given] of Object.entries({ on_failure, secret })) demand(given === undefined, name, "left out, except for a webhook");
    for (const [name, flag] of Object.entries({ any_path, keep_body })) demand(!flag, name, "left out, except for a webhook");
  } else {
    demand(Object.hasOwn(WEBHOOK_KEYS, webhook), "webhook", `one of ${Object.keys(WEBHOOK_KEYS).join(", ")}`);
    demand([undefined, "retry", "in_doubt"].includes(on_failure), "on_failure", '"retry" or "in_doubt"');
    demand(secret === undefined || (typeof secret === "string" && secret.trim() !== ""), "secret", "a text that is not empty");
    for (const [name, list] of Object.entries(lists)) demand(!list?.length, name, "left out for a webhook");
  }
  // A node of 0.3.0 needs `strict` and `on_failure`.
  const stated = { strict: /** @type {const} */ (true), on_failure: webhook && (on_failure ?? "in_doubt") };
  const flags = { any_path: any_path || undefined, keep_body: keep_body || undefined, only_flows: only_flows || undefined };
  return { ...structuredClone(scalars), ...lists, ...stated, ...flags };
}

/** The header that `first_sent_from` names, or none. @param {unknown} source @returns {string[]} */
function firstSentHeaders(source) {
  if (source === undefined || source === "key") return [];
  if (source === "header") return ["idempotency-first-sent"];
  const name = typeof source === "string" && source.startsWith("header:") ? source.slice("header:".length) : "";
  demand(isToken(name), "first_sent_from", "key, header or header:NAME");
  return requestHeaders("first_sent_from", [name]) ?? [];
}

/** @param {object} outcomes @param {boolean} isWebhook @returns {void} */
function checkOutcomes(outcomes, isWebhook) {
  demand(Object.prototype.toString.call(outcomes) === "[object Object]", "outcomes", 'an object, such as { 404: "in_doubt" }');
  for (const [status, outcome] of Object.entries(outcomes)) {
    demand(/^[2-9]\d\d$/.test(status), `${status} in outcomes`, "a status from 200 to 999");
    // A delivery with a bad signature must not use up the id of an event.
    const allowed = isWebhook && Number(status) >= 300 ? ["release", "in_doubt"] : OUTCOMES;
    demand(allowed.includes(outcome), `outcomes[${status}]`, `one of ${allowed.join(", ")}`);
  }
}

/** @param {string} option @param {readonly string[] | undefined} list @returns {string[] | undefined} */
function pointers(option, list) {
  if (list === undefined) return undefined;
  const isValid = Array.isArray(list) && list.every((pointer) => typeof pointer === "string" && pointer.startsWith("/"));
  demand(isValid, option, 'an array of JSON pointers, such as "/amount"');
  return [...list];
}

/** @param {string} option @param {readonly string[] | undefined} list @returns {string[] | undefined} */
const requestHeaders = (option, list) => headerNames(option, list, NEVER_SENT, "is a credential or applies to one connection");

/**
 * @param {string} option @param {readonly string[] | undefined} list @param {string[]} refused @param {string} why
 * @returns {string[] | undefined}
 */
function headerNames(option, list, refused, why) {
  if (list === undefined) return undefined;
  demand(Array.isArray(list) && list.every(isToken), option, "an array of header names");
  const names = list.map((name) => name.toLowerCase());
  const wrong = names.find((name) => refused.includes(name));
  if (wrong) throw new TypeError(`${option} must not name ${wrong}, which ${why}`);
  return names;
}

module.exports = { SECRET_HEADERS, SIGNATURE_HEADERS, WEBHOOK_KEYS, checkRoute, firstSentHeaders, isToken, requestHeaders };
