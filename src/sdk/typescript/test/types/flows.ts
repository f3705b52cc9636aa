/** Compiled by `lint` against the declarations, never run. */
import type { DatabaseSync } from "node:sqlite";
import { Client, Worker, flow, idempotent, type Database, type FlowRun } from "hapax";
import { withIdempotency } from "hapax/fetch";
import { crashEverywhere, type Crash } from "hapax/testing";
import type pg from "pg";

type Order = { id: string; amount: number };
declare const [order, pool, single, sqlite]: [Order, pg.Pool, pg.Client, Database<DatabaseSync>];

const charge = flow("a", { key: (o: Order) => o.id, value: (o) => `${o.amount}EUR` }, async (run, o) => {
  const price: number = await run.read("price", () => o.amount);
  const key: string = await run.step("psp", async (given) => given, { repeat_within_ms: 1, retryable: RangeError });
  const rows: Order[] = await run.transaction("row", pool, async (db) => (await (db satisfies pg.PoolClient).query<Order>("")).rows);
  await run.transaction("own", single, (db) => db satisfies pg.Client);
  await run.transaction("file", sqlite, (db) => db.exec(""));
  // @ts-expect-error The work gets the driver's own type.
  await run.transaction("row", pool, (db) => db.exec(""));
  // @ts-expect-error It is no database.
  await run.transaction("row", {}, () => 1);
  // @ts-expect-error A read has no provider.
  await run.read("price", () => 1, { repeat_within_ms: 1 });
  return { price, key, rows, since: run.started.getTime() };
});
export const paid: Promise<{ price: number }> = charge(order);
// @ts-expect-error It takes an order.
charge(1);

export const ofRequest: (o: Order) => Promise<string | undefined> = flow("a", {}, (run: FlowRun, _o: Order) => run.caller);
flow("a", { key: (o: Order) => o.id, resume: { save: (o) => o.id, load: async (id) => [{ ...order, id }] } }, (_run, o) => o.amount);
// @ts-expect-error `load` returns all arguments.
flow("a", { key: (o: Order) => o.id, resume: { save: (o) => o.id, load: () => order } }, () => 1);
// @ts-expect-error Each step has its own window.
flow("a", { key: (o: Order) => o.id, repeat_within_ms: 1 }, () => 1);

idempotent("a", { key: (o: Order) => o.id, transaction: pool }, (run) => run.db.query(run.stepKey));
withIdempotency({ caller: "one", only_flows: true }, () => new Response());
export const pruned: Promise<number> = new Client().prune(pool);
export const crashes: Promise<Crash[]> = crashEverywhere(charge, () => charge(order), (crash) => crash.place);

export async function serve() {
  await using _worker = new Worker([charge, ofRequest], { concurrency: 2 }).start();
}
