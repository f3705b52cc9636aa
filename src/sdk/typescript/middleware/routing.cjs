/**
 * What a request's way through a router says about its response.
 *
 * Contract: a route that passes a request on may have had its effect, so the status of whatever answers next proves nothing.
 */
"use strict";

/**
 * `unmatched`: no route has had the request. `passed_on`: one has had it, and did not answer. `refused`: a check of the framework
 * has answered, and no code of the application has run since the claim.
 * @typedef {"unmatched" | "refused" | "passed_on" | undefined} Routing
 */

/** @param {string} path @returns {boolean} */
const isCatchAll = (path) => /\*|\.\+/.test(path);

/**
 * Routes with the same path count as one. A catch-all route before another one is middleware.
 * @param {string[]} entered The paths of the routes that ran after the claim.
 * @param {string | undefined} answering That of the route that answered, if one did.
 * @param {number} status @returns {boolean}
 */
function wasPassedOn(entered, answering, status) {
  const earlier = entered.filter((path) => path !== answering);
  const fellThrough = status === 404 && (answering === undefined || isCatchAll(answering));
  return earlier.some((path) => fellThrough || !isCatchAll(path));
}

module.exports = { isCatchAll, wasPassedOn };
