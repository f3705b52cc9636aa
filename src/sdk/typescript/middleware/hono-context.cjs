/** What Hono shows of a request outside the middleware: the routes that it took, and what outer middleware made of its response. */
"use strict";
const { warn } = require("../log.cjs");
const { REPLACED } = require("./attempt.cjs");
const { HeldResponse } = require("./held-response.cjs");
const { isRoute, unwrapped } = require("./hono-order.cjs");
const { isCorsHeader } = require("./responses.cjs");
const { wasPassedOn } = require("./routing.cjs");

/** @import { Context } from "hono" */

/** Hono's own checks. They have no effect, and answer with an error instead of calling the next handler. */
const CHECKS = ["basicAuth", "bearerAuth", "bodyLimit", "csrf", "jwk", "jwt"];

/**
 * @param {Context} c After the handlers. @param {number} ownIndex The middleware's among the matched routes.
 * @param {Function} middleware @returns {import("./routing.cjs").Routing}
 */
function routingOf({ req, res: { status } }, ownIndex, middleware) {
  const routes = req.matchedRoutes;
  const last = routes[req.routeIndex];
  // Hono's own 404 follows a last handler that calls `next`.
  const fellThrough = status === 404 && req.routeIndex === routes.length - 1 && unwrapped(last.handler).length > 1;
  if (fellThrough && unwrapped(last.handler) === middleware) return "unmatched";

  const after = routes.slice(ownIndex + 1, req.routeIndex + 1);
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

module.exports = { afterOuterMiddleware, routingOf };
