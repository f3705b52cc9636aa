/** The checkpoint of a request on a route with `only_flows`. It names the flows that any of its attempts has called. */
"use strict";
const { keyOf } = require("../calls.cjs");
const { Unavailable } = require("../errors.cjs");

const CHECKPOINT_BYTES = 4096;
const KEY_BYTES = 255;

class CalledFlows {
  #run;
  /** @type {string[]} */ #entries;
  /** @type {Promise<void>} */ #written = Promise.resolve();
  /** Whether the request's response is stored. No retry runs the handler then. @type {Promise<boolean>} */
  isStored = Promise.resolve(false);

  /** @param {import("../run.cjs").Run} run */
  constructor(run) {
    this.#run = run;
    const entries = run.lastCheckpoint?.hapax_flows;
    this.#entries = Array.isArray(entries) ? [...entries] : [];
    /** Whether an earlier attempt has called a flow. */
    this.hasEarlier = this.#entries.length > 0;
  }

  /**
   * Names the flow of a claim, which must not be sent before this has succeeded. Throws Unavailable.
   * @param {import("../calls.cjs").Answer} claim @param {string} clientTenant @returns {Promise<void>}
   */
  async add(claim, clientTenant) {
    const { tenant = clientTenant, operation } = claim;
    const key = keyOf(claim);
    const isKey = (typeof key === "string" || key instanceof Uint8Array) && Buffer.byteLength(key) <= KEY_BYTES;
    if (!isKey) return; // No node takes it.

    const write = () => this.#write(`${tenant ?? "default"} ${operation} ${Buffer.from(key).toString("hex")}`);
    return (this.#written = this.#written.then(write, write));
  }

  /** @param {string} entry @returns {Promise<void>} */
  async #write(entry) {
    if (this.#entries.includes(entry) || (await this.isStored)) return;
    const entries = [...this.#entries, entry];
    while (checkpointOf(entries).length > CHECKPOINT_BYTES) entries.shift();
    try {
      await this.#run._storeCheckpoint(checkpointOf(entries));
      this.#entries = entries;
    } catch (error) {
      if (await this.isStored) return; // The end of the claim has overtaken it.
      throw new Unavailable({ reply: "unavailable", detail: `the request's checkpoint is not confirmed: ${error}` }, undefined, error);
    }
  }
}

/** A node knows it by its first bytes. @param {string[]} entries @returns {Buffer} */
const checkpointOf = (entries) => Buffer.from(JSON.stringify({ hapax_flows: entries }));

module.exports = { CalledFlows };
