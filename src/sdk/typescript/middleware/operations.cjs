/**
 * Which routes use which operation.
 *
 * Contract: `recover` judges every doubt of its operation, so a lookup of charges would answer a refund with the charge. It needs
 * one route with an operation of its own.
 */
"use strict";
const { demand } = require("../options.cjs");

/** @typedef {{ operation?: string, recover?: unknown }} Use */

const NEW_KEYS = "A new operation has new keys, so change it only once the route's retries have ended and its doubts are resolved";

/** @param {boolean} isOnOneRoute @returns {void} */
const demandOneRoute = (isOnOneRoute) => demand(isOnOneRoute, "recover", `set on one route, with an operation of its own. ${NEW_KEYS}`);

class Operations {
  /** The first route of each. @type {Map<string, { route: unknown, name: string, recovers: boolean }>} */
  #firstUses = new Map();

  /** Throws if a route with `recover` shares its operation. @param {unknown} route @param {string} name @param {Use} use @returns {void} */
  add(route, name, { operation = "http", recover }) {
    const first = this.#firstUses.get(operation) ?? { route, name, recovers: Boolean(recover) };
    this.#firstUses.set(operation, first);
    if (first.route === route || !(recover || first.recovers)) return;
    throw new TypeError(`${name} and ${first.name} share the operation ${operation}: recover needs one route with an operation of its own. ${NEW_KEYS}`);
  }
}

module.exports = { Operations, demandOneRoute };
