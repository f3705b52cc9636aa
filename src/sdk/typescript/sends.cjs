/**
 * Whether a call may have had an effect.
 *
 * Contract: a send counts from its start. It is discounted only by a definite answer, or because no connection was made.
 */
"use strict";

/** @import { Reply } from "./failover.cjs" */

/** The sends of one call. */
class Sends {
  #unrefuted = 0;

  get mayHaveEffect() {
    return this.#unrefuted > 0;
  }

  /** `send` gives undefined if it sent nothing. @template {Reply | undefined} T @param {() => Promise<T>} send @returns {Promise<T>} */
  async count(send) {
    this.#unrefuted += 1;
    try {
      const reply = await send();
      if (!reply || reply.answer.definite === true || ["replayed", "without_key"].includes(reply.answer.reply)) this.#unrefuted -= 1;
      return reply;
    } catch (/** @type {any} */ error) {
      if (isNotConnected(error)) this.#unrefuted -= 1;
      throw error;
    }
  }
}

/** @param {any} error @returns {boolean} */
function isNotConnected(error) {
  if (Array.isArray(error?.errors)) return error.errors.every(isNotConnected); // One for each address of the host.
  return ["connect", "getaddrinfo"].includes(error?.syscall);
}

module.exports = { Sends };
