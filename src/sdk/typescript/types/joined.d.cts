/** Returns a test that also demands a match of every error that is joined in it. @param {ErrorTest} test @returns {ErrorTest} */
export function ofEveryStep(test: ErrorTest): ErrorTest;
import type { ErrorTest } from "./options.cjs";
