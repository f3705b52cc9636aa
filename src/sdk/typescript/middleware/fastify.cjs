/**
 * A plugin for Fastify.
 *
 * It reads the body before the parser does, and claims in each route's last `preHandler`, so after all authentication. It takes the
 * response from Node's own object: that covers streams and hijacked replies, and has what the `onSend` hooks made of it.
 */
"use strict";
const { demand } = require("../options.cjs");
const { Guard, runOf } = require("./guard.cjs");
const { NodeExchange, headOf, isHttpError } = require("./node-exchange.cjs");
const { hideOutcome } = require("./node-headers.cjs");
const { Operations, demandOneRoute } = require("./operations.cjs");
const { mergeOptions } = require("./options.cjs");
const { isTaken, peek } = require("./request-body.cjs");
const { isResponse } = require("./responses.cjs");
const { isCatchAll } = require("./routing.cjs");

/** @import { FastifyInstance, FastifyReply, FastifyRequest, RouteOptions } from "fastify" */
/** @import { Body } from "./request-body.cjs" */
/** @typedef {Omit<import("./options.cjs").Options<FastifyRequest>, "exempt">} Options */
/**
 * A route's `config.idempotency`: options that replace the plugin's, or false to exempt it.
 * @typedef {Partial<Options> | false} RouteConfig
 */

/** Marks an instance that has the plugin, and holds a route's guard in its `config`. */
const GUARD = Symbol("hapax.guard");
/** Whether a route has its own error handler, in its `config`. */
const HANDLES_ERRORS = Symbol("hapax.handlesErrors");

/** @type {WeakMap<FastifyRequest, Body>} */
const bodies = new WeakMap();
/** Of the path, before a schema converts them. @type {WeakMap<FastifyRequest, Record<string, unknown>>} */
const parameters = new WeakMap();
/** @type {WeakMap<FastifyRequest, NodeExchange>} */
const exchanges = new WeakMap();
/** What the handler has given to `reply.send`. @type {WeakMap<FastifyRequest, unknown>} */
const payloads = new WeakMap();
/** @type {WeakSet<FastifyRequest>} */
const timedOut = new WeakSet();

/**
 * Runs the routes that are declared after it once per key: `await app.register(idempotency, { caller })`.
 * @param {FastifyInstance<any, any, any>} instance @param {Options} options @returns {Promise<void>}
 */
async function idempotency(instance, options) {
  const app = /** @type {FastifyInstance} */ (instance);
  if (app.hasDecorator(GUARD)) throw new Error("idempotency is already registered here: use config.idempotency on a route");
  app.decorate(GUARD, true);
  const common = guardOf(options);
  demandOneRoute(!options.recover);
  const checkOperation = operationChecker();

  app.addHook("onRoute", (route) => {
    const own = /** @type {{ idempotency?: RouteConfig } | undefined} */ (route.config)?.idempotency;
    if (own === false) return;
    demand(own === undefined || typeof own === "object", "config.idempotency", "options or false");
    const merged = mergeOptions(options, own);
    const guard = own ? guardOf(merged) : common;
    checkOperation(route, merged);
    route.config = { ...route.config, [GUARD]: guard, [HANDLES_ERRORS]: route.errorHandler !== undefined };
    route.preHandler = [route.preHandler ?? [], preHandler].flat();
    route.handler = followed(route.handler);
  });

  app.addHook("preParsing", (request, reply, payload, done) => {
    hideOutcome(reply.raw);
    const [config, view] = [configOf(request), viewOf(request)];
    if (request.is404 || config.idempotency === false) return done();
    const guard = config[GUARD];
    if (!guard && (config.idempotency || common.covers(view))) {
      return done(new Error("this route was declared before the plugin was loaded: await app.register(idempotency, …)"));
    }
    parameters.set(request, Object.assign({}, request.params));
    if (!guard?.covers(view) || !guard.needsBody(view)) return done();
    if (isTaken(payload)) return done(new Error("a hook has read the request body: register the idempotency plugin before it"));
    peek(payload, guard.requestBytes)
      .then(async (body) => {
        bodies.set(request, body);
        if ("bytes" in body) done();
        else send(reply, await guard.format(view, body.refusal));
      })
      .catch(done);
  });

  app.addHook("onError", (request, _reply, error, done) => {
    if (error?.code === "FST_ERR_HANDLER_TIMEOUT") timedOut.add(request);
    const isDeliberate = isHttpError(error) || error?.name === "FastifyError";
    const isHandled = configOf(request)[HANDLES_ERRORS] || request.server.errorHandler.name !== "defaultErrorHandler";
    if (payloads.get(request) === error) exchanges.get(request)?.retract(); // Fastify also sends what a handler throws.
    exchanges.get(request)?.failed({ error, isDeliberate, isHandled });
    done();
  });
}

// Its hooks apply to the instance that registers it, not to a scope of their own.
Object.assign(idempotency, { [Symbol.for("skip-override")]: true, [Symbol.for("fastify.display-name")]: "hapax" });

/** @param {Options} options @returns {Guard} */
function guardOf(options) {
  demand(!("exempt" in options), "exempt", "left out in Fastify: give the route config: { idempotency: false }");
  return new Guard(options);
}

/** An event that is sent to two endpoints must be handled by both. @returns {(route: RouteOptions, options: Options) => void} */
function operationChecker() {
  /** @type {Map<string, { url: string, webhook?: string }>} */
  const users = new Map();
  const operations = new Operations();
  return ({ url, method }, { operation = "http", webhook, recover }) => {
    if (method === "GET" || method === "HEAD") return;
    if (recover) demandOneRoute(!isCatchAll(url));
    const name = `${method} ${url.replace(/(.)\/$/, "$1")}`; // Below a prefix, "/" is declared with and without its slash.
    operations.add(name, name, { operation, recover });

    const other = users.get(operation);
    const isShared = other && other.url !== url && (webhook || other.webhook);
    if (isShared) throw new TypeError(`${url} and ${other.url} share the operation ${operation}: a webhook needs its own`);
    users.set(operation, { url, webhook: webhook ?? other?.webhook });
  };
}

/** @param {FastifyRequest} request @param {FastifyReply} reply @param {(error?: any) => void} done @returns {void} */
function preHandler(request, reply, done) {
  const [guard, view] = [configOf(request)[GUARD], viewOf(request)];
  if (!guard?.covers(view) || guard.isNested(view)) return done();
  /** @param {import("./claim.cjs").Admission} admission */
  const proceed = ({ answer, attempt }) => {
    if (answer) return send(reply, answer);
    if (attempt) guard.attach(request, attempt);
    const exchange = exchangeOf(reply);
    if (attempt) watchOwnStatus(reply, exchange);
    if (attempt) settleWhenHeld(reply, exchange);
    if (exchange.begin(attempt)) done();
  };
  /** Without an error, `done` would run the handler. @param {unknown} error */
  const fail = (error) => done(error || new Error("a function of the idempotency plugin threw nothing"));
  guard.admit(view).then(proceed).catch(fail);
}

/** Hooks may commit, and then fail or change the status. @param {FastifyReply} reply @param {NodeExchange} exchange @returns {void} */
function watchOwnStatus(reply, exchange) {
  const sendOn = reply.send.bind(reply);
  reply.send = (/** @type {any} */ payload) => {
    if (!payloads.has(reply.request)) {
      payloads.set(reply.request, payload);
      exchange.responded(isResponse(payload) ? payload.status : reply.statusCode);
    }
    return sendOn(payload);
  };
}

/**
 * A handler that returns or awaits `reply` waits until it is sent. That is no work, and must not keep the claim from ending first.
 * @param {FastifyReply} reply @param {NodeExchange} exchange @returns {void}
 */
function settleWhenHeld(reply, exchange) {
  const whenSent = reply.then.bind(reply);
  reply.then = (fulfilled, rejected) => {
    /** @type {Promise<void>} */
    const settled = new Promise((resolve, reject) => {
      whenSent(resolve, reject);
      exchange.whenHeld(resolve);
    });
    settled.then(fulfilled, rejected ?? ((error) => reply.log.warn(error)));
  };
}

/** Fastify only logs an error that follows the response. @param {RouteOptions["handler"]} handler @returns {RouteOptions["handler"]} */
function followed(handler) {
  return function (request, reply) {
    const handle = () => handler.call(this, request, reply);
    const exchange = exchanges.get(request);
    return exchange ? exchange.follow(handle) : handle();
  };
}

/**
 * Bypasses `onSend`, which has already shaped what is stored.
 * @param {FastifyReply} reply @param {import("./responses.cjs").Message} message @returns {void}
 */
function send(reply, message) {
  const exchange = exchangeOf(reply);
  if (exchange.isAnswered) return;
  for (const [name, value] of Object.entries(reply.getHeaders())) if (value !== undefined) reply.raw.setHeader(name, value);
  reply.hijack();
  exchange.send(message);
}

/** @param {FastifyReply} reply @returns {NodeExchange} */
function exchangeOf({ request, raw }) {
  const exchange = new NodeExchange(request.raw, raw, () => timedOut.has(request));
  exchanges.set(request, exchange);
  return exchange;
}

/** @param {FastifyRequest} request @returns {{ idempotency?: RouteConfig, [GUARD]?: Guard, [HANDLES_ERRORS]?: boolean }} */
const configOf = (request) => /** @type {object} */ (request.routeOptions.config);

/** @param {FastifyRequest} request @returns {import("./guard.cjs").View} */
function viewOf(request) {
  return {
    ...headOf(request.raw),
    request: () => request,
    method: request.method,
    target: request.originalUrl,
    parameter(name) {
      const value = parameters.get(request)?.[name];
      if (value !== undefined || request.routeOptions.url?.includes(`:${name}`)) return value;
      throw new Error(`key_from is path:${name}, but this route has no :${name}`);
    },
    async body() {
      const body = bodies.get(request);
      if (!body) throw new Error("a hook set the idempotency key after the body was parsed: use a function as key_from");
      return body;
    },
  };
}

/**
 * The bytes of the body, to check a signature. Throws unless the plugin has read them.
 * @param {FastifyRequest} request @returns {Buffer}
 */
function rawBodyOf(request) {
  const body = bodies.get(request);
  if (body && "bytes" in body) return body.bytes;
  throw new Error("the idempotency plugin has not read the body of this request");
}

module.exports = { idempotency, rawBodyOf, runOf };
