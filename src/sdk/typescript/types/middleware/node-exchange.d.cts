export class NodeExchange {
    /** @param {IncomingMessage & { clearTimeout?: () => void }} req @param {ServerResponse} res @param {() => boolean} hasTimedOut */
    constructor(req: IncomingMessage & {
        clearTimeout?: () => void;
    }, res: ServerResponse, hasTimedOut: () => boolean);
    /** Set by a framework that shows the routes which a request takes. @type {(status: number) => Routing} */
    routingOf: (status: number) => Routing;
    /** Whether other code has responded, or is about to. @returns {boolean} */
    get isAnswered(): boolean;
    /** Sends a replay or a refusal. @param {Message} message @returns {void} */
    send(message: Message): void;
    /**
     * Prepares the response for the handler. Returns whether that may run.
     * @param {Attempt | undefined} attempt @returns {boolean}
     */
    begin(attempt: Attempt | undefined): boolean;
    /** Notes an error on its way through the error handlers. The first one counts. @param {Failure} failure @returns {void} */
    failed(failure: Failure): void;
    /** Notes that an error handler has dismissed the error, and the request goes on. @returns {void} */
    resumed(): void;
    /** Notes the status of the handler's own response. Any later error is a crash. @param {number} status @returns {void} */
    responded(status: number): void;
    /** Notes that what `responded` reported was an error. @returns {void} */
    retract(): void;
    /** Notes that the framework has dropped the response after a hang-up. @returns {void} */
    cancel(): void;
    /** For a response that the framework drops after a hang-up. @returns {void} */
    cancelOnHangUp(): void;
    /** Whether `follow` does more than call. @returns {boolean} */
    get followsHandlers(): boolean;
    /** Calls a handler. It may work on after its response, so the claim waits. @param {() => unknown} handle @returns {unknown} */
    follow(handle: () => unknown): unknown;
    /** Acts once the handler has given a whole response that is still held. @param {() => void} act @returns {void} */
    whenHeld(act: () => void): void;
    /** Acts at once, unless a complete response is still held. @param {() => void} act @returns {void} */
    afterSending(act: () => void): void;
    #private;
}
/** @import { IncomingMessage, ServerResponse } from "node:http" */
/** @import { Attempt, Failure } from "./attempt.cjs" */
/** @import { Message } from "./responses.cjs" */
/** @import { Routing } from "./routing.cjs" */
/** @param {IncomingMessage} req @returns {Pick<import("./guard.cjs").View, "host" | "isHttp2" | "header">} */
export function headOf(req: IncomingMessage): Pick<import("./guard.cjs").View, "host" | "isHttp2" | "header">;
/**
 * Whether the package `http-errors` made it, as for Express and `@fastify/sensible`, and not out of a failed system call.
 * @param {any} error @returns {boolean}
 */
export function isHttpError(error: any): boolean;
import type { Routing } from "./routing.cjs";
import type { Message } from "./responses.cjs";
import type { Attempt } from "./attempt.cjs";
import type { Failure } from "./attempt.cjs";
import type { IncomingMessage } from "node:http";
import type { ServerResponse } from "node:http";
