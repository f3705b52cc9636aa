export type Options<E extends Env = any> = import("./options.cjs").Options<Context<E>>;
/**
 * Runs the handlers after it once per key, and gives every retry the first response. Its functions are given the context.
 * @template {Env} [E=any] @param {Options<E>} options @returns {MiddlewareHandler<E>}
 */
export function idempotency<E extends Env = any>(options: Options<E>): MiddlewareHandler<E>;
import { runOf } from "./guard.cjs";
/**
 * For the callback of `stream`, `streamText` or `streamSSE`, which catch its error and end the body as if it were whole:
 * `streamSSE(c, showErrors(c, async (stream) => …))`. Without it, such a response leaves the key in doubt.
 * @template {unknown[]} A @param {Context} c @param {(...args: A) => unknown} callback @returns {(...args: A) => Promise<void>}
 */
export function showErrors<A extends unknown[]>(c: Context, callback: (...args: A) => unknown): (...args: A) => Promise<void>;
import type { Env } from "hono";
import type { Context } from "hono";
import type { MiddlewareHandler } from "hono";
export { runOf };
