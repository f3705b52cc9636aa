export function awaitWork<T>(work: () => T | Promise<T>): Promise<T>;
export function callWork<T>(work: () => T): T;
/**
 * Whether the work has passed it on from `Promise.all`, which shows only its first error while the other steps go on. V8 lists
 * that call in the stack of an error that is made after an `await`. For any other, nothing shows it.
 * @param {any} error @returns {boolean}
 */
export function isOfOneStep(error: any): boolean;
/** Returns a test that also demands a match of every error that is joined in it. @param {ErrorTest} test @returns {ErrorTest} */
export function ofEveryStep(test: ErrorTest): ErrorTest;
import type { ErrorTest } from "./options.cjs";
