/**
 * The options of every middleware.
 *
 * Contract: a wrong or unknown option throws a TypeError when the middleware is made.
 */
"use strict";
const { Client } = require("../client.cjs");
const { checkOptions, demand } = require("../options.cjs");
const { WEBHOOK_KEYS, checkRoute, isToken, requestHeaders } = require("./route.cjs");

/** @import { Retryable } from "../client.cjs" */
/** @import { Doubt } from "../recover.cjs" */
/** @template T @typedef {T | null | undefined | Promise<T | null | undefined>} Maybe */
/** @typedef {string | number | bigint} Id */
/** @typedef {`${"header" | "json" | "form" | "path"}:${string}`} KeyPlace */
/**
 * @template R The framework's request.
 * @typedef {object} OwnOptions
 * @property {"one" | ((request: R) => Maybe<Id>)} caller The authenticated owner of the key; "one" if all clients share their keys.
 * @property {Client} [client] By default, one that reads the environment.
 * @property {string} [tenant] Callers get tenants below it. By default, the client's.
 * @property {string} [operation] Routes with the same one share their keys and their policy; "http".
 * @property {readonly string[]} [methods] The methods to protect; POST and PATCH.
 * @property {(request: R) => boolean} [exempt] Whether to leave a request alone.
 * @property {"refuse" | "pass"} [unavailable] What a request does if no node answers; "refuse".
 * @property {KeyPlace | ((request: R, body: Buffer) => Maybe<Id | Uint8Array>)} [key_from] By default, `Idempotency-Key`.
 * @property {boolean} [warn] In observe mode, adds `Hapax-Would` to a response that `enforce` would have stopped.
 * @property {Retryable | readonly Retryable[]} [retryable] Errors that mean that nothing happened.
 * @property {(request: R, doubt: Doubt, body: Buffer) => Maybe<Response | void>} [recover] May also throw `NothingHappened`.
 * @property {number} [recover_after_ms] How long a key is in doubt before `recover` is asked.
 * @property {(request: R, body: Buffer) => Maybe<string>} [value] What is at stake, such as `12.34EUR`.
 * @property {(request: R, body: Buffer) => Maybe<string>} [label] A note for operators.
 * @property {(request: R, body: Buffer) => Maybe<import("../first-sent.cjs").Time>} [first_sent] The time of the first attempt.
 */
/** @template R @typedef {OwnOptions<R> & import("./route.cjs").Route} Options */
/** @typedef {ReturnType<typeof settingsOf>} Settings */

/** @param {Options<any>} options */
function settingsOf(options) {
  const isOneCaller = options?.caller === "one";
  demand(isOneCaller || typeof options?.caller === "function", "caller", 'a function that returns who sent the request, or "one"');
  const { caller, client, tenant, operation = "http", methods = ["POST", "PATCH"], unavailable = "refuse", ...more } = options;
  const { exempt, key_from, warn = false, retryable, recover, recover_after_ms, value, label, first_sent, ...routeOptions } = more;
  const route = checkRoute(routeOptions);
  // Not `instanceof`: a bundler may give each route its own copy of the class.
  demand(client === undefined || typeof client?._callHttp === "function", "client", "a Client");
  checkTenant(tenant ?? (client ?? new Client())._tenant, isOneCaller ? 4 : 3);
  demand(typeof operation === "string" && /^[a-z0-9._-]{1,128}$/.test(operation), "operation", "1 to 128 of a-z 0-9 . _ -");
  demand(!route.webhook || operation !== "http", "operation", "a name that only this webhook route has");
  demand(Array.isArray(methods) && methods.length > 0 && methods.every(isToken), "methods", 'an array such as ["POST", "PUT"]');
  demand(unavailable === "refuse" || unavailable === "pass", "unavailable", '"refuse" or "pass"');
  demand(typeof warn === "boolean", "warn", "true or false");
  for (const [name, given] of Object.entries({ exempt, value, label, first_sent })) {
    demand(given === undefined || typeof given === "function", name, "a function of the request");
  }
  const key = keySource(key_from ?? (route.webhook ? WEBHOOK_KEYS[route.webhook] : "header:idempotency-key"));
  const { isRetryable, recovery } = checkOptions({ retryable, recover, recover_after_ms });
  return {
    caller,
    client,
    tenant,
    operation,
    methods: methods.map((method) => method.toUpperCase()),
    exempt,
    unavailable,
    key,
    route: { ...route, key_from: typeof key_from === "string" && key.place !== "path" ? String(key_from) : undefined },
    warn,
    isRetryable,
    recovery,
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

/** @param {unknown} given @returns {{ place: string, name: string, find?: Function }} */
function keySource(given) {
  if (typeof given === "function") return { place: "function", name: "key", find: given };
  const [, place, name] = (typeof given === "string" && /^(header|json(?=:\/)|form|path):(.+)$/.exec(given)) || [];
  const isValid = place === "header" ? isToken(name) : place !== undefined;
  demand(isValid, "key_from", "header:NAME, json:/POINTER, form:NAME, path:NAME or a function");
  if (place !== "header") return { place, name };
  requestHeaders("key_from", [name]);
  return { place, name: name.toLowerCase() };
}

module.exports = { settingsOf };
