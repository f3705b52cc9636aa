/**
 * From 0 to 2^63-1: a safe integer, a BigInt, or decimal digits.
 */
export type Revision = number | bigint | string;
/**
 * Those of the two that have a value. `revision: undefined` is an error: it must not turn an entity into a plain key.
 * @param {Record<string, any>} members @returns {{ revision?: string, expect?: string }}
 */
export function revisionMembers(members: Record<string, any>): {
    revision?: string;
    expect?: string;
};
/** A member of an answer or of a checked claim. @param {unknown} digits @returns {bigint | undefined} */
export function readRevision(digits: unknown): bigint | undefined;
