export type Plan = {
    /**
     * Throws Crashed if this is the place.
     */
    reach: (place: string) => unknown;
    /**
     * An effect is about to run, or has just ended.
     */
    noteStep: (name: string, end: import("./ends.cjs").End | undefined) => void;
};
/**
 * @typedef {object} Plan
 * @property {(place: string) => unknown} reach Throws Crashed if this is the place.
 * @property {(name: string, end: import("./ends.cjs").End | undefined) => void} noteStep An effect is about to run, or has just ended.
 */
/** Stands for the death of the process. */
export class Crashed extends Error {
}
