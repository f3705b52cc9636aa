/**
 * Under `@hono/node-server`, the server's own response shows when outer middleware has finished. Elsewhere nothing does.
 * @param {Context} c @param {import("./attempt.cjs").Attempt} attempt @returns {import("./web-exchange.cjs").Defer}
 */
export function afterOuterMiddleware(c: Context, attempt: import("./attempt.cjs").Attempt): import("./web-exchange.cjs").Defer;
/**
 * @param {Context} c After the handlers. @param {number} ownIndex The middleware's among the matched routes.
 * @param {Function} middleware @returns {import("./routing.cjs").Routing}
 */
export function routingOf({ req, res: { status } }: Context, ownIndex: number, middleware: Function): import("./routing.cjs").Routing;
import type { Context } from "hono";
