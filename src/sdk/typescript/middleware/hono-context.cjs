/** What Hono shows of a request outside the middleware: the routes that it took, and what outer middleware made of its response. */
"use strict";
const { warn } = require("../log.cjs");
const { REPLACED } = require("./attempt.cjs");
const { HeldResponse } = require("./held-response.cjs");
const { isRoute, routesOf, unwrapped } = require("./hono-order.cjs");
const { isCorsHeader } = require("./responses.cjs");
const { wasPassedOn } = require("./routing.cjs");

/** @import { Context } from "hono" */

/** Hono's own checks. They have no effect, and answer with an error instead of calling the next handler. */
const CHECKS = ["basicAuth", "bearerAuth", "bodyLimit", "csrf", "jwk", "jwt"];

/**
 * Follows the request from the middleware on. Hono 5 sets the index of the route back as each handler returns.
 * @param {Context} c @param {Function} middleware @returns {() => import("./routing.cjs").Routing} For after the handlers.
 */
function watchRouting(c, middleware) {
  const ownIndex = c.req.routeIndex;
  const outer = Object.getOwnPropertyDescriptor(c.req, "routeIndex");
  let [index, lastIndex] = [ownIndex, ownIndex];
  Object.defineProperty(c.req, "routeIndex", {
    get: () => index,
    set(next) {
      index = next;
      queueMicrotask(() => (lastIndex = Math.max(lastIndex, index))); // Not at once: `every` sets a wrong one for a moment.
      outer?.set?.(next); // An outer middleware of ours watches too.
    },
  });
  return () => routingOf(c, ownIndex, lastIndex, middleware);
}

/**
 * @param {Context} c @param {number} ownIndex The middleware's among the matched routes.
 * @param {number} lastIndex That of the last one that ran. @param {Function} middleware @returns {import("./routing.cjs").Routing}
 */
function routingOf(c, ownIndex, lastIndex, middleware) {
  const [routes, { status }] = [routesOf(c), c.res];
  const last = routes[lastIndex];
  // Hono's own 404 follows a last handler that calls `next`.
  const fellThrough = status === 404 && lastIndex === routes.length - 1 && unwrapped(last.handler).length > 1;
  if (fellThrough && unwrapped(last.handler) === middleware) return "unmatched";

  const after = routes.slice(ownIndex + 1, lastIndex + 1);
  const isCheck = (/** @type {Function} */ handler) => handler.length === 2 && CHECKS.includes(handler.name);
  const hasOnlyChecked = after.length > 0 && after.every(({ handler }) => isCheck(unwrapped(handler)));
  if (hasOnlyChecked && [401, 403, 413].includes(status)) return "refused";

  const entered = after.filter(isRoute);
  return wasPassedOn(entered.map(({ path }) => path), fellThrough ? undefined : last?.path, status) ? "passed_on" : undefined;
}

/**
 * Under `@hono/node-server`, the server's own response shows when outer middleware has finished. Elsewhere nothing does.
 * @param {Context} c @param {import("./attempt.cjs").Attempt} attempt @returns {import("./web-exchange.cjs").Defer}
 */
function afterOuterMiddleware(c, attempt) {
  return (end) => {
    const outgoing = c.env?.outgoing;
    if (!outgoing || outgoing.headersSent) return false;
    const [errorBefore, own] = [c.error, c.res.status];
    const held = new HeldResponse(outgoing, () => 0);

    /** @param {import("./responses.cjs").Message | undefined} sent */
    async function finish(sent) {
      // A success counts only if the client gets it.
      const isReplaced = !sent || sent.status >= 400 || attempt.isFailure(own, sent.status) || c.error !== errorBefore;
      const replacement = await (isReplaced ? attempt.crash(REPLACED) : end());
      replacement?.headers.unshift(...(sent?.headers ?? []).filter(([name]) => isCorsHeader(name)));
      held.flush(replacement);
    }
    held.message.then(finish).catch((error) => {
      warn("a response could not be sent", error);
      outgoing.destroy();
    });
    return true;
  };
}

module.exports = { afterOuterMiddleware, watchRouting };
