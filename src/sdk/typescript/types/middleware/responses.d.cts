/**
 * A response, with header names in lower case. A stream or a large response has no `body`.
 */
export type Message = {
    status: number;
    headers: [string, string][];
    body?: Buffer;
};
/** A response that is still incomplete after this time is a stream. */
export const BUFFER_TIMEOUT_MS: 54000;
/** @import { Answer, Calls } from "../calls.cjs" */
/**
 * A response, with header names in lower case. A stream or a large response has no `body`.
 * @typedef {{ status: number, headers: [string, string][], body?: Buffer }} Message
 */
export const OUTCOME_HEADER: "hapax-outcome";
/**
 * Reads a Response until it ends, is too large to store, or takes too long. `content` is all of its body in any case, to be sent
 * on. Throws if the body breaks off.
 * @param {Response} response @param {number} timeout
 * @returns {Promise<{ message: Message, content: Buffer<ArrayBuffer> | ReadableStream | null }>}
 */
export function buffer(response: Response, timeout: number): Promise<{
    message: Message;
    content: Buffer<ArrayBuffer> | ReadableStream | null;
}>;
/** Stops the source of a body that is not sent. @param {Buffer | ReadableStream | null} content @returns {void} */
export function discard(content: Buffer | ReadableStream | null): void;
/** @param {Answer} http @returns {Message} */
export function fromWire({ status, headers, body }: Answer): Message;
/** @param {Message} message @returns {boolean} */
export function hasOutcome({ headers }: Message): boolean;
/** Whether what CORS middleware set for this request comes before a stored header. @param {string} name @returns {boolean} */
export function isCorsHeader(name: string): boolean;
/** @param {unknown} contentType @returns {boolean} */
export function isEventStream(contentType: unknown): boolean;
/** @param {any} value @returns {value is Response} */
export function isResponse(value: any): value is Response;
/**
 * Stores a Response for a key in doubt, as a middleware stores that of its handler.
 * @param {Calls} calls @param {import("./route.cjs").Route} route @returns {import("../recover.cjs").Store}
 */
export function responseStore(calls: Calls, route: import("./route.cjs").Route): import("../recover.cjs").Store;
/** @param {Message} message @returns {Answer} */
export function toWire({ status, headers, body }: Message): Answer;
import type { Answer } from "../calls.cjs";
import type { Calls } from "../calls.cjs";
