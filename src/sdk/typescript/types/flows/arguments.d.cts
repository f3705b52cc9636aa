/**
 * Stores less than the arguments: `save` makes an id of them, and `load` the array of arguments of that id.
 */
export type Resume<A extends any[]> = {
    save: (...args: A) => unknown;
    load: (saved: any) => [...A] | Promise<[...A]>;
};
/** @param {Answer | Raw} stored @param {Resume<any> | undefined} resume @returns {Promise<unknown[]>} */
export function restoreArguments(stored: Answer | Raw, resume: Resume<any> | undefined): Promise<unknown[]>;
/** @param {unknown[]} args @param {Resume<any> | undefined} resume @param {string | undefined} caller @returns {Promise<Raw>} */
export function storeArguments(args: unknown[], resume: Resume<any> | undefined, caller: string | undefined): Promise<Raw>;
import type { Answer } from "../errors.cjs";
import { Raw } from "../json.cjs";
