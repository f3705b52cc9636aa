/**
 * A Date, milliseconds since 1970, or RFC 3339.
 */
export type Time = Date | number | bigint | string;
/** A Date, milliseconds since 1970, or RFC 3339. @typedef {Date | number | bigint | string} Time */
/**
 * The member, if it is given. `first_sent: undefined` is an error: it must not turn the protection off.
 * @param {Record<string, any>} members @returns {{ first_sent?: string }}
 */
export function firstSentMembers(members: Record<string, any>): {
    first_sent?: string;
};
/** @param {unknown} given @returns {string} */
export function firstSentText(given: unknown): string;
