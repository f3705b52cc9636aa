/**
 * The transactions of node-postgres and of any other driver, behind one interface. No driver is loaded.
 *
 * Contract: transactions on one connection run one after another, and none begins within another.
 */
"use strict";
const { AsyncLocalStorage } = require("../builtins.cjs").asyncHooks;
const { demand } = require("../options.cjs");

/**
 * Any driver, by the few things that Hapax needs of it. Statements have the placeholders of their dialect: `$1` or `?`.
 * @template T The open transaction, which the work gets.
 * @typedef {object} Database
 * @property {"postgres" | "mysql" | "sqlite"} dialect
 * @property {(work: (db: T) => Promise<void>) => PromiseLike<unknown>} transaction Commits when `work` has ended; rolls back and
 *   rethrows if it throws.
 * @property {(db: T, statement: string, values: unknown[]) => any[] | PromiseLike<any[]>} query Returns the rows, as objects.
 * @property {(db: T, statement: string, values: unknown[]) => number | bigint | PromiseLike<number | bigint>} execute Returns how
 *   many rows have changed.
 * @property {(db: T) => boolean} [isOpen] False once a statement of the work has ended the transaction.
 */
/** @typedef {{ query: Function, connect: Function, totalCount: number }} PgPool */
/** @typedef {{ query: Function, escapeIdentifier: Function }} PgClient */
/** @typedef {Database<any> | PgPool | PgClient} AnyDatabase */
/**
 * What the work gets.
 * @template D
 * @typedef {D extends Database<infer T> ? T
 *   : D extends { totalCount: number, connect(callback: (error: any, client: infer C, done: any) => void): void } ? NonNullable<C>
 *   : D} TransactionOf
 */
/**
 * An open transaction. Each `?` in a statement stands for a value.
 * @typedef {object} Transaction
 * @property {unknown} handle
 * @property {(statement: string, values?: unknown[]) => Promise<any[]>} query
 * @property {(statement: string, values?: unknown[]) => Promise<number>} execute
 * @property {() => boolean} isOpen
 */

const OPEN = "a transaction is open, and its rollback would undo what the flow has recorded";
const ENDS_TRANSACTION = /^\s*(begin|start\s+transaction|commit|end|abort|rollback(?!\s+((work|transaction)\s+)?to\b))\b/i;

/** A mistake in the use of a transaction. Its message holds no secret. */
class Misuse extends Error {}

/** @type {AsyncLocalStorage<{ isOpen: boolean }>} */
const enclosing = new AsyncLocalStorage();
/** The last transaction that waits for each single connection. @type {WeakMap<object, Promise<unknown>>} */
const queues = new WeakMap();

/** Where transactions come from. */
class Transactions {
  #database;
  #connection;

  /** @param {Database<any>} database @param {object} [connection] Given if it takes one transaction at a time. */
  constructor(database, connection) {
    this.#database = database;
    this.#connection = connection;
    this.dialect = database.dialect;
  }

  /** Commits after `work`, or rolls back. @template R @param {(transaction: Transaction) => Promise<R>} work @returns {Promise<R>} */
  run(work) {
    if (!this.#connection) return this.#run(work);
    const running = Promise.resolve(queues.get(this.#connection)).then(() => this.#run(work));
    queues.set(this.#connection, Promise.allSettled([running]));
    return running;
  }

  /** @template R @param {(transaction: Transaction) => Promise<R>} work @returns {Promise<R>} */
  async #run(work) {
    const database = this.#database;
    /** @param {string} statement */
    const native = (statement, count = 0) => (this.dialect === "postgres" ? statement.replaceAll("?", () => `$${++count}`) : statement);
    /** @type {{ value: R } | { error: unknown } | undefined} */
    let ended;

    /** @param {unknown} handle */
    async function within(handle) {
      const scope = { isOpen: true };
      /** @type {Transaction} */
      const transaction = {
        handle,
        query: async (statement, values = []) => database.query(handle, native(statement), values),
        execute: async (statement, values = []) => Number(await database.execute(handle, native(statement), values)),
        isOpen: () => database.isOpen?.(handle) ?? true,
      };
      try {
        ended = { value: await enclosing.run(scope, () => work(transaction)) };
      } catch (error) {
        ended = { error };
        throw error;
      } finally {
        scope.isOpen = false;
      }
    }

    // The error of the work counts, also if the driver wraps it or its rollback fails.
    try {
      await database.transaction(within);
    } catch (error) {
      if (!ended || "value" in ended) throw error;
    }
    if (!ended) throw new Misuse("`transaction` of the database has returned before its work: await that");
    if ("error" in ended) throw ended.error;
    return ended.value;
  }
}

/** Throws a TypeError for what is none. @param {any} given @returns {Transactions} */
function databaseOf(given) {
  if (typeof given?.query === "function" && typeof given.totalCount === "number") return new Transactions(ofPostgres(given, true));
  if (typeof given?.query === "function" && given.escapeIdentifier) return new Transactions(ofPostgres(given, false), given);

  const hasMethods = ["transaction", "query", "execute"].every((name) => typeof given?.[name] === "function");
  const kinds = "a Pool or a Client of node-postgres, or { dialect, transaction, query, execute }";
  demand(hasMethods && ["postgres", "mysql", "sqlite"].includes(given.dialect), "the database of a transaction", kinds);
  return new Transactions(given, given.dialect === "sqlite" ? given : undefined); // SQLite has one writer.
}

/** @param {any} source @param {boolean} isPool @returns {Database<any>} */
function ofPostgres(source, isPool) {
  return {
    dialect: "postgres",
    query: async (db, statement, values) => (await db.query(statement, values)).rows,
    execute: async (db, statement, values) => (await db.query(statement, values)).rowCount,
    isOpen: (db) => db.getTransactionStatus?.() !== "I",
    async transaction(work) {
      const client = isPool ? await source.connect() : source;
      const [scope, ignore] = [{ isOpen: true }, () => undefined];
      let isClean = false;
      client.on("error", ignore); // The next statement reports a broken connection. Without a listener, it ends the process.
      try {
        if (["T", "E"].includes(client.getTransactionStatus?.())) throw new Misuse(`${OPEN}: commit it first, or give a pool`);
        try {
          await client.query("BEGIN");
          await work(guarded(client, scope)).finally(() => (scope.isOpen = false));
          await client.query("COMMIT");
          isClean = true;
        } catch (error) {
          await client.query("ROLLBACK").then(() => (isClean = true), ignore);
          throw error;
        }
      } finally {
        if (isPool) client.release(!isClean);
        if (isClean || !isPool) client.off("error", ignore);
      }
    },
  };
}

/**
 * The client as the work gets it. A statement that comes late would run outside the transaction, or in that of another flow.
 * @param {any} client @param {{ isOpen: boolean }} scope @returns {unknown}
 */
function guarded(client, scope) {
  /** @type {Record<string | symbol, Function>} */
  const own = {
    __proto__: /** @type {any} */ (null),
    query(/** @type {any} */ statement, /** @type {unknown[]} */ ...rest) {
      if (!scope.isOpen) throw new Misuse("the transaction is over: await each statement in its work");
      if (ENDS_TRANSACTION.test(statement?.text ?? statement)) throw new Misuse("the work must not begin, commit or roll back a transaction");
      const running = client.query(statement, ...rest);
      return typeof running?.then === "function" && !statement.submit ? running.then(asData) : running;
    },
    release() {
      throw new Misuse("the work must not release its connection");
    },
  };
  return new Proxy(client, { get: (target, name) => own[name] ?? target[name] });
}

/** A result without its parsers has a stored form, so the work may return it. @param {any} result @returns {unknown} */
function asData(result) {
  if (Array.isArray(result)) return result.map(asData);
  const { command, rowCount, oid, rows, fields } = result;
  return { command, rowCount, oid, rows, fields };
}

/** Throws within the work of a transaction. @returns {void} */
function refuseOpenTransaction() {
  if (enclosing.getStore()?.isOpen) throw new TypeError(`${OPEN}: call it outside the work of that transaction`);
}

/**
 * `collision` is a deadlock or a serialization failure. It reads the codes of PostgreSQL, MySQL and SQLite, also in a cause.
 * @param {any} thrown @returns {"duplicate" | "collision" | "constraint" | "no_table" | undefined}
 */
function faultOf(thrown) {
  const seen = new Set();
  for (let error = thrown; error && !seen.has(error); error = error.cause ?? error.meta?.driverAdapterError) {
    seen.add(error);
    const code = String(error.originalCode ?? (error.sqlState ? error.errno : error.code));
    const sqlite = code === "ERR_SQLITE_ERROR" ? error.errcode : 0;
    if (/^(23505|1062|SQLITE_CONSTRAINT_(PRIMARYKEY|UNIQUE))$/.test(code) || [1555, 2067].includes(sqlite)) return "duplicate";
    if (/^(40001|40P01|1020|1213|P2034|SQLITE_BUSY.*)$/.test(code) || sqlite % 256 === 5) return "collision";
    if (/^(23\w{3}|SQLITE_CONSTRAINT.*)$/.test(code) || sqlite % 256 === 19) return "constraint";
    if (["42P01", "1146"].includes(code) || (code.includes("SQLITE") && /no such table/.test(error.message))) return "no_table";
  }
  return undefined;
}

module.exports = { Misuse, Transactions, databaseOf, faultOf, refuseOpenTransaction };
