/**
 * A token never travels in plain text, and a plain connection stays on this machine unless it is told otherwise.
 * @param {string} node @param {string | undefined} security @param {boolean} open
 */
export function check(node: string, security: string | undefined, open: boolean): void;
/** Returns the function that sends a request. @param {string | undefined} directory */
export function sender(directory: string | undefined): (url: string, body: string | undefined, signal: AbortSignal, headers: Record<string, string>) => Promise<{
    status: number;
    text: string;
    leader?: string;
    rank?: string;
}>;
