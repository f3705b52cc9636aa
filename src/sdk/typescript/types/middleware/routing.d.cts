/**
 * `unmatched`: no route has had the request. `passed_on`: one has had it, and did not answer. `refused`: a check of the framework
 * has answered, and no code of the application has run since the claim.
 */
export type Routing = "unmatched" | "refused" | "passed_on" | undefined;
/**
 * `unmatched`: no route has had the request. `passed_on`: one has had it, and did not answer. `refused`: a check of the framework
 * has answered, and no code of the application has run since the claim.
 * @typedef {"unmatched" | "refused" | "passed_on" | undefined} Routing
 */
/** @param {string} path @returns {boolean} */
export function isCatchAll(path: string): boolean;
/**
 * Routes with the same path count as one. A catch-all route before another one is middleware.
 * @param {string[]} entered The paths of the routes that ran after the claim.
 * @param {string | undefined} answering That of the route that answered, if one did.
 * @param {number} status @returns {boolean}
 */
export function wasPassedOn(entered: string[], answering: string | undefined, status: number): boolean;
