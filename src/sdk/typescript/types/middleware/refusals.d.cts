export function noCaller(): Message;
/** @param {string} field */
export function noKey(field: string): Message;
/** @param {string} reply */
export function notClaimed(reply: string): Message;
/** For a request whose flow has thrown this. The cause is not for clients. @param {import("../errors.cjs").Answer} answer @returns {Message} */
export function ofFlow({ reply, retry_after_ms }: import("../errors.cjs").Answer): Message;
/**
 * What the option `refusal` makes of an answer. A replay stays as it is, and so does a refusal if the function fails.
 * @param {Message} message @param {(document: any) => unknown} format @returns {Promise<Message>}
 */
export function reformat(message: Message, format: (document: any) => unknown): Promise<Message>;
/** @param {number} limit */
export function tooLarge(limit: number): Message;
export function unavailable(): Message;
export function unprotectable(): Message;
export function unreadable(): Message;
export function unstableCaller(): Message;
export function unverified(): Message;
/** In whole seconds, at least one. @param {Message} refusal @param {number} ms @returns {Message} */
export function withRetryAfter(refusal: Message, ms: number): Message;
import type { Message } from "./responses.cjs";
