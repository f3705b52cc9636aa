/**
 * Finishes the flows that their callers have left.
 *
 * Contract: it asks the nodes for those that are due, and claims each as it has seen it, so it never starts a flow anew. No failure
 * of a flow or of a node ends it.
 */
"use strict";
const { setTimeout: pause } = require("../builtins.cjs").timers;
const { HapaxError, Rejected } = require("../errors.cjs");
const { nameOf, warn } = require("../log.cjs");
const { demand, refuseUnknown, textOf } = require("../options.cjs");
const { flowOf } = require("./flow.cjs");

/** @import { Answer } from "../errors.cjs" */
/** @import { Flow } from "./flow.cjs" */

const POLL_INTERVAL_MS = 500;

/** Runs unfinished flows in this process. Any number of workers may run beside each other. */
class Worker {
  #flows;
  #tenant;
  #concurrency;
  #stopping = new AbortController();
  /** @type {Promise<void> | undefined} */ #serving;
  /** @type {Set<Promise<unknown>>} */ #running = new Set();
  /** Why the last listing of a flow has failed. @type {Map<Flow, string>} */ #failures = new Map();

  /**
   * `tenant`: it serves this one and those below it; by default, that of each flow. `concurrency`: flows at once; 8.
   * @param {Iterable<(...args: any[]) => Promise<unknown>>} flows @param {{ tenant?: string, concurrency?: number }} [options]
   */
  constructor(flows, options = {}) {
    const { tenant, concurrency = 8, ...others } = options;
    refuseUnknown(others);
    demand(typeof flows === "object", "flows", "an array of flows");
    this.#flows = Array.from(flows, flowOf);
    const operations = new Set(this.#flows.map((it) => it.operation));
    demand(operations.size === this.#flows.length, "the operation of each flow", "its own, or a worker cannot tell their records apart");
    demand(Number.isInteger(concurrency) && concurrency >= 1, "concurrency", "a whole number from 1");
    this.#tenant = tenant;
    this.#concurrency = concurrency;
  }

  /** Returns at once. The process stays alive until `stop`. @returns {this} */
  start() {
    if (this.#serving) throw new Error("a worker starts once");
    this.#serving = this.#serve();
    return this;
  }

  /** Lets running steps end, and waits for that. Their flows are left to other workers. @returns {Promise<void>} */
  async stop() {
    this.#stopping.abort();
    await this.#serving;
  }

  /** @returns {Promise<void>} */
  [Symbol.asyncDispose]() {
    return this.stop();
  }

  async #serve() {
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      for (const flow of this.#flows) if (!signal.aborted) await this.#takeDue(flow);
      await pause(POLL_INTERVAL_MS, undefined, { signal }).catch(() => undefined);
    }
    await Promise.all(this.#running);
  }

  /** @param {Flow} flow @returns {Promise<void>} */
  async #takeDue(flow) {
    try {
      for await (const row of flow.client._rows("/v1/flows", { tenant: this.#tenant ?? flow.tenant, operation: flow.operation, due: "true" })) {
        while (this.#running.size >= this.#concurrency) await Promise.race(this.#running);
        if (this.#stopping.signal.aborted) return;
        /** @type {Promise<unknown>} */
        const attempt = this.#resume(flow, row).then(() => this.#running.delete(attempt));
        this.#running.add(attempt);
      }
      this.#failures.delete(flow);
    } catch (error) {
      if (this.#failures.get(flow) !== textOf(error)) warn(`a worker cannot list the unfinished flows of ${flow.operation}`, error);
      this.#failures.set(flow, textOf(error));
    }
  }

  /** Never rejects. @param {Flow} flow @param {Answer} row @returns {Promise<void>} */
  async #resume(flow, row) {
    try {
      await flow.resume(row, this.#stopping.signal);
    } catch (/** @type {any} */ error) {
      const wasTaken = error instanceof HapaxError && error.reply === "changed";
      if (wasTaken || error instanceof Rejected) return;
      const cause = error?.cause === undefined ? "" : `, from ${textOf(error.cause)}`;
      warn(`the flow ${nameOf(row)} has not ended`, textOf(error) + cause);
    }
  }
}

module.exports = { Worker };
