/** Adds a remedy to those refusals of a node for which only this package knows one. */
"use strict";
const { TYPES_FIELD } = require("./type-names.cjs");

/** @import { Answer } from "./errors.cjs" */

/** A node of 0.3.0 refuses these. */
const NEW_MEMBERS = ["types", "queued_at_ms", "route.secret"];

/** @param {Answer} answer @returns {Answer} */
function withAdvice(answer) {
  if (answer.reply === "invalid" && NEW_MEMBERS.includes(answer.field)) {
    return { ...answer, advice: `${answer.field} needs nodes of 0.4.0: upgrade the nodes first` };
  }
  if (answer.reply === "mismatch" && answer.fields?.includes(TYPES_FIELD)) {
    return { ...answer, advice: "the first request had instances of other classes, or a class was renamed since: use another key" };
  }
  return answer;
}

module.exports = { withAdvice };
