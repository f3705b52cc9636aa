export function noCaller(): Message;
/** @param {string} field */
export function noKey(field: string): Message;
/** @param {string} reply */
export function notClaimed(reply: string): Message;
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
import type { Message } from "./responses.cjs";
