/**
 * An exception of which the framework makes a response.
 */
export type Failure = {
    error: any;
    /**
     * It is the framework's own way to choose a status.
     */
    isDeliberate: boolean;
    /**
     * The application's error handler responds, not the framework's.
     */
    isHandled: boolean;
    /**
     * It is the framework's own refusal of too many requests.
     */
    isThrottled?: boolean | undefined;
};
/**
 * How a response ended: `cancelled` is by a hang-up.
 */
export type Ending = "whole" | "broken" | "cancelled";
export class Attempt {
    /**
     * @param {Calls} calls @param {import("./options.cjs").Settings} settings @param {Answer} claim @param {Answer} grant
     * @param {import("../run.cjs").Run} run
     */
    constructor(calls: Calls, settings: import("./options.cjs").Settings, { tenant, operation, key, key_encoding, route, traceparent }: Answer, grant: Answer, run: import("../run.cjs").Run);
    /** Resolves when the claim has ended, or is left to lapse. @type {Promise<void>} */
    over: Promise<void>;
    /** Gives a refusal the application's format. @type {(message: Message) => Promise<Message>} */
    format: (message: Message) => Promise<Message>;
    run: import("../run.cjs").Run;
    /** With `only_flows`: what the flows of the handler know of its request. */
    scope: RequestScope | undefined;
    /** A shadow holds no claim: its handler runs as if unprotected, and nothing is ended. */
    isShadow: boolean;
    /** The value of `Hapax-Would`. @type {string | undefined} */
    would: string | undefined;
    /** Notes that the status is known. Returns for how many more milliseconds the body may be buffered. @returns {number} */
    gotStatus(): number;
    /** Calls a handler, and notes the claims that it makes. @template T @param {() => T} handle @returns {T} */
    call<T>(handle: () => T): T;
    /** Lets the flows of a handler find its request, also that of a shadow. @template T @param {() => T} handle @returns {T} */
    inScope<T>(handle: () => T): T;
    /** False if `refuseForFlow` is sure to return nothing. @returns {boolean} */
    get mayRefuseForFlow(): boolean;
    /**
     * If a flow of the request does not let a response stand, frees the key for a retry, and returns what to send.
     * @param {Message} [head] Without it, only the flows of this attempt count. @returns {Promise<Message | undefined>}
     */
    refuseForFlow(head?: Message): Promise<Message | undefined>;
    /** As `call`, for a handler that returns its response. @template T @param {() => Promise<T>} handle @returns {Promise<T>} */
    callAndWait<T>(handle: () => Promise<T>): Promise<T>;
    /**
     * As `call`, for a handler that may work on after its response. The claim ends only after its promise.
     * @param {() => unknown} handle @param {() => void} onError @returns {unknown}
     */
    follow(handle: () => unknown, onError: () => void): unknown;
    /** Whether the end of the claim waits for a handler. @param {number} status @returns {boolean} */
    waitsAfter(status: number): boolean;
    /**
     * Prepares for a response that is sent before the work is over. If the process then dies, a webhook's sender does not know.
     * So even with `retry` the key gets the mark, and lapses into doubt.
     * @param {number} status @returns {Promise<void>}
     */
    answersEarly(status: number): Promise<void>;
    /** Notes an error that follows the response. @returns {void} */
    failedLate(): void;
    /** Makes this attempt a crash, whatever the handler responds or throws. @param {string} reason @returns {void} */
    spoil(reason: string): void;
    /** Notes that the response is on its way, which may take any time. @returns {void} */
    streams(): void;
    /** Whether code outside the handler reports a failure by this status. @param {number} own @param {number} sent @returns {boolean} */
    isFailure(own: number, sent: number): boolean;
    /** Notes that code outside the handler has changed its status to an error. @param {number} own @returns {void} */
    replaced(own: number): void;
    /** Notes how the response has ended, before `respond`. @param {Ending} ending @returns {void} */
    ended(ending: Ending): void;
    /**
     * Ends the claim with a response, which the framework may have made of a failure. Returns what to send instead, if anything.
     * @param {Message} message @param {Failure} [failure] @param {import("./routing.cjs").Routing} [routing]
     * @returns {Promise<Message | undefined>}
     */
    respond(message: Message, failure?: Failure, routing?: import("./routing.cjs").Routing): Promise<Message | undefined>;
    /** Ends the claim of a handler that threw. @param {any} error @returns {Promise<undefined>} */
    fail(error: any): Promise<undefined>;
    /** The effect may have happened. @param {string} reason @returns {Promise<undefined>} */
    crash(reason: string): Promise<undefined>;
    /** Certainly nothing happened. @param {string} reason @returns {Promise<undefined>} */
    release(reason: string): Promise<undefined>;
    #private;
}
/** @import { Answer, Calls } from "../calls.cjs" */
/** @import { Message } from "./responses.cjs" */
/**
 * An exception of which the framework makes a response.
 * @typedef {object} Failure
 * @property {any} error
 * @property {boolean} isDeliberate It is the framework's own way to choose a status.
 * @property {boolean} isHandled The application's error handler responds, not the framework's.
 * @property {boolean} [isThrottled] It is the framework's own refusal of too many requests.
 */
/** How a response ended: `cancelled` is by a hang-up. @typedef {"whole" | "broken" | "cancelled"} Ending */
export const CALL_TIMEOUT_MS: 2000;
export const REPLACED: "the application replaced the response of the handler with an error";
import type { Message } from "./responses.cjs";
import { RequestScope } from "../flows/request-scope.cjs";
import type { Calls } from "../calls.cjs";
import type { Answer } from "../calls.cjs";
