/** A record, as a log may name it. @param {import("./errors.cjs").Answer} address @returns {string} */
export function nameOf({ tenant, operation, key, key_encoding }: import("./errors.cjs").Answer): string;
/** @param {string} what @param {unknown} cause @returns {void} */
export function warn(what: string, cause: unknown): void;
/** Reports a text unless it is among the last thousand. @param {string} text @returns {void} */
export function warnOnce(text: string): void;
