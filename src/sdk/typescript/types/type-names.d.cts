/** What a mismatch has in `fields` if only the classes differ. */
export const TYPES_FIELD: "hapax:types:typescript";
/** Undefined for JSON data and built-in classes: a Date equals its text. @param {any} value @returns {string | undefined} */
export function classNameOf(value: any): string | undefined;
/**
 * The member `types` of a claim, if there is an instance.
 * A node takes a null for an absent member unless the digest has it. Here `undefined` says that, so every null counts.
 * @param {string[][]} instances For each, its class and its place. @param {string[][]} nulls @returns {{ types?: string }}
 */
export function typesMembers(instances: string[][], nulls: string[][]): {
    types?: string;
};
