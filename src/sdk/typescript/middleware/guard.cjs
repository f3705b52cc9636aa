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
const { instabilityOf } = require("./caller.cjs");
const { claim } = require("./claim.cjs");
const { settingsOf, settingsOfOtherMethods } = require("./options.cjs");
const { noCaller, noKey, reformat, unprotectable, unstableCaller, unverified } = require("./refusals.cjs");
const { NODE_BODY_BYTES_MAX, digestOf } = require("./request-body.cjs");
const { SIGNATURE_HEADERS, firstSentHeaders } = require("./route.cjs");

/** @import { Answer } from "../calls.cjs" */
/** @import { Attempt } from "./attempt.cjs" */
/** @import { Admission } from "./claim.cjs" */
/** @import { Message } from "./responses.cjs" */
/** @import { Settings } from "./options.cjs" */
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
const SAFE_METHODS = ["GET", "HEAD", "OPTIONS", "TRACE"];
/** What `String` makes of a missing id. All clients would share it. */
const NO_CALLER = ["", "null", "undefined"];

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
  #ofOtherMethods;
  /** Whether no request has shown yet that the name of the key's header is right. */
  #mayBeMisspelt;

  /** @param {import("./options.cjs").Options<any>} options */
  constructor(options) {
    this.#settings = settingsOf(options);
    this.#ofOtherMethods = settingsOfOtherMethods(options);
    const { key, route, operation, recovery } = this.#settings;
    /** @type {import("./operations.cjs").Use} */
    this.use = { operation, recover: recovery };
    this.#mayBeMisspelt = route.required === false && key.place === "header" && key.name !== "idempotency-key";
  }

  /** The largest body. @returns {number} */
  get requestBytes() {
    return this.#settings.request_bytes;
  }

  /** @param {View} view @returns {boolean} */
  covers(view) {
    const settings = this.#settingsFor(view);
    if (!settings) return false;
    if (this.#isUncheckedGrpc(view)) return this.#hasKeyHeader(view) && !this.#isExempt(view);
    return !this.#isExempt(view) && (settings === this.#settings || this.needsBody(view));
  }

  /** Whether it covers a request that may have a key. @param {View} view @returns {boolean} */
  wouldClaim(view) {
    const settings = this.#settingsFor(view) ?? this.#settings;
    if (settings.key.place === "path") return this.#settingsFor(view) !== undefined && !this.#isExempt(view);
    return !lacksKey(settings, view) && this.covers(view);
  }

  /** Undefined for a safe method that needs no key. @param {View} view @returns {Settings | undefined} */
  #settingsFor(view) {
    const { route, verify, methods } = this.#settings;
    const used = methodsOf(view);
    // A webhook's handler relies on the signature, whatever the method.
    if ((route.webhook && (verify || route.secret)) || used.some((method) => methods.includes(method))) return this.#settings;
    return used.every((method) => SAFE_METHODS.includes(method)) ? undefined : this.#ofOtherMethods;
  }

  /** Any sender can choose that type, so it must not evade a signature. @param {View} view @returns {boolean} */
  #isUncheckedGrpc(view) {
    const isGrpc = view.isHttp2 && /^application\/grpc\s*($|[+;])/i.test(view.header("content-type").join());
    return isGrpc && !this.#settings.verify && !this.#settings.route.secret;
  }

  /** @param {View} view @returns {boolean} */
  #hasKeyHeader(view) {
    return [...this.#settings.key.headers, "idempotency-key"].some((name) => view.header(name).length > 0);
  }

  /** @param {View} view @returns {boolean} */
  #isExempt(view) {
    const isExempt = this.#settings.exempt?.(view.request()) ?? false;
    demand(typeof isExempt === "boolean", "what exempt returns", "true or false"); // A promise would exempt every request.
    return isExempt;
  }

  /** Whether `admit` may read the body. @param {View} view @returns {boolean} */
  needsBody(view) {
    const settings = this.#settingsFor(view) ?? this.#settings;
    return !this.#isUncheckedGrpc(view) && (settings.verify !== undefined || !lacksKey(settings, view));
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
    if (this.#isUncheckedGrpc(view)) return { answer: unprotectable() };
    const settings = this.#settingsFor(view) ?? this.#settings;
    const { client = defaultClient(), operation, route, key: source, value, label, first_sent, recovery, verify } = settings;
    const isKeyless = lacksKey(settings, view);
    this.#reportUnseenHeader(isKeyless);
    if (isKeyless && (route.required !== false || !verify)) return withoutKey(settings);

    const caller = isKeyless ? undefined : await this.#callerOf(view);
    if (typeof caller === "object") return { answer: caller };
    const tenant = tenantOf(settings.tenant ?? client._tenant, caller);

    // The signature comes before anything that acts on the body.
    const body = await view.body(this.requestBytes);
    if ("refusal" in body) return { answer: body.refusal };
    const { strictRequest = view.request } = view;
    if (verify && !(await isVerified(() => verify(strictRequest(), body.bytes), operation))) return { answer: unverified() };
    if (isKeyless) return {};

    /** @type {Answer} */
    const members = { tenant, operation, route };
    if (source.find || source.place === "path") {
      const key = source.find ? await source.find(strictRequest(), body.bytes) : view.parameter(source.name);
      if (isAbsent(key) && !hasSpareKey(settings, view)) return withoutKey(settings);
      if (types.isUint8Array(key)) Object.assign(members, { key: Buffer.from(key).toString("base64"), key_encoding: "base64" });
      else if (!isAbsent(key)) members.key = textOfId("the key", key);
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
    const http = () => ({ ...describe(settings, view, body), parameters });
    const admission = await claim(client, settings, members, http, (doubt) => recovery?.lookUp(strictRequest(), doubt, body.bytes));
    if (admission.attempt?.scope) admission.attempt.scope.caller = caller;
    return admission;
  }

  /** @param {boolean} isKeyless @returns {void} */
  #reportUnseenHeader(isKeyless) {
    const { operation, key } = this.#settings;
    if (this.#mayBeMisspelt && isKeyless) {
      warn(`a request for ${operation} runs unprotected`, `no request has had the header ${key.name} yet. Check key_from`);
    }
    this.#mayBeMisspelt = false;
  }

  /** Its name, or a refusal; undefined if all clients are one caller. @param {View} view @returns {Promise<string | Message | undefined>} */
  async #callerOf(view) {
    const { caller } = this.#settings;
    if (caller === "one") return undefined;
    const name = textOfId("what caller returns", (await caller(view.request())) ?? "");
    if (NO_CALLER.includes(name.trim())) return noCaller();

    const instability = instabilityOf(name);
    if (instability) {
      warnOnce(`requests are refused, since caller returns ${instability}: return the id of the client`);
      return unstableCaller();
    }
    return name;
  }
}

/** @param {string} parent @param {string | undefined} caller @returns {string} */
function tenantOf(parent, caller) {
  return caller === undefined ? parent : `${parent}/${/^[a-z0-9._-]{1,63}$/.test(caller) ? caller : sha256(caller)}`;
}

/** Whether the head of the request shows that it has no key. @param {Settings} settings @param {View} view @returns {boolean} */
function lacksKey(settings, view) {
  const { place, name } = settings.key;
  const lacksOwn = place === "header" ? view.header(name).length === 0 : place === "path" && isAbsent(view.parameter(name));
  return lacksOwn && !hasSpareKey(settings, view);
}

/**
 * A client that sends `Idempotency-Key` expects protection, so a node takes it where an optional key is absent.
 * @param {Settings} settings @param {View} view @returns {boolean}
 */
const hasSpareKey = ({ route }, view) => route.required === false && view.header("idempotency-key").length > 0;

/** @param {Settings} settings @returns {Admission} */
function withoutKey({ route, key }) {
  return route.required === false ? {} : { answer: noKey(key.place === "header" ? key.name : "key") };
}

/**
 * The member `http` of a claim.
 * @param {Settings} settings @param {View} view @param {{ bytes: Buffer, isDecoded?: boolean }} body @returns {Answer}
 */
function describe({ key, route }, view, { bytes, isDecoded }) {
  const ofRoute = ["idempotency-key", ...key.headers, ...(route.fingerprint_headers ?? []), ...firstSentHeaders(route.first_sent_from)];
  const names = new Set(["content-type", "content-encoding", ...OVERRIDE_HEADERS, ...ofRoute, ...(route.secret ? SIGNATURE_HEADERS : [])]);
  if (isDecoded) names.delete("content-encoding");

  const sent = route.webhook && !key.isInBody && !route.secret ? Buffer.alloc(0) : bytes; // Deliveries are not compared.
  const isLarge = sent.length > NODE_BODY_BYTES_MAX;
  const { method, runsAs = method } = view;
  const target = view.target.replace(/^https?:\/\/[^/?]*\/?/i, "/");
  return {
    // An override in a place that a node does not know must still count.
    method: runsAs === method || overridesOf(view).includes(runsAs) ? method : runsAs,
    host: view.host,
    target: target.replace(/[\x80-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase()}`),
    headers: [...names].flatMap((name) => view.header(name).map((line) => [name, line])),
    body: isLarge ? "" : sent.toString("base64"),
    body_sha256: isLarge ? digestOf(sent, view.header("content-type").join()) : undefined,
  };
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
