/**
 * - `none`: the properties are all that there is.
 * - `possible`: it has getters or inherited data. They may be derived from the properties, if there are any.
 * - `certain`: it has private fields, or is a built-in with internal state.
 */
export type HiddenState = "none" | "possible" | "certain";
/**
 * Whether it is an object of no class.
 * @param {object} object @returns {boolean}
 */
export function isPlain(object: object): boolean;
/**
 * The name of a built-in or web class, such as `FormData`, also for another realm or another copy of `undici`.
 * @param {object} object @returns {string}
 */
export function brandOf(object: object): string;
/**
 * Asks before it reads: some proxies throw for a property that they lack.
 * @param {any} object @param {string} name @returns {boolean}
 */
export function hasMethod(object: any, name: string): boolean;
/**
 * Whether it is a stream of Node, or of a library that imitates those.
 * @param {any} object @returns {boolean}
 */
export function isNodeStream(object: any): boolean;
/** @param {object} object @returns {HiddenState} */
export function hiddenStateOf(object: object): HiddenState;
/**
 * Whether it has data that `Object.keys` does not list: a number or text that is not enumerable, or one that it inherits.
 * @param {any} object @param {number} listed How many it does list. @returns {boolean}
 */
export function hasUnlistedData(object: any, listed: number): boolean;
/**
 * Whether a subclass of a built-in class adds private fields.
 * @param {object} object @returns {boolean}
 */
export function addsPrivateFields(object: object): boolean;
