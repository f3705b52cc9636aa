/** @import { Answer } from "../errors.cjs" */
/** @import { Judged } from "../failures.cjs" */
export class End {
    /** @param {string} text */
    constructor(text: string);
    text: string;
    /** @type {"success" | "rejected" | undefined} */
    outcome: "success" | "rejected" | undefined;
    /** Why it had no effect, if it has no outcome. @type {string | undefined} */
    nothingHappened: string | undefined;
    /** Whether its result cannot be stored. */
    isSpent: boolean;
    /** A new copy. @returns {Answer} */
    get members(): Answer;
}
/** Undefined if the outcome is unknown. @param {string} name @param {Judged} failure @returns {Promise<End | undefined>} */
export function endOfFailure(name: string, { meaning, reason, refusal }: Judged): Promise<End | undefined>;
/**
 * Never throws: the effect has happened.
 * @param {string} name @param {string} outcome @param {unknown} value @param {import("../options.cjs").Hooks} [hooks]
 * @returns {Promise<End>}
 */
export function endWith(name: string, outcome: string, value: unknown, { encode }?: import("../options.cjs").Hooks): Promise<End>;
/** @param {string} why @returns {End} */
export function nothingHappened(why: string): End;
/** The result of an end or of a replay; null for a verdict without one. @param {Answer} members @returns {any} */
export function valueOf(members: Answer): any;
/** The members of a result, for a place within a body. @param {Answer} members @returns {Answer} */
export function withBase64(members: Answer): Answer;
import type { Answer } from "../errors.cjs";
import type { Judged } from "../failures.cjs";
