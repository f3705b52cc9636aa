/**
 * Under `@hono/node-server`, the server's own response shows when outer middleware has finished. Elsewhere nothing does.
 * @param {Context} c @param {import("./attempt.cjs").Attempt} attempt @returns {import("./web-exchange.cjs").Defer}
 */
export function afterOuterMiddleware(c: Context, attempt: import("./attempt.cjs").Attempt): import("./web-exchange.cjs").Defer;
/**
 * Follows the request from the middleware on. Hono 5 sets the index of the route back as each handler returns.
 * @param {Context} c @param {Function} middleware @returns {() => import("./routing.cjs").Routing} For after the handlers.
 */
export function watchRouting(c: Context, middleware: Function): () => import("./routing.cjs").Routing;
import type { Context } from "hono";
