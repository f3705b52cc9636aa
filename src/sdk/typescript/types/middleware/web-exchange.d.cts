export type Handled = {
    response: Response;
    failure?: Failure;
    routing?: import("./routing.cjs").Routing;
};
/**
 * Returns whether it will call `end` once the application has finished the request, and send what that returns.
 */
export type Defer = (end: () => Promise<Message | undefined>) => boolean;
/** @import { Attempt, Failure } from "./attempt.cjs" */
/** @import { View } from "./guard.cjs" */
/** @import { Body } from "./request-body.cjs" */
/** @import { Message } from "./responses.cjs" */
/** @typedef {{ response: Response, failure?: Failure, routing?: import("./routing.cjs").Routing }} Handled */
/**
 * Returns whether it will call `end` once the application has finished the request, and send what that returns.
 * @typedef {(end: () => Promise<Message | undefined>) => boolean} Defer
 */
/** A request whose body can be read again. */
export class WebRequest {
    /** @param {Request} original */
    constructor(original: Request);
    /** @returns {Omit<View, "request" | "parameter" | "body">} */
    head(): Omit<View, "request" | "parameter" | "body">;
    /** @param {number} limit @param {Body} [known] The body, if the framework has read and kept it. @returns {Promise<Body>} */
    read(limit: number, known?: Body): Promise<Body>;
    /** The request with an unread body. @param {Attempt} [attempt] The attempt whose handler gets it. @returns {Request} */
    unread(attempt?: Attempt): Request;
    #private;
}
/**
 * Runs a handler, and returns what to send. Its claim, if any, is ended by then, unless that waits for a stream or for `defer`.
 * @param {Attempt | undefined} attempt @param {() => Promise<Handled>} handle @param {Defer} [defer] @returns {Promise<Response>}
 */
export function runHandler(attempt: Attempt | undefined, handle: () => Promise<Handled>, defer?: Defer): Promise<Response>;
/**
 * A replay or a refusal.
 * @param {Message} message @param {Headers} [earlier] What earlier middleware has set.
 * @returns {Response}
 */
export function toResponse({ status, headers: stored, body }: Message, earlier?: Headers): Response;
import type { Failure } from "./attempt.cjs";
import type { Message } from "./responses.cjs";
import type { View } from "./guard.cjs";
import type { Body } from "./request-body.cjs";
import type { Attempt } from "./attempt.cjs";
