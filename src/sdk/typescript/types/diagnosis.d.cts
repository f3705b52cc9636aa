/** A try ran out of time, or a proxy reached no node. */
export class Silence extends Error {
}
/** @param {any} error @returns {string} */
export function describe(error: any): string;
/** Whether a node that is down or cut off explains the error. @param {any} error @returns {boolean} */
export function isSilence(error: any): boolean;
/** The error for a response without a reply. @param {number} status @returns {Error} */
export function notFromNode(status: number): Error;
