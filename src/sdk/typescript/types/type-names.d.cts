/** What a mismatch has in `fields` if only the classes differ. */
export const TYPES_FIELD: "hapax:types:typescript";
/** Undefined for JSON data and built-in classes: a Date equals its text. @param {any} value @returns {string | undefined} */
export function classNameOf(value: any): string | undefined;
/**
 * The member `types` of a claim, if there is an instance.
 * @param {string[][]} instances For each, its class and its place. @returns {{ types?: string }}
 */
export function typesMembers(instances: string[][]): {
    types?: string;
};
