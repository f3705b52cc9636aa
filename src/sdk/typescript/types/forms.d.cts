export type Form = import("./json.cjs").Form;
/** @typedef {import("./json.cjs").Form} Form */
/** The most that a node stores of a result. */
export const RESULT_BYTES: number;
/** Lists of names and values. */
export const PAIR_LISTS: Set<string>;
/**
 * The value that `JSON.stringify` would look at.
 * @param {any} value @param {string} name @returns {any}
 */
export function unwrap(value: any, name: string): any;
/** Makes the forms of one request or result. After an error it is not used again. */
export class Forms {
    /** @param {"request" | "result"} purpose */
    constructor(purpose: "request" | "result");
    /** Whether any form so far has a tag. */
    hasTags: boolean;
    /** The class and the place of each instance in a request. @type {string[][]} */
    instances: string[][];
    /** The place of each member that is null. @type {string[][]} */
    nulls: string[][];
    /** Whether a form is incomplete until `read` has run. @returns {boolean} */
    get mustRead(): boolean;
    /** Adds the content of Blobs and Responses to their forms. @returns {Promise<void>} */
    read(): Promise<void>;
    /** The text of one of these forms: tagged, if any has a tag. @param {Form} form @returns {string} */
    text(form: Form): string;
    /**
     * The form of `given`, which its parent calls `name`; undefined where JSON leaves a member out.
     * @param {any} given @param {string} name @returns {Form | undefined}
     */
    of(given: any, name: string): Form | undefined;
    /**
     * Whether the enumerable properties of `object`, which are `count`, leave out too much of it.
     * @param {any} object @param {number} count @returns {boolean}
     */
    hides(object: any, count: number): boolean;
    #private;
}
