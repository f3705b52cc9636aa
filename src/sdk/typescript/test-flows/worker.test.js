/** The worker, also for a flow that Python has begun. */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once as emitted } from "node:events";
import { test } from "node:test";
import { Client, InFlight, Worker, flow } from "hapax";
import { gate, startProxy } from "../test-support/proxy.js";
import { BY_KEY, DATABASES, HOUR_MS, client, failsOnce, never, record, until, untilState } from "./support.js";

function start(t, flows, options) {
  const worker = new Worker(flows, options).start();
  t.after(() => worker.stop());
  return worker;
}

test("several workers finish each flow once, in the tenants below theirs", async (t) => {
  let isDown = true;
  const [mails, keys] = [[], ["a", "b", "c", new Uint8Array([255])]];
  const tenant = `${client._tenant}/m-1`;
  const options = { key: ({ index }) => keys[index], tenant: () => tenant, revision: ({ index }) => index + 1, fields: { index: "/index" } };
  const pay = flow("pay", options, async (run, { index }) => {
    await run.step("psp", () => index);
    assert.ok(!isDown);
    await run.step("mail", () => mails.push(`${index} ${run.revision} ${run.tenant}`));
  });
  for (const index of keys.keys()) await assert.rejects(pay({ index, note: "not compared" }), InFlight);
  isDown = false;
  for (const concurrency of [1, 2, 8]) start(t, [pay], { concurrency });
  for (const key of keys) await until(async () => (await client.call("get", "pay", key, { tenant })).state === "completed");
  assert.deepEqual(mails.sort(), [0, 1, 2, 3].map((index) => `${index} ${index + 1} ${tenant}`));
});

test("resume stores an id, and arguments that have changed block the flow", async (t) => {
  const [order, once] = [{ id: "k", amount: 5, at: new Date(0) }, failsOnce()];
  const resume = { save: ({ id }) => id, load: async (id) => [{ ...order, id }] };
  const pay = flow("pay", { key: ({ id }) => id, resume }, async (run, { amount, at }) => {
    await run.step("psp", () => 1);
    once();
    return amount + at.getTime();
  });
  await assert.rejects(pay({ ...order }), InFlight);
  order.amount = 6;
  await assert.rejects(pay({ ...order, amount: 5 }), /another request now/);
  start(t, [pay]);
  assert.match(JSON.stringify(await until(async () => (await record()).flow.blocked && record())), /another request now/);
  order.amount = 5;
  await untilState("completed");
  assert.equal(await pay(order), 5);
});

test("a stop lets the running step end, and begins no other", async (t) => {
  const [once, begun, ended] = [failsOnce(), gate(), gate()];
  const pay = flow("pay", BY_KEY, async (run) => {
    await run.step("a", () => 1);
    once();
    await run.step("b", () => (begun.open(), ended));
    await run.step("c", never);
  });
  await assert.rejects(pay("k"), InFlight);
  const worker = start(t, [pay]);
  await begun;
  const stopped = worker[Symbol.asyncDispose]();
  ended.open(2);
  await stopped;
  const { state, flow: journal } = await record();
  assert.deepEqual([state, journal.blocked, journal.steps.map(({ status }) => status)], ["open", false, ["success", "success"]]);
});

test("a worker outlasts an outage", async (t) => {
  const once = failsOnce();
  const pay = flow("pay", BY_KEY, async (run) => [await run.step("a", () => 1), once()][0]);
  await assert.rejects(pay("k"), InFlight);
  const [silent, rows] = [await startProxy(t, () => undefined), t.mock.method(client, "_rows")];
  rows.mock.mockImplementationOnce(() => new Client({ nodes: silent.url, timeout_ms: 50 }).records());
  start(t, [pay]);
  await untilState("completed");
  assert.ok(rows.mock.callCount() > 1);
});

test("a worker refuses what it cannot run", () => {
  const pay = flow("pay", BY_KEY, never);
  assert.throws(() => new Worker([never]), /flow\(…\) returns/);
  assert.throws(() => new Worker(pay), /an array of flows/);
  assert.throws(() => new Worker([pay, flow("pay", BY_KEY, never)]), /its own/);
  assert.throws(() => new Worker([pay], { concurrency: 0 }), /concurrency/);
});

// It dies after a commit of which the node has not heard. Its adapter needs no package beyond the standard library.
const PYTHON = `
import contextlib, os, sqlite3, sys
import hapax
from hapax._flows import journal

class File:
    is_async, dialect = False, "sqlite"

    @contextlib.contextmanager
    def transaction(self, wait):
        with contextlib.closing(sqlite3.connect(sys.argv[1])) as self.handle, self.handle:
            yield self

    def execute(self, statement, values=()):
        cursor = self.handle.execute(statement, values)
        return cursor.fetchall(), cursor.rowcount

    def flush(self):
        pass

journal.database_of = lambda given: given

@hapax.flow("pay", key=lambda order, note: order["id"], lease_ms=1000)
def pay(order, note, run):
    paid = run.step("psp", lambda key: {"key": key, "amount": order["amount"]}, repeat_within="1h")
    run.transaction("book", File(), lambda db: db.execute("INSERT INTO entries VALUES ('python')") and [note, paid["amount"]])
    os._exit(7)

pay({"id": "k", "amount": 1234}, "é")
`;

test("it finishes a flow that Python has begun, with the same keys and rows", async (t) => {
  const { database, file, entries, insert, sql } = await DATABASES.sqlite(t);
  const env = { ...process.env, HAPAX_TENANT: client._tenant };
  const { status, stderr } = spawnSync("python3", ["-c", PYTHON, file], { env, encoding: "utf8" });
  assert.deepEqual([status, stderr], [7, ""]);
  assert.deepEqual((await record()).flow.steps.map((step) => step.status), ["success", "open"]);

  const pay = flow("pay", { key: ({ order }) => order.id }, async (run, { order, note }) => {
    const paid = await run.step("psp", never, { repeat_within_ms: HOUR_MS });
    const booked = await run.transaction("book", database, (db) => insert(db, "again"));
    await run.transaction("last", database, (db) => insert(db, "typescript"));
    return [paid.amount, booked, order.amount, note];
  });
  start(t, [pay]);
  await untilState("completed");
  assert.deepEqual(await pay({ order: { id: "k", amount: 1234 }, note: "é" }), [1234, ["é", 1234], 1234, "é"]);
  assert.deepEqual(await entries(), ["python", "typescript"]);
  const [first, second] = (await sql("SELECT * FROM hapax_steps")).map((row) => [row.fingerprint, JSON.parse(row.flow), row.keep_ms]);
  assert.deepEqual(first, second);
});

const PYTHON_WORKER = `
import sys
import hapax

@hapax.flow("pay", key=lambda order, note: order["id"])
def pay(order, note, run):
    return [run.step("psp", lambda key: "again"), run.step("mail", lambda key: note)]

with hapax.Worker([pay]):
    sys.stdin.read()
`;

test("Python's worker finishes a flow that has begun here", async (t) => {
  const pay = flow("pay", { key: ({ order }) => order.id }, (run) => run.step("psp", () => ({ receipt: 7 })).then(never));
  const args = { order: { id: "k" }, note: "é" };
  await assert.rejects(pay(args), InFlight);
  const env = { ...process.env, HAPAX_TENANT: client._tenant };
  const python = spawn("python3", ["-c", PYTHON_WORKER], { env, stdio: ["pipe", "inherit", "inherit"] });
  const closed = emitted(python, "close");
  t.after(() => (python.stdin.end(), closed));
  await untilState("completed");
  assert.deepEqual(await pay(args), [{ receipt: 7 }, "é"]);
});
