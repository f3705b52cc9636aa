/**
 * Shows a middleware the errors of the handlers after it, and the routes that a request takes.
 *
 * Express passes an error forwards, so a middleware would see only the response that is made of it, and could take an HTTP
 * client's 404 for "nothing happened". Express 4 has no hook for errors. So this wraps the two methods through which a router calls
 * each handler, once for each copy of Express. For a request that is not watched, they only pass the call on.
 */
"use strict";
const { layerKindOf, routerOf } = require("./express-router.cjs");
const { isHttpError } = require("./node-exchange.cjs");
const { wasPassedOn } = require("./routing.cjs");

/** @import { NodeExchange } from "./node-exchange.cjs" */

/** The middlewares of `body-parser`, which have no effect. */
const PARSERS = ["jsonParser", "rawParser", "textParser", "urlencodedParser"];

/** @type {WeakMap<object, Watcher>} */
const watchers = new WeakMap();
/** Prototypes and `next` functions that already report. */
const reporting = new WeakSet();

/** Throws if the router is of an unknown kind. @param {any} req @param {NodeExchange} exchange @returns {void} */
function watchErrors(req, exchange) {
  const kind = layerKindOf(routerOf(req.app));
  if (!kind) throw new Error("hapax/express cannot see the errors of this router: it needs Express 4 or 5");
  if (!reporting.has(kind.prototype)) wrapLayers(kind.prototype, kind.names);
  watchers.set(req, new Watcher(exchange, req.res));
}

/** @param {any} prototype @param {string[]} names @returns {void} */
function wrapLayers(prototype, names) {
  const [handleRequest, handleError] = names.map((name) => prototype[name]);
  /** @param {any} req @param {unknown} res @param {Function} next */
  prototype[names[0]] = function (req, res, next) {
    const watcher = watchers.get(req);
    if (!watcher) return handleRequest.call(this, req, res, next);
    watcher.enterHandler("method" in this ? `${req.baseUrl}${req.route?.path}` : undefined); // Only the layers of a route have one.
    const isRouter = this.handle.stack || this.name === "mounted_app";
    if (req.baseUrl && !isRouter) watcher.hasMountedHandlerRun = true;
    if (!isRouter && !this.route) watcher.enteredNames.push(this.name);
    // Where `res.render` and `res.sendFile` pass their errors, whose status the handler has not chosen.
    if (!reporting.has(req.next)) reporting.add((req.next = watcher.reported(req.next, () => false)));
    return handleRequest.call(watcher.followed(this), req, res, watcher.reported(next, isHttpError));
  };
  /** @param {unknown} error @param {object} req @param {unknown} res @param {Function} next */
  prototype[names[1]] = function (error, req, res, next) {
    const watcher = watchers.get(req);
    watcher?.enterErrorHandler(error);
    return handleError.call(this, error, req, res, watcher?.reported(next, isHttpError) ?? next);
  };
  reporting.add(prototype);
}

/** Follows one request from handler to handler. */
class Watcher {
  #exchange;
  #res;
  /** The paths of the routes that have had the request. @type {string[]} */ #entered = [];
  /** That of the route which has it. @type {string | undefined} */ #current;
  #isBetweenHandlers = true;
  #hasFailed = false;
  #hasDismissedError = false;
  #hasLeftAnswered = false;
  /** @type {unknown} */ #ignored;
  /** What `app.use` has mounted at a path may be a handler, like a route's. */
  hasMountedHandlerRun = false;
  /** Of the functions that have had the request since the claim. @type {string[]} */
  enteredNames = [];

  /** @param {NodeExchange} exchange @param {{ headersSent: boolean }} res */
  constructor(exchange, res) {
    this.#exchange = exchange;
    this.#res = res;
    exchange.routingOf = (status) => this.#routingOf(status);
  }

  /** @param {number} status @returns {import("./routing.cjs").Routing} */
  #routingOf(status) {
    const hasOnlyParsed = this.enteredNames.length > 0 && this.enteredNames.every((name) => PARSERS.includes(name));
    if (hasOnlyParsed && [413, 415].includes(status)) return "refused";
    if (this.#hasDismissedError || wasPassedOn(this.#entered, this.#current, status)) return "passed_on";
    const isOfExpress = status === 404 && this.#isBetweenHandlers && !this.#hasFailed;
    return isOfExpress && !this.hasMountedHandlerRun ? "unmatched" : undefined;
  }

  /** @param {string | undefined} path That of its route, if it has one. @returns {void} */
  enterHandler(path) {
    this.#exchange.resumed();
    if (this.#res.headersSent) return;
    if (path !== undefined) this.#entered.push(path);
    this.#current = path;
    this.#isBetweenHandlers = false;
  }

  /** The layer, or a copy whose handler reports its end. @param {any} layer @returns {unknown} */
  followed(layer) {
    const { handle } = layer;
    if (!this.#exchange.followsHandlers || handle.length > 3) return layer;
    const value = (/** @type {unknown[]} */ ...args) => this.#exchange.follow(() => handle(...args));
    return Object.create(layer, { handle: { value } });
  }

  #leaveHandler() {
    this.#hasLeftAnswered = this.#res.headersSent;
    if (this.#hasLeftAnswered) return;
    this.#current = undefined;
    this.#isBetweenHandlers = true;
    this.#hasDismissedError = this.#hasFailed;
  }

  /** @param {unknown} error @returns {void} */
  enterErrorHandler(error) {
    if (error === this.#ignored) return;
    this.#hasFailed = true;
    this.#exchange.failed({ error, isDeliberate: isHttpError(error), isHandled: true });
  }

  /** @param {Function} next @param {(error: unknown) => boolean} isDeliberate @returns {(error: unknown) => void} */
  reported(next, isDeliberate) {
    return (error) => {
      if (!error || error === "route" || error === "router") {
        this.#leaveHandler();
        return next(error);
      }
      // A route that responds and calls `next` ends in the application's own 404, which is no failure of its work.
      const hasFallenThrough = this.#hasLeftAnswered && isHttpError(error) && /** @type {any} */ (error).status === 404;
      if (hasFallenThrough) this.#ignored = error;
      if (error !== this.#ignored) this.#exchange.failed({ error, isDeliberate: isDeliberate(error), isHandled: false });
      this.#exchange.afterSending(() => next(error)); // After a response, Express closes the connection.
    };
  }
}

module.exports = { watchErrors };
