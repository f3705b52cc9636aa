/**
 * The claims that the calling code itself holds.
 *
 * Contract: work that calls `execute` for its own address would wait for itself. This module recognises such a call, across
 * `await`, timers and clients. Calls that merely run at the same time are not nested.
 */
"use strict";
const { AsyncLocalStorage } = require("./builtins.cjs").asyncHooks;

/** @typedef {{ address: string, isHeld: boolean }} Holding */

/** @type {AsyncLocalStorage<Holding[]>} */
const holdings = new AsyncLocalStorage();

/**
 * One text for each record, however its key is given. Its revisions share it, because they wait for each other.
 * @param {Record<string, any>} claim @param {string} clientTenant @returns {string}
 */
function addressOf({ tenant, operation, key, key_encoding }, clientTenant) {
  const bytes = key instanceof Uint8Array ? Buffer.from(key) : Buffer.from(String(key), key_encoding === "base64" ? "base64" : "utf8");
  return [tenant === undefined ? clientTenant : (tenant ?? "default"), operation, bytes.toString("hex")].join(" ");
}

/** @param {string} address @returns {boolean} */
const isHeldByCaller = (address) => (holdings.getStore() ?? []).some((held) => held.isHeld && held.address === address);

/**
 * Runs `work` as the holder of `address`. What it leaves running after its end holds nothing.
 * @template T @param {string} address @param {() => Promise<T>} work @returns {Promise<T>}
 */
async function asHolder(address, work) {
  const holding = { address, isHeld: true };
  const outer = (holdings.getStore() ?? []).filter((held) => held.isHeld);
  try {
    return await holdings.run([...outer, holding], work);
  } finally {
    holding.isHeld = false;
  }
}

module.exports = { addressOf, isHeldByCaller, asHolder };
