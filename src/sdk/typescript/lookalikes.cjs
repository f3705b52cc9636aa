/**
 * Reports classes that a fingerprint cannot tell apart.
 *
 * An instance counts as its JSON, on which stored records depend. So a `Credit` and a `Debit` with the same members are one request.
 */
"use strict";
const { warnOnce } = require("./log.cjs");

/** An instance of a class in a request. @typedef {{ path: string, className: string, members: string[] }} Instance */

const SHAPES_MAX = 1000;
/** The first class that had these members at this place. @type {Map<string, string>} */
const firstClasses = new Map();

/** @param {string} operation @param {Instance[]} instances @returns {void} */
function reportLookalikes(operation, instances) {
  for (const { path, className, members } of instances) {
    const place = path.replace(/\.\d+(?=\.|$)/g, "[]");
    const shape = [operation, place, ...members.sort()].join(" ");
    const first = firstClasses.get(shape);
    if (first === undefined && firstClasses.size < SHAPES_MAX) firstClasses.set(shape, className);
    if (first === undefined || first === className) continue;
    warnOnce(`${operation} takes a ${first} and a ${className} in ${place} for the same: add a member that names the kind`);
  }
}

module.exports = { reportLookalikes };
