export type Options<R extends Request = Request> = import("./options.cjs").Options<R>;
import { runOf } from "./guard.cjs";
/**
 * Runs `handler` once per key, and gives every retry the first response. `path:NAME` looks in `params` of the second argument.
 * The handler must let its exceptions through, which a whole Hono application does not: use `hapax/hono` there.
 * @template {Request} R @template {any[]} A
 * @param {Options<R>} options @param {(request: R, ...args: A) => Response | Promise<Response>} handler
 * @returns {(request: R, ...args: A) => Promise<Response>}
 */
export function withIdempotency<R extends Request, A extends any[]>(options: Options<R>, handler: (request: R, ...args: A) => Response | Promise<Response>): (request: R, ...args: A) => Promise<Response>;
export { runOf };
