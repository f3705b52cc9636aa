/**
 * Decides, for any framework, whether a request passes, is answered at once, or runs under a claim.
 *
 * Contract: steps 1 to 4 of the middleware protocol. An error of the application's own functions is thrown before any claim.
 */
"use strict";
const { types } = require("../builtins.cjs").util;
const { sha256 } = require("../calls.cjs");
const { defaultClient } = require("../client.cjs");
const { firstSentText } = require("../first-sent.cjs");
const { warn, warnOnce } = require("../log.cjs");
const { demand, textOf } = require("../options.cjs");
const { chooseTrace } = require("../trace.cjs");
const { claim } = require("./claim.cjs");
const { settingsOf } = require("./options.cjs");
const { noCaller, noKey, reformat, unverified } = require("./refusals.cjs");
const { NODE_BODY_BYTES_MAX, digestOf } = require("./request-body.cjs");
const { firstSentHeaders } = require("./route.cjs");

/** @import { Answer } from "../calls.cjs" */
/** @import { Attempt } from "./attempt.cjs" */
/** @import { Admission } from "./claim.cjs" */
/** @import { Message } from "./responses.cjs" */
/** @import { Run } from "../run.cjs" */
/**
 * A request, as each framework presents it.
 * @typedef {object} View
 * @property {() => any} request What the application's functions are given.
 * @property {() => any} [strictRequest] The same, but reading a body that is not parsed yet throws.
 * @property {string} method As sent.
 * @property {string} [runsAs] The method after an override that the framework has applied.
 * @property {string} host
 * @property {string} target As sent, with the prefix of any router.
 * @property {boolean} isHttp2
 * @property {(name: string) => string[]} header Its lines.
 * @property {(name: string) => unknown} parameter Of the path, decoded.
 * @property {(limit: number) => Promise<import("./request-body.cjs").Body>} body
 */

const OVERRIDE_HEADERS = ["x-http-method-override", "x-http-method", "x-method-override"];
const UNSAFE_METHODS = ["POST", "PUT", "PATCH", "DELETE"];
const SAFE_METHODS = ["GET", "HEAD", "OPTIONS", "TRACE"];
/** What `String` makes of a missing id. All clients would share it. */
const NO_CALLER = ["", "null", "undefined"];
/** What `String` makes of an object. */
const OBJECT_TEXT = /\[object \w+\]/;

/** The requests that run under a claim. @type {WeakMap<object, { guard: Guard, attempt: Attempt }>} */
const claimed = new WeakMap();

/** @param {object} request @returns {Attempt | undefined} */
const attemptOf = (request) => claimed.get(request)?.attempt;

/**
 * The claim under which a handler runs, with its key, token, signal and checkpoints. Undefined if the request is not protected.
 * @param {object} request As the handler got it; in Hono, the context. @returns {Run | undefined}
 */
const runOf = (request) => attemptOf(request)?.run;

/** One middleware, with its options. */
class Guard {
  #settings;
  #sentHeaders;
  #unreportedMethods = new Set(UNSAFE_METHODS);
  /** Whether no request has shown yet that the name of the key's header is right. */
  #mayBeMisspelt;

  /** @param {import("./options.cjs").Options<any>} options */
  constructor(options) {
    this.#settings = settingsOf(options);
    const { key, route } = this.#settings;
    const ofRoute = [...key.headers, ...(route.fingerprint_headers ?? [])];
    ofRoute.push(...firstSentHeaders(route.first_sent_from));
    this.#sentHeaders = [...new Set(["content-type", "content-encoding", ...OVERRIDE_HEADERS, ...ofRoute])];
    this.#mayBeMisspelt = route.required === false && key.place === "header" && key.name !== "idempotency-key";
  }

  /** The largest body. @returns {number} */
  get requestBytes() {
    return this.#settings.request_bytes;
  }

  /** @param {View} view @returns {boolean} */
  covers(view) {
    if (!this.#isListed(view) && !this.#isOptional(view)) {
      this.#reportIgnoredKey(view);
      return false;
    }
    const isGrpc = view.isHttp2 && /^application\/grpc\s*($|[+;])/i.test(view.header("content-type").join());
    if (isGrpc && !this.#settings.verify) { // Any sender can choose that type.
      warnOnce("gRPC calls pass unprotected: use execute in their handlers");
      return false;
    }
    return !this.#isExempt(view);
  }

  /** Whether `methods` names its method. @param {View} view @returns {boolean} */
  #isListed(view) {
    // A webhook's handler relies on `verify`, whatever the method.
    if (this.#settings.route.webhook && this.#settings.verify) return true;
    return methodsOf(view).some((method) => this.#settings.methods.includes(method));
  }

  /** Whether `strict` protects it, if it turns out to have a key. @param {View} view @returns {boolean} */
  #isOptional(view) {
    if (!this.#settings.coversAllUnsafeMethods || methodsOf(view).every((method) => SAFE_METHODS.includes(method))) return false;
    return !this.#isExempt(view) && this.needsBody(view);
  }

  /** @param {View} view @returns {boolean} */
  #isExempt(view) {
    const isExempt = this.#settings.exempt?.(view.request()) ?? false;
    demand(typeof isExempt === "boolean", "what exempt returns", "true or false"); // A promise would exempt every request.
    return isExempt;
  }

  /** @param {View} view @returns {void} */
  #reportIgnoredKey(view) {
    const { key, methods } = this.#settings;
    if (!this.#unreportedMethods.has(view.method) || key.place !== "header" || this.#lacksKey(view)) return;
    if (claimed.has(view.request()) || this.#isExempt(view)) return;
    this.#unreportedMethods.delete(view.method);
    warn(`a ${view.method} request with ${key.name} passes unprotected`, `methods has only ${methods.join(", ")}`);
  }

  /** Whether `admit` may read the body. @param {View} view @returns {boolean} */
  needsBody(view) {
    return this.#settings.verify !== undefined || !this.#lacksKey(view);
  }

  /** Whether the head of the request shows that it has no key. @param {View} view @returns {boolean} */
  #lacksKey(view) {
    const { place, name } = this.#settings.key;
    return place === "header" ? view.header(name).length === 0 : place === "path" && isAbsent(view.parameter(name));
  }

  /** Notes that a handler gets this request. @param {object} request @param {Attempt} attempt @returns {void} */
  attach(request, attempt) {
    claimed.set(request, { guard: this, attempt });
  }

  /**
   * Whether the request already runs under a claim. Throws if this middleware's options would be ignored because of that.
   * @param {View} view @returns {boolean}
   */
  isNested(view) {
    const outer = claimed.get(view.request());
    if (!outer || outer.guard === this || !this.covers(view)) return outer !== undefined;
    const mistake = "two idempotency middlewares protect this route: exempt it from the first one";
    outer.attempt.spoil(mistake); // The code between the two may have had its effect.
    throw new Error(mistake);
  }

  /** For a request that it covers. @param {View} view @returns {Promise<Admission>} */
  async admit(view) {
    const { answer, attempt } = await this.#admit(view);
    if (attempt) attempt.format = (message) => this.format(view, message);
    return { answer: answer && (await this.format(view, answer)), attempt };
  }

  /** Gives a refusal the application's format. @param {View} view @param {Message} message @returns {Promise<Message>} */
  async format(view, message) {
    const { refusal } = this.#settings;
    return refusal ? reformat(message, (problem) => refusal(problem, view.request())) : message;
  }

  /** @param {View} view @returns {Promise<Admission>} */
  async #admit(view) {
    const { client = defaultClient(), operation, key: source, value, label, first_sent, recovery, verify } = this.#settings;
    const route = this.#isListed(view) ? this.#settings.route : { ...this.#settings.route, required: false };
    const lacksKey = this.#lacksKey(view);
    this.#reportUnseenHeader(lacksKey);
    if (lacksKey && (route.required !== false || !verify)) return this.#withoutKey(route);

    const tenant = lacksKey ? "" : await this.#tenantOf(view, this.#settings.tenant ?? client._tenant);
    if (tenant === undefined) return { answer: noCaller() };

    // The signature comes before anything that acts on the body.
    const body = await view.body(this.requestBytes);
    if ("refusal" in body) return { answer: body.refusal };
    const { strictRequest = view.request } = view;
    if (verify && !(await isVerified(() => verify(strictRequest(), body.bytes), operation))) return { answer: unverified() };
    if (lacksKey) return {};

    /** @type {Answer} */
    const members = { tenant, operation, route };
    if (source.find || source.place === "path") {
      const key = source.find ? await source.find(strictRequest(), body.bytes) : view.parameter(source.name);
      if (isAbsent(key)) return this.#withoutKey(route);
      if (types.isUint8Array(key)) Object.assign(members, { key: Buffer.from(key).toString("base64"), key_encoding: "base64" });
      else members.key = textOfId("the key", key);
    }
    for (const [name, of] of Object.entries({ value, label })) {
      if (of) members[name] = (await of(view.request(), body.bytes)) ?? undefined;
      demand(members[name] === undefined || typeof members[name] === "string", `what ${name} returns`, "a string");
    }
    const sent = await first_sent?.(strictRequest(), body.bytes);
    if (!isAbsent(sent)) members.first_sent = firstSentText(sent);
    members.trace = chooseTrace({ trace: view.header("traceparent").join() }, undefined) ?? undefined;
    members.traceparent = client._traceOf(members);
    const parameters = source.parameters?.length ? parametersOf(view, source.parameters) : undefined;
    const http = () => ({ ...this.#describe(view, body), parameters });
    return claim(client, this.#settings, members, http, (doubt) => recovery?.lookUp(strictRequest(), doubt, body.bytes));
  }

  /** @param {boolean} lacksKey @returns {void} */
  #reportUnseenHeader(lacksKey) {
    const { operation, key } = this.#settings;
    if (this.#mayBeMisspelt && lacksKey) {
      warn(`a request for ${operation} runs unprotected`, `no request has had the header ${key.name} yet. Check key_from`);
    }
    this.#mayBeMisspelt = false;
  }

  /** @param {{ required?: boolean }} route @returns {Admission} */
  #withoutKey(route) {
    const { key } = this.#settings;
    return route.required === false ? {} : { answer: noKey(key.place === "header" ? key.name : "key") };
  }

  /** @param {View} view @param {string} parent @returns {Promise<string | undefined>} */
  async #tenantOf(view, parent) {
    const { caller } = this.#settings;
    if (caller === "one") return parent;
    const name = textOfId("what caller returns", (await caller(view.request())) ?? "");
    const isObject = OBJECT_TEXT.test(name);
    if (isObject) warnOnce("requests are refused, since caller returns the text of an object: return its id");
    if (isObject || NO_CALLER.includes(name.trim())) return undefined;
    return `${parent}/${/^[a-z0-9._-]{1,63}$/.test(name) ? name : sha256(name)}`;
  }

  /** The member `http` of a claim. @param {View} view @param {{ bytes: Buffer, isDecoded?: boolean }} body @returns {Answer} */
  #describe(view, { bytes, isDecoded }) {
    const names = this.#sentHeaders.filter((name) => !isDecoded || name !== "content-encoding");
    const { key, route } = this.#settings;
    const sent = route.webhook && !key.isInBody ? Buffer.alloc(0) : bytes; // Deliveries are not compared.
    const isLarge = sent.length > NODE_BODY_BYTES_MAX;
    const { method, runsAs = method } = view;
    const target = view.target.replace(/^https?:\/\/[^/?]*\/?/i, "/");
    return {
      // An override in a place that a node does not know must still count.
      method: runsAs === method || overridesOf(view).includes(runsAs) ? method : runsAs,
      host: view.host,
      target: target.replace(/[\x80-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase()}`),
      headers: names.flatMap((name) => view.header(name).map((line) => [name, line])),
      body: isLarge ? "" : sent.toString("base64"),
      body_sha256: isLarge ? digestOf(sent, view.header("content-type").join()) : undefined,
    };
  }
}

/** @param {unknown} key @returns {boolean} */
const isAbsent = (key) => key === undefined || key === null;

/**
 * Different ids must have different texts. That rules out objects, numbers that may have been rounded, and lone surrogates.
 * @param {string} what @param {unknown} id @returns {string}
 */
function textOfId(what, id) {
  const isFaithful = typeof id === "string" ? !/\p{Surrogate}/u.test(id) : typeof id === "bigint" || Number.isSafeInteger(id);
  demand(isFaithful, what, "a well-formed string or an exact integer");
  return String(id);
}

/** Libraries throw for a wrong signature. @param {() => unknown} verify @param {string} operation @returns {Promise<boolean>} */
async function isVerified(verify, operation) {
  try {
    return (await verify()) === true;
  } catch (error) {
    warnOnce(`a request for ${operation} is refused, since verify threw ${textOf(error)}`);
    return false;
  }
}

/** @param {View} view @param {string[]} names @returns {Record<string, string>} */
function parametersOf(view, names) {
  const present = names.filter((name) => !isAbsent(view.parameter(name)));
  return Object.fromEntries(present.map((name) => [name, textOfId("a part of the key", view.parameter(name))]));
}

/** As sent, and as overridden. @param {View} view @returns {string[]} */
const methodsOf = (view) => [view.method, view.runsAs ?? "", ...overridesOf(view)].filter(Boolean);

/** @param {View} view @returns {string[]} */
function overridesOf({ method, target, header }) {
  if (method === "OPTIONS") return [];
  const named = OVERRIDE_HEADERS.flatMap((name) => header(name)).flatMap((line) => line.split(","));
  const query = target.includes("?") ? new URLSearchParams(target.slice(target.indexOf("?"))) : [];
  for (const [name, value] of query) if (name.toLowerCase() === "_method") named.push(value);
  return named.map((name) => name.trim().toUpperCase());
}

module.exports = { Guard, attemptOf, runOf };
