/** @param {Answer} answer @returns {Answer} */
export function withAdvice(answer: Answer): Answer;
import type { Answer } from "./errors.cjs";
