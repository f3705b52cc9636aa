/** What the routers of Express 4 and 5 show of their layers and routes. */
"use strict";
const { Operations, demandOneRoute } = require("./operations.cjs");
const { isCatchAll } = require("./routing.cjs");

/** @import { Guard } from "./guard.cjs" */

/** Holds the guard on a middleware. Instrumentation that wraps a handler copies its properties. */
const GUARD = "hapaxGuard";
/** The methods of a router's Layer in Express 5, and in Express 4. */
const METHODS = [
  ["handleRequest", "handleError"],
  ["handle_request", "handle_error"],
];

/** @param {any} layer @returns {Guard | undefined} */
const guardOf = (layer) => layer.handle[GUARD];

/** Undefined for anything but an application with routes. @param {any} app @returns {any} */
const routerOf = (app) => (typeof app?.handle !== "function" ? undefined : app.lazyrouter ? app._router : app.router);

/** The class of a router's layers, with its methods. @param {any} router @returns {{ prototype: any, names: string[] } | undefined} */
function layerKindOf(router) {
  const prototype = Object.getPrototypeOf(router?.stack?.[0] ?? {});
  const names = METHODS.find((pair) => pair.every((name) => typeof prototype[name] === "function"));
  return names && { prototype, names };
}

/** Throws unless the middleware with `recover` is on one route, with an operation of its own. @param {any} req @param {Guard} guard */
function checkRecover(req, guard) {
  const operations = new Operations();
  for (const { layer, route } of layersOf(routerOf(req.app))) {
    const other = guardOf(layer);
    if (other?.use.operation !== guard.use.operation) continue;
    demandOneRoute(typeof route?.path === "string" && !isCatchAll(route.path));
    operations.add(route, route.path, guard.use);
  }
  demandOneRoute(req.route !== undefined); // The application may have wrapped the middleware, which hides it.
}

/** @param {any} router @returns {Generator<{ layer: any, route?: any }>} */
function* layersOf(router) {
  for (const layer of router?.stack ?? []) {
    const { route } = layer;
    if (route) for (const inner of route.stack) yield { layer: inner, route };
    else if (layer.handle.stack) yield* layersOf(layer.handle);
    else yield { layer };
  }
}

module.exports = { GUARD, checkRecover, guardOf, layerKindOf, routerOf };
