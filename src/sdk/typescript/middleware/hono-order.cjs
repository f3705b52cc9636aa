/**
 * Refuses a request with a key whose route would answer before the middleware sees it.
 *
 * The middleware may never be called in such an application, and Hono has no hook. But it reads `req` of a context before it calls
 * the first handler. So this wraps that getter, in each copy of Hono that the application may have loaded.
 */
"use strict";
const { createRequire } = require("../builtins.cjs").modules;
const { resolve } = require("../builtins.cjs").path;
const { pathToFileURL } = require("../builtins.cjs").url;
const { isCatchAll } = require("./routing.cjs");

/** @import { Context } from "hono" */
/** @import { Guard, View } from "./guard.cjs" */
/** @typedef {{ method: string, path: string, handler: Function }} Route */

/** `app.route` wraps the handlers of an application with its own `onError`. @param {any} handler @returns {Function} */
const unwrapped = (handler) => (handler.__COMPOSED_HANDLER ? unwrapped(handler.__COMPOSED_HANDLER) : handler);

/** Whether it is a route, and not middleware for many. @param {Route} route @returns {boolean} */
const isRoute = ({ method, path }) => method !== "ALL" || !isCatchAll(path);

/**
 * The routes that match the request. `hono/route` would know only the requests of its own copy of Hono, by a symbol.
 * @param {{ req: any }} c @returns {Route[]}
 */
function routesOf({ req }) {
  const [matches] = Object.getOwnPropertySymbols(Object.getPrototypeOf(req));
  return req.matchedRoutes ?? req[matches][0].map((/** @type {[[Function, Route]]} */ [[, route]]) => route);
}

class OrderCheck {
  #viewOf;
  /** @type {WeakMap<Function, Guard>} */ #guards = new WeakMap();
  /** Prototypes that are wrapped, and contexts that are checked. @type {WeakSet<object>} */ #seen = new WeakSet();
  #isStarted = false;

  /** @param {(c: Context) => View} viewOf */
  constructor(viewOf) {
    this.#viewOf = viewOf;
  }

  /** @param {Function} middleware @param {Guard} guard @returns {void} */
  add(middleware, guard) {
    this.#guards.set(middleware, guard);
    if (this.#isStarted) return;
    this.#isStarted = true;

    // A copy that cannot be found here is wrapped when a request first reaches the middleware.
    const requireAsProgram = createRequire(resolve(process.argv[1] ?? "program"));
    const cjsPath = () => requireAsProgram.resolve("hono");
    const loaders = [
      () => import("hono").catch(() => undefined), // With `catch`, a bundler takes it as optional.
      () => import(/* webpackIgnore: true */ /* @vite-ignore */ pathToFileURL(cjsPath()).href.replace("/dist/cjs/", "/dist/")),
      () => requireAsProgram.cache[cjsPath()]?.exports,
    ];
    for (const load of loaders) this.#wrapCopy(load).catch(() => undefined);
  }

  /** Not every version exports the class of a context. @param {() => any} load @returns {Promise<void>} */
  async #wrapCopy(load) {
    const { Hono } = await load();
    await new Hono().get("/", (/** @type {Context} */ c) => this.wrap(c) ?? c.body(null)).request("/");
  }

  /** Wraps the class of this context. @param {Context} context @returns {undefined} */
  wrap(context) {
    this.#seen.add(context);
    const prototype = Object.getPrototypeOf(context);
    if (this.#seen.has(prototype)) return;
    this.#seen.add(prototype);

    const getRequest = Object.getOwnPropertyDescriptor(prototype, "req")?.get;
    if (!getRequest) return;
    const check = (/** @type {Context} */ c) => this.#check(c);
    Object.defineProperty(prototype, "req", {
      get() {
        check(this);
        return getRequest.call(this);
      },
    });
  }

  /** @param {Context} c @returns {void} */
  #check(c) {
    if (this.#seen.has(c)) return;
    this.#seen.add(c);

    const routes = matchedRoutesOf(c);
    const index = routes.findIndex(({ handler }) => this.#guards.has(unwrapped(handler)));
    if (index < 0) return;
    const own = routes[index];
    const isLastOfRoute = !routes.slice(index + 1).some(({ path }) => path === own.path);
    /** As in Hono, a function without the parameter `next` is a handler. @param {Route} route */
    const answers = (route) => isRoute(route) && unwrapped(route.handler).length < 2;
    const early = routes.slice(0, index).find((it) => answers(it) && (!isRoute(own) || (it.path === own.path && isLastOfRoute)));

    if (!early || !this.#guards.get(unwrapped(own.handler))?.wouldClaim(this.#viewOf(c))) return;
    throw new Error(`${c.req.method} ${early.path} comes before the idempotency middleware: move the route after it, or exempt it`);
  }
}

/** @param {Context} c @returns {Route[]} */
function matchedRoutesOf(c) {
  try {
    return routesOf(c);
  } catch {
    return []; // No router has made this context, as in a test.
  }
}

module.exports = { OrderCheck, isRoute, routesOf, unwrapped };
