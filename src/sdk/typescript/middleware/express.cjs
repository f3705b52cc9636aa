/** Middleware for Express 4 and 5. */
"use strict";
const { watchErrors } = require("./express-errors.cjs");
const { OrderCheck } = require("./express-order.cjs");
const { GUARD, checkRecover } = require("./express-router.cjs");
const { Guard, runOf } = require("./guard.cjs");
const { NodeExchange, headOf } = require("./node-exchange.cjs");
const { hideOutcome } = require("./node-headers.cjs");
const { bodyFrom, isTaken, peek } = require("./request-body.cjs");

/** @import { IncomingMessage } from "node:http" */
/** @import { Request, RequestHandler, Response } from "express" */
/** @import { View } from "./guard.cjs" */
/** @typedef {import("./options.cjs").Options<Request>} Options */

/** @type {WeakMap<IncomingMessage, { bytes: Buffer, isDecoded?: boolean }>} */
const bodies = new WeakMap();
const order = new OrderCheck(viewOf);

/**
 * Runs the handlers after it once per key, and gives every retry the first response. Put it after authentication, and either before
 * the body parser or after one with `verify: keepRawBody`.
 * @param {Options} options @returns {RequestHandler<any, any, any, any>}
 */
function idempotency(options) {
  const guard = new Guard(options);
  let mustCheckRecover = guard.use.recover !== undefined;
  order.start();

  /** @type {RequestHandler<any, any, any, any>} */
  function hapaxIdempotency(req, res, next) {
    order.reach(req);
    if (mustCheckRecover) checkRecover(req, guard);
    mustCheckRecover = false;

    const view = viewOf(req);
    if (guard.isNested(view)) return next();
    hideOutcome(res);
    if (!guard.covers(view)) return next();
    protect(guard, view, req, res).then(
      (runs) => runs && next(),
      (error) => next(error || new Error("a function of the idempotency middleware threw nothing")), // Else the handler would run.
    );
  }
  return Object.assign(hapaxIdempotency, { [GUARD]: guard });
}

/**
 * Returns whether the handler runs.
 * @param {Guard} guard @param {View} view @param {Request & { timedout?: boolean }} req @param {Response} res
 * @returns {Promise<boolean>}
 */
async function protect(guard, view, req, res) {
  const exchange = new NodeExchange(req, res, () => req.timedout === true); // Set by `connect-timeout`.
  watchErrors(req, exchange);
  const { answer, attempt } = await guard.admit(view);
  if (answer && !exchange.isAnswered) exchange.send(answer);
  if (attempt) guard.attach(req, attempt);
  if (attempt) watchOwnStatus(res, exchange);
  return !answer && exchange.begin(attempt);
}

/** Earlier middleware that has wrapped these methods may change the handler's status. @param {any} res @param {NodeExchange} exchange */
function watchOwnStatus(res, exchange) {
  for (const name of ["json", "send"].filter((it) => Object.hasOwn(res, it))) {
    const outer = res[name].bind(res);
    res[name] = (/** @type {unknown[]} */ ...args) => {
      exchange.responded(res.statusCode);
      return outer(...args);
    };
  }
}

/** @param {Request & { originalMethod?: string }} req @returns {View} */
function viewOf(req) {
  return {
    ...headOf(req),
    request: () => req,
    strictRequest: () => strictRequest(req),
    method: req.originalMethod ?? req.method, // Set by `method-override`.
    runsAs: req.method,
    target: req.originalUrl,
    body: (limit) => readBody(req, limit),
    parameter(name) {
      if (name in req.params || String(req.route?.path).includes(`:${name}`)) return req.params[name];
      throw new Error(`key_from is path:${name}, so the idempotency middleware must be on a path with :${name}`);
    },
  };
}

/** Before a parser has run, `req.body?.order` would read as "no such order". @param {Request} req @returns {Request} */
function strictRequest(req) {
  const body = bodies.get(req);
  if (!body?.bytes.length || body.isDecoded) return req;
  function get() {
    throw new Error("req.body is not parsed yet: use the argument body, or put the parser before the idempotency middleware");
  }
  const strict = Object.create(req, { body: { get } });
  bodies.set(strict, body);
  return strict;
}

/** @param {Request & { rawBody?: unknown }} req @param {number} limit @returns {Promise<import("./request-body.cjs").Body>} */
async function readBody(req, limit) {
  let body = bodies.get(req);
  if (!body && isTaken(req)) {
    const bytes = req.readableEnded && [req.rawBody, req.body].find(Buffer.isBuffer);
    const advice = "put it before the body parser, or give the parser { verify: keepRawBody } from hapax/express";
    if (!bytes) throw new Error(`the request body was read before the idempotency middleware: ${advice}`);
    body = { bytes, isDecoded: true };
  }
  const read = body ? bodyFrom(body.bytes, limit, body.isDecoded) : await peek(req, limit);
  if ("bytes" in read) bodies.set(req, read);
  return read;
}

/**
 * For a body parser that comes before the middleware: `express.json({ verify: keepRawBody })`.
 * @param {IncomingMessage} req @param {unknown} _res @param {Buffer} bytes @returns {void}
 */
function keepRawBody(req, _res, bytes) {
  bodies.set(req, { bytes, isDecoded: true });
}

/**
 * The bytes of the body, to check a signature. Throws unless the middleware or `keepRawBody` has seen them.
 * @param {IncomingMessage} req @returns {Buffer}
 */
function rawBodyOf(req) {
  const body = bodies.get(req);
  if (!body) throw new Error("neither the idempotency middleware nor keepRawBody has read the body of this request");
  return body.bytes;
}

module.exports = { idempotency, keepRawBody, rawBodyOf, runOf };
