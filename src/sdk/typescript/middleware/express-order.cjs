/**
 * Refuses a request with a key whose route would answer before the middleware sees it.
 *
 * The middleware may never be called in such an application. So this finds Express through Node's HTTP server, and wraps the two
 * methods through which a request enters a router and a route. They only pass the call on if no middleware of ours comes later.
 */
"use strict";
const { subscribe } = require("../builtins.cjs").diagnostics;
const { guardOf, layerKindOf, routerOf } = require("./express-router.cjs");
const { isCatchAll } = require("./routing.cjs");

/** @import { Guard, View } from "./guard.cjs" */

/** The middlewares that lie ahead of a request. @type {WeakMap<object, Guard[]>} */
const ahead = new WeakMap();
/** Requests that have reached one. @type {WeakSet<object>} */
const reached = new WeakSet();
/** Prototypes that are wrapped. @type {WeakSet<object>} */
const wrapped = new WeakSet();

class OrderCheck {
  #viewOf;
  #isStarted = false;

  /** @param {(req: any) => View} viewOf */
  constructor(viewOf) {
    this.#viewOf = viewOf;
  }

  /** @returns {void} */
  start() {
    if (this.#isStarted) return;
    this.#isStarted = true;
    subscribe("http.server.request.start", (/** @type {any} */ { server, request }) => {
      for (const listener of server.listeners("request")) this.#wrap(listener);
      process.nextTick(() => this.#wrap(request.app)); // For an application that another listener calls.
    });
  }

  /** Notes that a middleware of ours has the request. @param {any} req @returns {void} */
  reach(req) {
    reached.add(req);
    this.#wrap(req.app);
  }

  /** @param {any} app @returns {void} */
  #wrap(app) {
    const router = routerOf(app);
    const kind = layerKindOf(router);
    if (!kind) return;
    let prototype = router;
    while (!Object.hasOwn(prototype, "handle")) prototype = Object.getPrototypeOf(prototype);
    if (wrapped.has(prototype)) return;
    wrapped.add(prototype);

    const { handle } = prototype;
    /** @param {any} req @param {unknown[]} rest */
    prototype.handle = function (req, ...rest) {
      noteGuards(this, req);
      return handle.call(this, req, ...rest);
    };

    const [handleRequest, viewOf] = [kind.prototype[kind.names[0]], this.#viewOf];
    /** @param {any} req @param {unknown} res @param {Function} next */
    kind.prototype[kind.names[0]] = function (req, res, next) {
      try {
        if (!("method" in this) && !reached.has(req)) checkLayer(this, req, viewOf);
      } catch (error) {
        return next(error || new Error("exempt threw nothing"));
      }
      return handleRequest.call(this, req, res, next);
    };
  }
}

/** @param {any} router @param {any} req @returns {void} */
function noteGuards(router, req) {
  for (const layer of router.stack) {
    const guard = guardOf(layer);
    if (guard && matches(layer, req)) ahead.set(req, [...(ahead.get(req) ?? []), guard]);
  }
}

/** @param {any} layer @param {any} req @returns {boolean} */
function matches(layer, req) {
  try {
    const path = req.url.replace(/^https?:\/\/[^/?]*|[?#].*/gi, ""); // Express 4 adds `req.path` only later.
    return Boolean(Object.create(layer).match(path)); // A copy, since a layer keeps its last match.
  } catch {
    return false; // The router refuses this path itself.
  }
}

/** @param {any} layer Of a router. @param {any} req @param {(req: any) => View} viewOf @returns {void} */
function checkLayer({ route, handle }, req, viewOf) {
  const later = ahead.get(req) ?? [];
  // What `use` has mounted is a handler if it cannot call `next`.
  const skipped = route ? skippedGuards(route, req.method, later) : handle.length === 2 ? later : [];
  if (!skipped.some((guard) => guard.wouldClaim(viewOf(req)))) return;
  const path = `${req.baseUrl}${route?.path ?? ""}`;
  throw new Error(`${req.method} ${path} comes before the idempotency middleware: move the route after it, or exempt it`);
}

/** @param {any} route @param {string} requested The method. @param {Guard[]} later @returns {Guard[]} */
function skippedGuards(route, requested, later) {
  /** @type {any[]} */
  const layers = route.stack.filter((/** @type {any} */ { method }) => !method || method === requested.toLowerCase());
  const last = layers.at(-1);
  const own = layers.find(guardOf);
  if (own) return own === last && layers.at(-2)?.handle.length < 3 ? [/** @type {Guard} */ (guardOf(own))] : [];

  // `app.all("/api/*", authenticate)` is middleware, and passes the request on.
  const isForAll = isCatchAll(String(route.path)) || route.methods._all || route.methods.trace;
  return isForAll && last?.handle.length >= 3 ? [] : later;
}

module.exports = { OrderCheck };
