/** What `crashEverywhere` needs within an attempt. Outside of that helper, a flow has no plan. */
"use strict";

/**
 * @typedef {object} Plan
 * @property {(place: string) => unknown} reach Throws Crashed if this is the place.
 * @property {(name: string, end: import("./ends.cjs").End | undefined) => void} noteStep An effect is about to run, or has just ended.
 */

/** Stands for the death of the process. */
class Crashed extends Error {}

module.exports = { Crashed };
