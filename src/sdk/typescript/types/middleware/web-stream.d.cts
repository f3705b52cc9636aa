/** @import { Attempt, Ending } from "./attempt.cjs" */
/**
 * The reader sees the end only after `end` has finished.
 * @param {ReadableStream} source @param {number} length The `Content-Length`, or 0. @param {Attempt} attempt
 * @param {(ending: Ending) => Promise<unknown>} end Called once. @returns {ReadableStream}
 */
export function followStream(source: ReadableStream, length: number, attempt: Attempt, end: (ending: Ending) => Promise<unknown>): ReadableStream;
import type { Attempt } from "./attempt.cjs";
import type { Ending } from "./attempt.cjs";
