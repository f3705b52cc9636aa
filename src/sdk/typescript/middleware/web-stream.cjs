/** Passes a web stream on, and reports how it ends. */
"use strict";

/** @import { Attempt, Ending } from "./attempt.cjs" */

/**
 * The reader sees the end only after `end` has finished.
 * @param {ReadableStream} source @param {number} length The `Content-Length`, or 0. @param {Attempt} attempt
 * @param {(ending: Ending) => Promise<unknown>} end Called once. @returns {ReadableStream}
 */
function followStream(source, length, attempt, end) {
  const reader = source.getReader();
  /** @type {Promise<unknown> | undefined} */
  let ended;
  let isCancelled = false;

  /** @param {ReadableStreamDefaultController} controller */
  async function pull(controller) {
    attempt.streams();
    const { done, value } = await reader.read().catch(async (error) => {
      await (ended ??= end("broken"));
      throw error;
    });
    if (done) await (ended ??= end(length > 0 ? "broken" : "whole"));
    if (isCancelled) return;

    if (done) return controller.close();
    length -= typeof value === "string" ? Buffer.byteLength(value) : value.byteLength;
    controller.enqueue(value);
  }

  /** @param {unknown} reason */
  async function cancel(reason) {
    isCancelled = true;
    await Promise.all([(ended ??= end("cancelled")), reader.cancel(reason)]);
  }
  return new ReadableStream({ pull, cancel }, { highWaterMark: 0 });
}

module.exports = { followStream };
