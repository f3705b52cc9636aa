/** The options of `idempotent` and `flow` that are functions of a call's arguments. */
"use strict";
const { demand } = require("./options.cjs");
const { isBlank } = require("./requests.cjs");

/** @typedef {import("./errors.cjs").Answer} Answer */

/** Their functions may return nothing. */
const OPTIONAL = ["tenant", "value", "trace", "label", "first_sent_ms"];
const AS_RETURNED = ["revision", "first_sent", "queued_at"];
/** All options that describe one call. */
const PER_CALL = [...OPTIONAL, ...AS_RETURNED, "expect"];

/** The options of `execute` for one call. @param {Answer} options @param {unknown} self @param {unknown[]} args @returns {Answer} */
function optionsFor(options, self, args) {
  const given = { ...options };
  const lookUp = options.recover;
  if (typeof lookUp === "function") given.recover = (/** @type {unknown} */ doubt) => lookUp.call(self, doubt, ...args);
  for (const name of OPTIONAL) {
    if (typeof given[name] === "function") given[name] = given[name].apply(self, args) ?? undefined;
  }
  // A missing id must not make all owners share the client's tenant.
  demand(typeof options.tenant !== "function" || given.tenant !== undefined, "what tenant returns", "the name of a tenant");
  for (const name of AS_RETURNED) {
    if (typeof given[name] === "function") given[name] = given[name].apply(self, args);
  }
  if (typeof options.expect === "function") {
    given.expect = options.expect.apply(self, args);
    demand(given.expect !== undefined, "what expect returns", "a revision, or null for any");
  }
  return given;
}

/** The request of one call. @param {Function | undefined} request @param {unknown} self @param {unknown[]} args @returns {unknown} */
function comparedOf(request, self, args) {
  const compared = request === undefined ? requestOf(args) : request.apply(self, args);
  const isMissing = request === undefined ? compared === null : isBlank(compared, [undefined, null]);
  demand(!isMissing, "the request", "more than null: give `request` a constant if nothing is compared");
  return compared;
}

/** A lone argument is the request itself, as with `request: (order) => order`. @param {unknown[]} args @returns {unknown} */
function requestOf(args) {
  const given = givenOf(args);
  demand(given.length > 0, "request", "given if there is no argument to compare: `request: () => 1`");
  return given.length === 1 ? given[0] : given;
}

/** The arguments without the undefined ones at their end. @param {unknown[]} args @returns {unknown[]} */
const givenOf = (args) => args.slice(0, args.findLastIndex((it) => it !== undefined) + 1);

module.exports = { PER_CALL, comparedOf, givenOf, optionsFor };
