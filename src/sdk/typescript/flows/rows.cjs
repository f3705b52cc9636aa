/**
 * Runs a transaction once: it inserts a row under its step's key first, and stores its outcome there before it commits.
 *
 * Contract: the row is the witness (F5). Whoever finds it uses its outcome, and a refusal commits a row too (F6).
 */
"use strict";
const { setTimeout: pause } = require("../builtins.cjs").timers;
const { Mismatch } = require("../errors.cjs");
const { judge, kindOf } = require("../failures.cjs");
const { Crashed } = require("./crash-points.cjs");
const { Misuse, faultOf } = require("./databases.cjs");
const { End, endOfFailure, endWith, nothingHappened } = require("./ends.cjs");
const SQL = require("./steps.json");

/** @import { Transaction, Transactions } from "./databases.cjs" */
/** @typedef {{ name: string, key: string, work: (db: unknown) => Promise<unknown>, options: import("../options.cjs").Checked }} Work */

const TRIES_MAX = 8;
const BACKOFF_MS = 10;

/** A row was committed without an outcome, so a part of its work may have been. */
class BrokenRow extends Error {}

/** Rolls a transaction back, for an end that is no success. */
class Undo extends Error {
  /** @param {End} end */
  constructor(end) {
    super("rolled back");
    this.end = end;
  }
}

/** One attempt at a transaction. */
class Once {
  #database;
  #run;
  #step;
  #plan;
  #mayHaveCommitted = false;
  /** The error behind a refusal or a failure. @type {unknown} */ #cause;

  /**
   * @param {Transactions} database @param {import("../run.cjs").Run} run @param {Work} step
   * @param {import("./crash-points.cjs").Plan} [plan]
   */
  constructor(database, run, step, plan) {
    this.#database = database;
    this.#run = run;
    this.#step = step;
    this.#plan = plan;
  }

  /**
   * Throws the database's error if the outcome is unknown, and Mismatch or BrokenRow for a row that cannot be used.
   * @returns {Promise<{ end: End, cause: unknown }>}
   */
  async run() {
    return { end: await this.#tryUntilEnded(), cause: this.#cause };
  }

  /** @returns {Promise<End>} */
  async #tryUntilEnded() {
    let refusal;
    for (let tries = 0; tries < TRIES_MAX; tries += 1) {
      try {
        return await this.#commit(refusal);
      } catch (error) {
        if (error instanceof Crashed) throw error;
        if (error instanceof Undo && error.end.outcome) {
          refusal = error.end;
          continue;
        }
        if (!refusal && !(error instanceof Undo)) this.#cause = error;

        // A row that is there wins, however the driver has reported the duplicate.
        const fault = faultOf(error);
        const found = fault === "collision" ? undefined : await this.#find();
        if (found) return found;
        if (error instanceof Undo) return error.end;
        if (!this.#mayHaveCommitted && fault !== "collision" && fault !== "duplicate") return nothingHappened(this.#why(error));
        await pause(Math.random() * BACKOFF_MS * 2 ** tries);
      }
    }
    if (this.#mayHaveCommitted) throw this.#cause;
    return nothingHappened("the transaction met other ones too often");
  }

  /** @param {End | undefined} refusal @returns {Promise<End>} */
  async #commit(refusal) {
    let isCommitting = false;
    try {
      return await this.#database.run(async (transaction) => {
        await this.#insert(transaction, refusal);
        const end = refusal ?? (await this.#work(transaction));
        await this.#plan?.reach(`before ${this.#step.name} commits`);
        isCommitting = true;
        return end;
      });
    } catch (error) {
      const fault = faultOf(error);
      if (isCommitting && (fault === "constraint" || fault === "duplicate")) throw await this.#undo(error); // A deferred one.
      this.#mayHaveCommitted ||= isCommitting && fault !== "collision";
      throw error;
    }
  }

  /** @param {Transaction} transaction @param {End | undefined} refusal @returns {Promise<void>} */
  async #insert(transaction, refusal) {
    const { tenant, key, attempt, _claim: claim, _grant: grant } = this.#run;
    const { fingerprint, keep_rows_ms } = grant.flow;
    const { operation, revision = null } = claim;
    const flow = JSON.stringify({ tenant, operation, key: Buffer.from(key).toString("base64"), revision });
    const values = [this.#step.key, fingerprint, refusal ? inAscii(refusal.text) : null, flow, keep_rows_ms, Date.now() + keep_rows_ms];

    // A frozen holder may have the lock of this row.
    const { dialect } = this.#database;
    const limited = dialect !== "sqlite" && (attempt > 1 || this.#mayHaveCommitted) ? dialect : undefined;
    const seconds = Math.max(Math.floor(grant.lease_ms / 1000), 1);
    if (limited) await transaction.execute(SQL.limit_wait[limited].replace("{ms}", grant.lease_ms).replace("{s}", String(seconds)));
    try {
      await transaction.execute(SQL.insert, values);
    } catch (error) {
      if (limited) await transaction.execute(SQL.restore_wait[limited]).catch(() => undefined);
      throw error;
    }
    this.#mayHaveCommitted = false;
    if (limited) await transaction.execute(SQL.restore_wait[limited]);
  }

  /** @param {Transaction} transaction @returns {Promise<End>} */
  async #work(transaction) {
    const { name, key, work, options } = this.#step;
    let value;
    try {
      value = await work(transaction.handle);
    } catch (error) {
      throw faultOf(error) === "collision" ? error : await this.#undo(error);
    }

    const end = await endWith(name, "success", value, options.hooks);
    if (end.isSpent) throw new Misuse("its result is too large, or has no stored form: return an id, or give `encode`");
    const isStored = transaction.isOpen() && (await transaction.execute(SQL.store, [inAscii(end.text), key])) === 1;
    if (!isStored) throw new Misuse("the work has ended its transaction");
    this.#cause = undefined;
    return end;
  }

  /** @param {unknown} error @returns {Promise<Undo>} */
  async #undo(error) {
    const failure = await judge(error, this.#step.options);
    this.#cause = failure.error;
    const stated = await endOfFailure(this.#step.name, failure);
    return new Undo(stated ?? nothingHappened(error instanceof Misuse ? error.message : failure.reason));
  }

  /** The message of a driver's error may hold secrets. @param {unknown} error @returns {string} */
  #why(error) {
    if (faultOf(error) === "no_table") return `the table hapax_steps is missing: \`hapax sql ${this.#database.dialect}\` prints it`;
    return error instanceof Misuse ? error.message : `the database threw ${kindOf(error)}`;
  }

  /** Undefined if there is no row, or the database does not say. @returns {Promise<End | undefined>} */
  async #find() {
    const { key } = this.#step;
    const [row] = await this.#database.run((transaction) => transaction.query(SQL.read, [key])).catch(() => []);
    if (!row) return undefined;
    if (row.fingerprint !== this.#run._grant.flow.fingerprint) {
      throw new Mismatch({ reply: "mismatch", definite: true, fields: [], detail: `the row ${key} of hapax_steps is of another request` });
    }
    if (row.outcome === null) throw new BrokenRow(`the row ${key} of hapax_steps has no outcome, since its work has committed itself`);
    this.#cause = undefined;
    return new End(row.outcome);
  }
}

/** The table in MySQL holds only ASCII. @param {string} json @returns {string} */
const inAscii = (json) => json.replace(/[\x7f-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);

module.exports = { BrokenRow, Once };
