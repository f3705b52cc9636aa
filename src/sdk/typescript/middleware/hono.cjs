/** Middleware for Hono. Unlike a wrapper around `app.fetch`, it runs after authentication and sees the handler's exceptions. */
"use strict";
const { Guard, attemptOf, runOf } = require("./guard.cjs");
const { afterOuterMiddleware, watchRouting } = require("./hono-context.cjs");
const { OrderCheck, routesOf } = require("./hono-order.cjs");
const { headOf } = require("./node-exchange.cjs");
const { Operations, demandOneRoute } = require("./operations.cjs");
const { bodyFrom } = require("./request-body.cjs");
const { isCatchAll } = require("./routing.cjs");
const { WebRequest, runHandler, toResponse } = require("./web-exchange.cjs");

/** @import { Context, Env, MiddlewareHandler } from "hono" */
/** @template {Env} [E=any] @typedef {import("./options.cjs").Options<Context<E>>} Options */

const UNSEEN_STREAM = "Hono hides whether the callback of a stream has failed: wrap it in showErrors from hapax/hono";

const order = new OrderCheck((c) => viewOf(c, new WebRequest(c.req.raw)));
/** Hono shows a route only when a request takes it. */
const operations = new Operations();
/** The contexts whose stream has `showErrors`. @type {WeakSet<Context>} */
const showing = new WeakSet();

/**
 * Runs the handlers after it once per key, and gives every retry the first response. Its functions are given the context.
 * @template {Env} [E=any] @param {Options<E>} options @returns {MiddlewareHandler<E>}
 */
function idempotency(options) {
  const guard = new Guard(options);

  /** @type {MiddlewareHandler<E>} */
  async function hapaxIdempotency(c, next) {
    order.wrap(c);
    checkRecover(c, guard);
    const source = new WebRequest(c.req.raw);
    const view = viewOf(c, source);
    if (guard.isNested(view)) return next();
    const { answer, attempt } = guard.covers(view) ? await guard.admit(view) : {};
    if (attempt && c.finalized) return attempt.release("the request was over before the handler began"); // As by a timeout.
    if (answer) {
      c.req.raw = source.unread();
      return replace(c, toResponse(answer, c.res.headers));
    }
    if (attempt) guard.attach(c, attempt);
    const encodings = c.req.header("accept-encoding");
    try {
      const run = () => handle(c, source.unread(attempt), next, attempt && hapaxIdempotency);
      replace(c, await runHandler(attempt, run, attempt && afterOuterMiddleware(c, attempt)));
    } catch (error) {
      if (c.finalized) c.res = undefined; // The error's response must not inherit the headers of one that broke off.
      throw error;
    } finally {
      if (attempt && encodings !== undefined) c.req.raw.headers.set("accept-encoding", encodings); // For `compress`.
    }
  }
  order.add(hapaxIdempotency, guard);
  return hapaxIdempotency;
}

/** @param {Context} c @param {Guard} guard @returns {void} */
function checkRecover(c, guard) {
  const { method, path } = routesOf(c)[c.req.routeIndex];
  if (guard.use.recover) demandOneRoute(!isCatchAll(path));
  if (method !== "GET") operations.add(`${method} ${path}`, `${method} ${path}`, guard.use);
}

/**
 * For the callback of `stream`, `streamText` or `streamSSE`, which catch its error and end the body as if it were whole:
 * `streamSSE(c, showErrors(c, async (stream) => …))`. Without it, such a response leaves the key in doubt.
 * @template {unknown[]} A @param {Context} c @param {(...args: A) => unknown} callback @returns {(...args: A) => Promise<void>}
 */
function showErrors(c, callback) {
  showing.add(c);
  return async (...args) => {
    const attempt = attemptOf(c);
    const run = async () => callback(...args);
    await (attempt ? attempt.follow(run, () => attempt.failedLate()) : run());
  };
}

/** Hono's helpers pass their stream, and nothing else, to `newResponse`. @param {Context} c @returns {void} */
function watchStreams(c) {
  const { newResponse } = c;
  const value = (/** @type {any[]} */ ...args) => {
    if (args.length === 1 && args[0] instanceof ReadableStream && !showing.has(c)) attemptOf(c)?.spoil(UNSEEN_STREAM);
    return Reflect.apply(newResponse, c, args);
  };
  Object.defineProperty(c, "newResponse", { value, configurable: true });
}

/** @param {Context} c @param {Request} request @param {() => Promise<void>} next @param {Function} [middleware] If it holds a claim. */
async function handle(c, request, next, middleware) {
  const routing = middleware && watchRouting(c, middleware);
  c.req.raw = request;
  if (middleware) watchStreams(c);
  await next();
  if (!c.finalized) throw new Error("the handler returned no Response"); // `c.res` would make up a 200.
  const { res: response, error } = c;
  const failure = error && { error, isDeliberate: isDeliberate(error), isHandled: true };
  return { response, failure, routing: routing?.() };
}

/**
 * Whether it is an HTTPException of the handler. One of `hono/timeout` looks the same, and replaces the handler's response.
 * @param {any} error @returns {boolean}
 */
const isDeliberate = (error) => "getResponse" in error && error.status !== 408;

/** @param {Context} c @param {Response} response @returns {void} */
function replace(c, response) {
  if (response === c.res) return;
  c.res = undefined; // Otherwise Hono copies the old headers over the new ones.
  c.res = response;
}

/** @param {Context} c @param {WebRequest} source @returns {import("./guard.cjs").View} */
function viewOf(c, source) {
  const head = source.head();
  return {
    ...head,
    ...(c.env?.incoming && asSent(c.env.incoming, head.header)),
    request() {
      c.req.raw = source.unread();
      return c;
    },
    body: async (limit) => source.read(limit, await cachedBody(c, limit)),
    parameter(name) {
      const value = c.req.param(name);
      if (value !== undefined || routesOf(c)[c.req.routeIndex].path.includes(`:${name}`)) return value;
      throw new Error(`key_from is path:${name}, so the idempotency middleware must be on a path with :${name}`);
    },
  };
}

/**
 * What `@hono/node-server` knows better than a Request, whose URL is normalized and whose header lines are joined.
 * @param {import("node:http").IncomingMessage} incoming @param {(name: string) => string[]} joined
 */
function asSent(incoming, joined) {
  const sent = headOf(incoming);
  /** @param {string} name */
  function header(name) {
    const [lines, current] = [sent.header(name), joined(name)];
    return lines.join(", ") === current[0] ? lines : current;
  }
  return { target: incoming.url, isHttp2: sent.isHttp2, header };
}

/**
 * The body that earlier middleware has read, if Hono has kept it without loss. Its other forms are made from the first one.
 * @param {Context} c @param {number} limit @returns {Promise<import("./request-body.cjs").Body | undefined>}
 */
async function cachedBody({ req }, limit) {
  const [form] = Object.keys(req.bodyCache);
  const isExact = form === "arrayBuffer" || form === "blob" || (form === "text" && !(await req.text()).includes("\ufffd"));
  return isExact ? bodyFrom(Buffer.from(await req.arrayBuffer()), limit) : undefined;
}

module.exports = { idempotency, runOf, showErrors };
