export type Answer = import("./errors.cjs").Answer;
/** This process, as a record names it to operators. */
export const HOLDER: string;
/**
 * `hold` is how long a node may hold the call. `text` gives the body for what is left of that time.
 * @param {string} verb @param {Answer} members @returns {Promise<{ hold: number, text: (holdLeft: number) => string }>}
 */
export function bodyOf(verb: string, members: Answer): Promise<{
    hold: number;
    text: (holdLeft: number) => string;
}>;
/**
 * Cuts between characters, and replaces lone surrogates.
 * @param {unknown} text @param {number} [bytesMax] @returns {string}
 */
export function fitText(text: unknown, bytesMax?: number): string;
