/**
 * Lets the steps of one attempt run one after another, and notices those that nobody awaits.
 *
 * Contract: no failure of a step goes unseen, and none ends the process as an unhandled rejection while its attempt can report it.
 */
"use strict";

/** @typedef {{ name: string, result: Watched<any>, over: Promise<unknown>, isOver: boolean, failure?: ErrorOptions }} Turn */

/** A promise that knows whether anybody waits for it. @template T @extends {Promise<T>} */
class Watched extends Promise {
  isAwaited = false;

  static get [Symbol.species]() {
    return Promise;
  }

  /** @type {Promise<T>["then"]} */
  then(onValue, onError) {
    this.isAwaited = true;
    return super.then(onValue, onError);
  }
}

class Turns {
  /** @type {Turn | undefined} */ #last;

  /** Throws if a step cannot begin now. @param {string} name @returns {void} */
  demandFree(name) {
    const last = this.#last;
    if (last && !last.isOver) {
      throw new TypeError(`the step ${name} began while ${last.name} was running: steps run one after another, so await each`);
    }
    this.#demandSeen();
  }

  /** @template T @param {string} name @param {Promise<T>} running @returns {Promise<T>} What the function gets. */
  take(name, running) {
    const over = running.catch((cause) => (turn.failure = { cause })).then(() => (turn.isOver = true));
    /** @type {Watched<T>} */
    const result = new Watched((resolve) => resolve(over.then(() => running)));
    Promise.prototype.then.call(result, undefined, () => undefined); // Handled, but not awaited.
    /** @type {Turn} */
    const turn = { name, result, over, isOver: false };
    this.#last = turn;
    return result;
  }

  /**
   * Waits for a step that is still running, and returns its name. Throws if nothing has awaited it, or a failure before.
   * @returns {Promise<string | undefined>}
   */
  async close() {
    const running = this.#last?.isOver ? undefined : this.#last;
    await running?.over;
    this.#demandSeen();
    if (running && !running.result.isAwaited) throw new TypeError(`the step ${running.name} was not awaited`);
    return running?.name;
  }

  #demandSeen() {
    const last = this.#last;
    if (last?.failure && !last.result.isAwaited) throw new TypeError(`the step ${last.name} has failed, and was not awaited`, last.failure);
  }
}

module.exports = { Turns };
