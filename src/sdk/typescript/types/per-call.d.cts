export type Answer = import("./errors.cjs").Answer;
/** All options that describe one call. */
export const PER_CALL: string[];
/** The request of one call. @param {Function | undefined} request @param {unknown} self @param {unknown[]} args @returns {unknown} */
export function comparedOf(request: Function | undefined, self: unknown, args: unknown[]): unknown;
/** The arguments without the undefined ones at their end. @param {unknown[]} args @returns {unknown[]} */
export function givenOf(args: unknown[]): unknown[];
/** The options of `execute` for one call. @param {Answer} options @param {unknown} self @param {unknown[]} args @returns {Answer} */
export function optionsFor(options: Answer, self: unknown, args: unknown[]): Answer;
