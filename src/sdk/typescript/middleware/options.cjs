/**
 * The options of every middleware.
 *
 * Contract: a wrong or unknown option throws a TypeError when the middleware is made.
 */
"use strict";
const { Client } = require("../client.cjs");
const { ofEveryStep } = require("../joined.cjs");
const { checkOptions, demand } = require("../options.cjs");
const { keySource } = require("./key-source.cjs");
const { demandOneRoute } = require("./operations.cjs");
const { NODE_BODY_BYTES_MAX } = require("./request-body.cjs");
const { WEBHOOK_KEYS, checkRoute, isToken } = require("./route.cjs");

/** @import { Retryable } from "../client.cjs" */
/** @import { Doubt } from "../recover.cjs" */
/** @template T @typedef {T | null | undefined | Promise<T | null | undefined>} Maybe */
/** @typedef {string | number | bigint} Id */
/** @typedef {{ status: number, reply: string, title: string, detail?: string, [member: string]: unknown }} Problem */
/** @typedef {`${"header" | "json" | "form" | "path"}:${string}`} KeyPlace */
/**
 * @template R The framework's request.
 * @typedef {object} OwnOptions
 * @property {"one" | ((request: R) => Maybe<Id>)} caller The authenticated owner of the key; "one" if all clients share their keys.
 * @property {Client} [client] By default, one that reads the environment.
 * @property {string} [tenant] Callers get tenants below it. By default, the client's.
 * @property {string} [operation] Routes with the same one share their keys and their policy; "http".
 * @property {readonly string[]} [methods] Those that need a key; POST and PATCH. Other unsafe ones are protected if they bring one.
 * @property {(request: R) => boolean} [exempt] Whether to leave a request alone.
 * @property {"refuse" | "pass"} [unavailable] What a request does if no node answers; "refuse".
 * @property {KeyPlace | readonly KeyPlace[] | ((request: R, body: Buffer) => Maybe<Id | Uint8Array>)} [key_from]
 *   By default, `Idempotency-Key`.
 * @property {(request: R, body: Buffer) => Maybe<boolean>} [verify] Checks the signature before the claim. Only true passes.
 * @property {boolean} [verified_by_proxy] Says that a proxy has checked the signature of a webhook's sender.
 * @property {number} [request_bytes] The largest body; 1 MiB.
 * @property {number} [wait_ms] How long a duplicate waits for the first request; 10 s.
 * @property {(problem: Problem, request: R) => Maybe<Response>} [refusal] Gives a refusal the format of your API.
 * @property {boolean} [warn] In observe mode, adds `Hapax-Would` to a response that `enforce` would have stopped.
 * @property {Retryable | readonly Retryable[]} [retryable] Errors that mean that nothing happened.
 * @property {(request: R, doubt: Doubt, body: Buffer) => Maybe<Response | void>} [recover] May also throw `NothingHappened`.
 *   Needs one route with an operation of its own.
 * @property {number} [recover_after_ms] How long a key is in doubt before `recover` is asked.
 * @property {number} [repeat_within_ms] The handler is one call that gives `stepKey` to its provider. For so long, a retry runs it
 *   again instead of meeting a doubt.
 * @property {(request: R, body: Buffer) => Maybe<string>} [value] What is at stake, such as `12.34EUR`.
 * @property {(request: R, body: Buffer) => Maybe<string>} [label] A note for operators.
 * @property {(request: R, body: Buffer) => Maybe<import("../first-sent.cjs").Time>} [first_sent] The time of the first attempt.
 */
/** @template R @typedef {OwnOptions<R> & import("./route.cjs").Route} Options */
/** @typedef {ReturnType<typeof settingsOf>} Settings */

const WAIT_MS_MAX = 60_000;
/** What the options for all routes say about other requests would misjudge an event. */
const NOT_FOR_WEBHOOKS = {
  outcomes: undefined,
  key_from: undefined,
  first_sent: undefined,
  first_sent_from: undefined,
};

/** The options of a route that has its own. @template {Options<any>} O @param {O} common @param {Partial<O>} [own] @returns {O} */
const mergeOptions = (common, own) => ({ ...common, ...(own?.webhook && NOT_FOR_WEBHOOKS), ...own });

/** @param {Options<any>} options */
function settingsOf(options) {
  const isOneCaller = options?.caller === "one";
  demand(isOneCaller || typeof options?.caller === "function", "caller", 'a function that returns who sent the request, or "one"');
  const { caller, client, tenant, operation = "http", methods = ["POST", "PATCH"], unavailable = "refuse", ...more } = options;
  const { exempt, key_from, warn = false, retryable, recover, recover_after_ms, value, label, first_sent, repeat_within_ms, ...rest } = more;
  const { verify, verified_by_proxy, refusal, request_bytes = NODE_BODY_BYTES_MAX, wait_ms = 10_000, ...routeOptions } = rest;
  const route = checkRoute(routeOptions);
  // Not `instanceof`: a bundler may give each route its own copy of the class.
  demand(client === undefined || typeof client?._callHttp === "function", "client", "a Client");
  checkTenant(tenant ?? (client ?? new Client())._tenant, isOneCaller ? 4 : 3);
  demand(typeof operation === "string" && /^[a-z0-9._-]{1,128}$/.test(operation), "operation", "1 to 128 of a-z 0-9 . _ -");
  demand(!route.webhook || operation !== "http", "operation", "a name that only this webhook route has");
  demand(Array.isArray(methods) && methods.length > 0 && methods.every(isToken), "methods", 'an array such as ["POST", "PUT"]');
  demand(unavailable === "refuse" || unavailable === "pass", "unavailable", '"refuse" or "pass"');
  demand(typeof warn === "boolean", "warn", "true or false");
  for (const [name, given] of Object.entries({ exempt, value, label, first_sent, verify, refusal })) {
    demand(given === undefined || typeof given === "function", name, "a function of the request");
  }
  const key = keySource(key_from ?? (route.webhook ? WEBHOOK_KEYS[route.webhook] : "header:idempotency-key"));
  const { isRetryable, recovery } = checkOptions({ retryable, recover, recover_after_ms, repeat_within_ms });
  const hasWindow = (repeat_within_ms ?? undefined) !== undefined;
  demand(!route.only_flows || (!hasWindow && !recovery), "only_flows", "without repeat_within_ms and recover: give each step its own");
  demand(Number.isInteger(wait_ms) && wait_ms >= 0 && wait_ms <= WAIT_MS_MAX, "wait_ms", `from 0 to ${WAIT_MS_MAX}`);
  demand(Number.isSafeInteger(request_bytes) && request_bytes > 0, "request_bytes", "a number of bytes from 1");
  const canFindKey = request_bytes <= NODE_BODY_BYTES_MAX || !key.isInBody;
  demand(canFindKey, "request_bytes", "at most 1 MiB, unless a function finds the key in the body");
  if (recovery) demandOneRoute(operation !== "http");
  checkSignature({ ...route, verify, verified_by_proxy, unavailable, request_bytes });

  return {
    caller,
    client,
    tenant,
    operation,
    methods: methods.map((method) => method.toUpperCase()),
    exempt,
    unavailable,
    key,
    route: { ...route, key_from: key_from ? key.forNode : undefined },
    verify,
    refusal,
    request_bytes,
    wait_ms,
    warn,
    isRetryable: ofEveryStep(isRetryable),
    recovery,
    repeat_within_ms,
    /** Whether a retry runs the handler again after any failure. */
    isRepeatable: hasWindow || route.only_flows === true,
    value,
    label,
    first_sent,
  };
}

/** @param {unknown} tenant @param {number} segmentsMax @returns {void} */
function checkTenant(tenant, segmentsMax) {
  const segments = typeof tenant === "string" ? tenant.split("/") : [""];
  const isValid = segments.length <= segmentsMax && segments.every((segment) => /^[a-z0-9._-]{1,64}$/.test(segment));
  demand(isValid, "tenant", `1 to ${segmentsMax} segments of a-z 0-9 . _ -, joined by /`);
}

/** A forged delivery could use up the id of an event, or release its key. @param {Partial<Options<any>>} options @returns {void} */
function checkSignature({ webhook, secret, verify, verified_by_proxy = false, keep_body, required, unavailable, request_bytes = 0 }) {
  demand(typeof verified_by_proxy === "boolean", "verified_by_proxy", "true or false");
  demand(!verified_by_proxy || webhook !== undefined, "verified_by_proxy", "left out, except for a webhook");
  const isChecked = secret !== undefined || verify !== undefined;
  demand(!webhook || isChecked || verified_by_proxy, "webhook", "given with the sender's secret, with verify, or with verified_by_proxy");
  demand(!keep_body || isChecked, "secret or verify", "given with keep_body, or a forged delivery could read the response");
  if (secret === undefined) return;

  // A node checks the signature, so it must see every delivery whole.
  demand(unavailable !== "pass", "unavailable", '"refuse" with secret: use verify instead');
  demand(required !== false, "required", "true with secret: use verify instead");
  demand(request_bytes <= NODE_BODY_BYTES_MAX, "request_bytes", "at most 1 MiB with secret: use verify instead");
}

/** The settings for an unsafe method that `methods` does not name. @param {Options<any>} options @returns {Settings} */
function settingsOfOtherMethods(options) {
  const settings = settingsOf(options);
  // A lookup of charges must not answer for a DELETE.
  const recovery = settings.route.webhook ? settings.recovery : undefined;
  const hasOwnKey = options.methods === undefined || settings.key.place === "header";
  if (hasOwnKey) return { ...settings, recovery, route: { ...settings.route, required: false } };

  // A key in the path or the body names an object, which other methods may change many times.
  const { caller, client, tenant, exempt, unavailable, refusal, request_bytes, wait_ms, warn, retryable, verify } = options;
  return settingsOf({ caller, client, tenant, exempt, unavailable, refusal, request_bytes, wait_ms, warn, retryable, verify, required: false });
}

module.exports = { mergeOptions, settingsOf, settingsOfOtherMethods };
