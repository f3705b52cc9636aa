/** The handlers of one request that have not finished. One may work on after its response. */
"use strict";
const { types } = require("../builtins.cjs").util;

class RunningHandlers {
  /** @type {Set<Promise<unknown>>} */ #running = new Set();

  /** @returns {boolean} */
  get isEmpty() {
    return this.#running.size === 0;
  }

  /** Calls a handler, and passes its result or error on. @param {() => unknown} handle @param {() => void} onError @returns {unknown} */
  call(handle, onError) {
    /** @param {unknown} error */
    function rethrow(error) {
      onError();
      throw error;
    }

    let result;
    try {
      result = handle();
    } catch (error) {
      rethrow(error);
    }
    if (!types.isPromise(result)) return result;

    /** @type {Promise<unknown>} */
    const settled = Promise.allSettled([result]).then(() => this.#running.delete(settled));
    this.#running.add(settled);
    return result.catch(rethrow); // A new promise, so that a rejection which the framework ignores stays unhandled.
  }

  /** Also waits for handlers that begin meanwhile. @returns {Promise<void>} */
  async finished() {
    while (!this.isEmpty) await Promise.all(this.#running);
  }
}

module.exports = { RunningHandlers };
