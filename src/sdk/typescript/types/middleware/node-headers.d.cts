/** @import { ServerResponse } from "node:http" */
/**
 * Sets what the arguments of `writeHead` say, without sending it.
 * @param {ServerResponse} res @param {any[]} args @returns {void}
 */
export function applyHead(res: ServerResponse, [status, reason, last]: any[]): void;
/** Keeps `Hapax-Outcome` from the client, however the handler sets it. @param {ServerResponse} res @returns {void} */
export function hideOutcome(res: ServerResponse): void;
/** For a framework that answers a request again, although it has its response. @param {any} res @returns {void} */
export function ignoreLaterResponses(res: any): void;
/** For a replay or a refusal. @param {ServerResponse} res @param {import("./responses.cjs").Message} message @returns {void} */
export function setHead(res: ServerResponse, { status, headers }: import("./responses.cjs").Message): void;
import type { ServerResponse } from "node:http";
