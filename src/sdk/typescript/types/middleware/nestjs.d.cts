export type Options<R = any> = import("./options.cjs").Options<R>;
/**
 * A decorator for a controller or a handler: options that replace those of `useIdempotency`, or false to exempt it.
 * @template [R=any] @param {Partial<Options<R>> | false} options @returns {ClassDecorator & MethodDecorator}
 */
export function Idempotent<R = any>(options: Partial<Options<R>> | false): ClassDecorator & MethodDecorator;
/**
 * The bytes of the body, to check a signature. Throws unless the interceptor has read them.
 * @param {object} request @returns {Buffer}
 */
export function rawBodyOf(request: object): Buffer;
import { runOf } from "./guard.cjs";
/**
 * Runs the application's handlers once per key, and gives every retry the first response. Call it before `listen` or `init`, and
 * before you add a body parser.
 * @template [R=any] The platform's request. @param {INestApplication} app @param {Options<R>} options @returns {void}
 */
export function useIdempotency<R = any>(app: INestApplication, options: Options<R>): void;
import type { INestApplication } from "@nestjs/common" with { "resolution-mode": "import" };
export { runOf };
