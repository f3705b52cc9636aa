/**
 * A token never travels in plain text, and a plain connection stays on this machine unless it is told otherwise.
 * @param {string} node @param {string | undefined} security @param {boolean} open
 */
export function check(node: string, security: string | undefined, open: boolean): void;
/** Returns the function that sends a request to this node. @param {string} node @param {string | undefined} directory */
export function sender(node: string, directory: string | undefined): (path: string, body: string | undefined, stop: Stop, fields: Record<string, string>) => Promise<{
    status: number;
    text: string;
    leader?: string;
    rank?: string;
}>;
import type { Stop } from "./stop.cjs";
