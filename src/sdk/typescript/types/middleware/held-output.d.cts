/**
 * `status` is the one that the client will get, or undefined if the application destroys the response. `open` sends the bytes.
 * @param {any} res @returns {{ status: Promise<number | undefined>, open: () => void }}
 */
export function holdOutput(res: any): {
    status: Promise<number | undefined>;
    open: () => void;
};
/** @import { ServerResponse } from "node:http" */
/** Whether earlier middleware stands between this response and its socket. @param {ServerResponse} res @returns {boolean} */
export function isWrapped(res: ServerResponse): boolean;
import type { ServerResponse } from "node:http";
