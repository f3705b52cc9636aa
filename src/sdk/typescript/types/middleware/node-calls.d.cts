/** @param {Calls} calls @param {"claim" | "end" | "resolve"} verb @param {Answer} members @returns {Promise<Answer>} */
export function callNode(calls: Calls, verb: "claim" | "end" | "resolve", members: Answer): Promise<Answer>;
import type { Calls } from "../calls.cjs";
import type { Answer } from "../calls.cjs";
