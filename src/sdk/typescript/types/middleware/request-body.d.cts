/**
 * `isDecoded`: a parser has already undone the `Content-Encoding`.
 */
export type Body = {
    bytes: Buffer;
    isDecoded?: boolean;
} | {
    refusal: import("./responses.cjs").Message;
};
/** @import { Readable } from "node:stream" */
/**
 * `isDecoded`: a parser has already undone the `Content-Encoding`.
 * @typedef {{ bytes: Buffer, isDecoded?: boolean } | { refusal: import("./responses.cjs").Message }} Body
 */
/** A node gets only the digest of a larger body. */
export const NODE_BODY_BYTES_MAX: number;
/** @param {Buffer} bytes @param {number} limit @param {boolean} [isDecoded] @returns {Body} */
export function bodyFrom(bytes: Buffer, limit: number, isDecoded?: boolean): Body;
/**
 * The SHA-256 of a body in hex. The boundary of a multipart body does not count, since a retry has another.
 * @param {Buffer} bytes @param {string} contentType @returns {string}
 */
export function digestOf(bytes: Buffer, contentType: string): string;
/** Whether other code has read from it, or is reading. @param {Readable} stream @returns {boolean} */
export function isTaken(stream: Readable): boolean;
/**
 * Reads a stream that is not taken, and puts the bytes back for the next reader. That works only before `end` is emitted, so it
 * never asks for more than is there.
 * @param {Readable & { aborted?: boolean }} stream @param {number} limit @returns {Promise<Body>}
 */
export function peek(stream: Readable & {
    aborted?: boolean;
}, limit: number): Promise<Body>;
/** @param {Request} request @param {number} limit @returns {Promise<Body>} */
export function readRequest(request: Request, limit: number): Promise<Body>;
/**
 * Keeps the bytes that arrive in a stream, for whichever parser reads it. The function returns them, unless some were missed or are
 * still to come.
 * @param {any} stream @param {number} limitMax @returns {(limit: number) => Body | undefined}
 */
export function tap(stream: any, limitMax: number): (limit: number) => Body | undefined;
import type { Readable } from "node:stream";
