/** A private node for each file of tests, a new tenant for each test, and the databases. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { DatabaseSync } from "node:sqlite";
import { after, beforeEach } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { startNode } from "hapax/testing";
import mysql from "mysql2/promise";
import pg from "pg";

const require = createRequire(import.meta.url);
const { tables } = require("../flows/steps.json");
export const { flowOf } = require("../flows/flow.cjs");

export const node = await startNode();
process.env.HAPAX_NODES = node.url; // For the proxy, and for Python.
after(node.stop);

/** That of the test which runs. */
export let client;
beforeEach(() => void (client = node.useFreshTenant()));

/** Sets the first policies of the node, whose own port is 30 below that of its HTTP API. */
export function setPolicies(toml) {
  const directory = mkdtempSync(`${tmpdir()}/hapax-policies-`);
  after(() => rmSync(directory, { recursive: true }));
  writeFileSync(`${directory}/policies.toml`, toml);
  const options = ["--replaces", "0", "--weaken", "--cluster", `127.0.0.1:${new URL(node.url).port - 30}`];
  execFileSync(process.env.HAPAX_PROGRAM, ["policy", "set", `${directory}/policies.toml`, ...options], { env: {} });
}

export const HOUR_MS = 3_600_000;
/** For a flow whose first argument is its key. */
export const BY_KEY = { key: (key) => key, wait_ms: 0 };
export const never = () => assert.fail("the work ran");
export const record = (key = "k") => client.call("get", "pay", key);

/** Polls until `look` gives something. */
export async function until(look) {
  for (const deadline = performance.now() + 30_000; performance.now() < deadline; await pause(20)) {
    const seen = await look();
    if (seen) return seen;
  }
  assert.fail(`never: ${look}`);
}

export const untilState = (state, key) => until(async () => (await record(key)).state === state);

/** A function that throws at its first call. */
export function failsOnce(error = new RangeError("once")) {
  let calls = 0;
  return () => {
    if ((calls += 1) === 1) throw error;
  };
}

/** Has one effect for each key. */
export class Provider {
  calls = [];
  charges = new Map();
  charge = (key) => {
    this.calls.push(key);
    if (!this.charges.has(key)) this.charges.set(key, { receipt: this.charges.size + 1 });
    return this.charges.get(key);
  };
}

/** Holds the next attempt at a flow when it reaches `place`. */
export function freeze(flow, place) {
  const [frozen, woken] = [Promise.withResolvers(), Promise.withResolvers()];
  const definition = flowOf(flow);
  definition.planFor = (run) => {
    definition.planFor = undefined;
    function reach(reached) {
      if (reached !== place) return undefined;
      frozen.resolve(run);
      return woken.promise;
    }
    return { reach, noteStep() {} };
  };
  /** Ends its claim as a lapse would, of which it hears nothing. */
  async function lapse() {
    const { key, token } = await frozen.promise;
    await client.call("release", "pay", key, { token, reason: "frozen" });
  }
  return { lapse, wake: woken.resolve };
}

const ENTRIES = "CREATE TABLE entries (name TEXT NOT NULL)";
const newName = () => `test_${randomUUID().replaceAll("-", "")}`;

/** A schema of its own in PostgreSQL. */
async function schema(t, settings = "") {
  const name = newName();
  const config = { connectionString: process.env.POSTGRESQL.replace("jdbc:", ""), options: `-c search_path=${name} ${settings}` };
  const pool = new pg.Pool(config);
  t.after(() => pool.end());
  await pool.query([`CREATE SCHEMA ${name}`, ...tables.postgres, ENTRIES].join(";"));
  const sql = async (statement) => (await pool.query(statement)).rows;
  return shop({ database: pool, config, name, sql, exec: (db, statement) => db.query(statement) });
}

function shop(parts) {
  const insert = async (db, name) => (await parts.exec(db, `INSERT INTO entries VALUES ('${name}')`), name);
  const entries = async () => (await parts.sql("SELECT name FROM entries ORDER BY name")).map(({ name }) => name);
  return { ...parts, insert, entries };
}

/** Each makes a database with the tables `hapax_steps` and `entries`. */
export const DATABASES = {
  pool: (t) => schema(t),
  serializable: (t) => schema(t, "-c default_transaction_isolation=serializable"),
  async client(t) {
    const made = await schema(t);
    const database = new pg.Client(made.config);
    await database.connect();
    t.after(() => database.end());
    return { ...made, database };
  },
  async mariadb(t) {
    const [uri, name] = [process.env.MARIADB, newName()];
    const first = await mysql.createConnection({ uri });
    await first.query(`CREATE DATABASE ${name}`).finally(() => first.end());
    const pool = mysql.createPool({ uri: uri.replace(/\w+$/, name), multipleStatements: true });
    t.after(() => pool.end());
    const query = async (db, statement, values) => (await db.query(statement, values))[0];
    await query(pool, [...tables.mysql, ENTRIES].join(";"));

    async function transaction(work) {
      const db = await pool.getConnection();
      try {
        await db.beginTransaction();
        await work(db);
        await db.commit();
      } finally {
        await db.rollback().finally(() => db.release());
      }
    }
    const database = { dialect: "mysql", transaction, query, execute: async (...args) => (await query(...args)).affectedRows };
    return shop({ database, sql: (statement) => query(pool, statement), exec: query });
  },
  async sqlite(t) {
    const directory = mkdtempSync(`${tmpdir()}/hapax-sqlite-`);
    const file = `${directory}/shop.db`;
    const sqlite = new DatabaseSync(file);
    t.after(() => (sqlite.close(), rmSync(directory, { recursive: true })));
    sqlite.exec(["PRAGMA synchronous = OFF", ...tables.sqlite, ENTRIES].join(";"));
    const database = {
      dialect: "sqlite",
      async transaction(work) {
        sqlite.exec("BEGIN IMMEDIATE");
        try {
          await work(sqlite);
          sqlite.exec("COMMIT");
        } finally {
          if (sqlite.isTransaction) sqlite.exec("ROLLBACK");
        }
      },
      query: (db, statement, values) => db.prepare(statement).all(...values),
      execute: (db, statement, values) => db.prepare(statement).run(...values).changes,
      isOpen: (db) => db.isTransaction,
    };
    return shop({ database, file, sql: async (statement) => sqlite.prepare(statement).all(), exec: (db, statement) => db.exec(statement) });
  },
};

/** `tasks test-prisma` sets PRISMA. */
async function withPrisma(t) {
  const { PrismaPg } = createRequire(`${process.env.PRISMA}/`)("@prisma/adapter-pg");
  const { PrismaClient } = await import(`${process.env.PRISMA}/generated/client.ts`);
  const made = await schema(t, "-c default_transaction_isolation=serializable");
  const prisma = new PrismaClient({ adapter: new PrismaPg(made.config, { schema: made.name }) });
  t.after(() => prisma.$disconnect());
  const database = {
    dialect: "postgres",
    transaction: (work) => prisma.$transaction(work),
    query: (db, statement, values) => db.$queryRawUnsafe(statement, ...values),
    execute: (db, statement, values) => db.$executeRawUnsafe(statement, ...values),
  };
  const insert = async (db, name) => (await db.entries.create({ data: { name: String(name) } })).name;
  return { ...made, database, insert, exec: (db, statement) => db.$executeRawUnsafe(statement) };
}
if (process.env.PRISMA) DATABASES.prisma = withPrisma;
