/** Transactions in PostgreSQL, MariaDB and SQLite. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { test } from "node:test";
import { InFlight, Mismatch, Reject, TryAgain, Unavailable, flow, idempotent } from "hapax";
import pg from "pg";
import { gate } from "../test-support/proxy.js";
import { BY_KEY, DATABASES, client, failsOnce, freeze, never, record } from "./support.js";

const booking = (database, work, options) =>
  flow("pay", { ...BY_KEY, ...options }, (run, key) => run.transaction("book", database, (db) => work(db, key)));
const available = (...kinds) => kinds.filter((kind) => kind in DATABASES);
const isUnfinished = (pattern) => (error) => error instanceof InFlight && pattern.test(error.message);

for (const [kind, open] of Object.entries(DATABASES)) {
  test(`${kind}: a failure is rolled back, and a retry commits once`, async (t) => {
    const [{ database, insert, entries, sql }, fail] = [await open(t), failsOnce()];
    const pay = booking(database, async (db) => [await insert(db, "a"), fail(), "é"]);
    await assert.rejects(pay("k"), (error) => error.cause instanceof TryAgain && error.cause.cause instanceof RangeError);
    assert.deepEqual(await entries(), []);
    assert.deepEqual([await pay("k"), await entries()], [["a", null, "é"], ["a"]]);
    assert.match((await sql("SELECT outcome FROM hapax_steps"))[0].outcome, /\\u00e9/);
  });

  test(`${kind}: flows at the same time keep their transactions apart`, async (t) => {
    const { database, insert, entries } = await open(t);
    const pay = booking(database, async (db, key) => ((await insert(db, key)) % 2 ? Promise.reject(new Reject(key)) : key));
    const ends = await Promise.all([..."012345"].map((key) => pay(key).catch((error) => `${error.name} ${error.value}`)));
    assert.deepEqual([ends, await entries()], [["0", "Rejected 1", "2", "Rejected 3", "4", "Rejected 5"], ["0", "2", "4"]]);
  });

  test(`${kind}: a holder that wakes after a refusal commits nothing (F6)`, async (t) => {
    const [{ database, insert, entries }, refuse] = [await open(t), failsOnce(new Reject("no"))];
    const pay = booking(database, async (db) => [await insert(db, "a"), refuse()]);
    const holder = freeze(pay, "before book");
    const old = assert.rejects(pay("k"), ({ name }) => ["Rejected", "InFlight"].includes(name));
    await holder.lapse();
    await assert.rejects(pay("k"), { name: "Rejected", value: "no" });
    holder.wake();
    await old;
    assert.deepEqual(await entries(), []);
  });

  test(`${kind}: one transaction needs no flow, and its row outlasts the record`, async (t) => {
    const [{ database, insert, entries }, fail] = [await open(t), failsOnce()];
    const options = { ...BY_KEY, transaction: database, encode: (name) => [name], decode: ([name]) => name };
    const book = idempotent("pay", options, async (run, key) => {
      if (key === "refused") throw new Reject(await insert(run.db, key));
      return [await insert(run.db, key), fail()][0];
    });
    await assert.rejects(book("k"), TryAgain);
    assert.deepEqual([await book("k"), await book("k")], ["k", "k"]);
    for (const _ of "12") await assert.rejects(book("refused"), { name: "Rejected", value: "refused" }, _);

    const reset = async () => client.call("forget", "pay", "k", { token: (await record()).token, mode: "reset", reason: "a test" });
    await reset();
    await assert.rejects(book("k", "another request"), Mismatch);
    await reset();
    assert.deepEqual([await book("k"), await entries()], ["k", ["k"]]);
  });

  test(`${kind}: a missing table names its command, and a result without a form is rolled back`, async (t) => {
    const { database, insert, entries, sql } = await open(t);
    await assert.rejects(booking(database, async (db) => new Error(await insert(db, "a")))("k"), isUnfinished(/no stored form/));
    await sql("DROP TABLE hapax_steps");
    await assert.rejects(booking(database, never)("k"), isUnfinished(/`hapax sql (postgres|mysql|sqlite)`/));
    assert.deepEqual(await entries(), []);
  });

  test(`${kind}: a flow within a transaction is refused before its claim`, async (t) => {
    const { database } = await open(t);
    await booking(database, () => assert.rejects(booking(database, never)("inner"), /a transaction is open/))("k");
    assert.equal((await record("inner")).state, "absent");
  });

  test(`${kind}: a row is pruned only a whole memory after its flow has ended (F13)`, async (t) => {
    const { database, sql } = await open(t);
    const pay = flow("pay", BY_KEY, async (run, key) => assert.equal(await run.transaction("book", database, () => key), "ended"));
    await pay("ended");
    await assert.rejects(pay("unfinished"), InFlight);
    const pruneLater = () => sql("UPDATE hapax_steps SET review_at_ms = 0").then(() => client.prune(database));
    const counts = [await client.prune(database), await pruneLater(), await client.prune(database), await pruneLater(), await pruneLater()];
    assert.deepEqual(counts, [0, 0, 0, 1, 0]);
    assert.deepEqual((await sql("SELECT outcome FROM hapax_steps")).map(({ outcome }) => JSON.parse(outcome).result), ["unfinished"]);
  });
}

for (const kind of ["pool", "client", "sqlite"]) {
  test(`${kind}: work that commits by itself never completes`, async (t) => {
    const { database, exec, entries } = await DATABASES[kind](t);
    const pay = booking(database, (db) => exec(db, "INSERT INTO entries VALUES ('a'); COMMIT"));
    for (const _ of "12") await assert.rejects(pay("k"), isUnfinished(/has committed itself/), _);
    assert.deepEqual([(await record()).flow.blocked, await entries()], [true, ["a"]]);
  });
}

for (const kind of available("pool", "serializable", "mariadb", "prisma")) {
  test(`${kind}: a holder that is frozen before its commit holds the next one up, and commits alone (F5)`, async (t) => {
    const { database, insert, entries } = await DATABASES[kind](t);
    const pay = booking(database, (db) => insert(db, "a"), { lease_ms: 1000 });
    const holder = freeze(pay, "before book commits");
    const old = pay("k").catch((error) => assert.ok(error instanceof InFlight));
    await holder.lapse();
    await assert.rejects(pay("k"), InFlight);
    holder.wake();
    await old;
    assert.deepEqual([await pay("k"), await entries()], ["a", ["a"]]);
  });
}

test("the work may return the result of a statement", async (t) => {
  const { database } = await DATABASES.pool(t);
  const { rowCount, rows } = await booking(database, (db) => db.query("INSERT INTO entries VALUES ($1) RETURNING name", ["a"]))("k");
  assert.deepEqual([rowCount, rows], [1, [{ name: "a" }]]);
});

for (const kind of available("serializable", "prisma")) {
  test(`${kind}: a serialization failure is tried again`, async (t) => {
    const { database, exec, insert, entries } = await DATABASES[kind](t);
    const bothHaveRead = gate();
    let reads = 0;
    const pay = booking(database, async (db) => {
      const read = await exec(db, "SELECT * FROM entries");
      if ((reads += 1) === 2) bothHaveRead.open();
      await bothHaveRead;
      return insert(db, read.rowCount ?? read);
    });
    await Promise.all([pay("a"), pay("b")]);
    assert.deepEqual([await entries(), reads > 2], [["0", "1"], true]);
  });
}

for (const arrives of [true, false]) {
  test(`a commit without an answer, which ${arrives ? "has" : "has not"} arrived, counts once`, async (t) => {
    const { config, insert, entries } = await DATABASES.pool(t);
    const url = new URL(config.connectionString);
    const [port, state] = [Number(url.port), { cuts: 0, calls: 0 }];
    const proxy = createServer((near) => {
      const far = connect(port, "127.0.0.1");
      let isCut = false;
      near.on("data", (bytes) => {
        isCut = bytes.includes("COMMIT") && (state.cuts += 1) === 1;
        if (isCut && !arrives) near.destroy();
        else far.write(bytes);
      });
      far.on("data", (bytes) => (isCut ? near.destroy() : near.write(bytes)));
      for (const socket of [near, far]) socket.on("error", () => undefined).on("close", () => (near.destroy(), far.destroy()));
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    url.port = proxy.address().port;
    const pool = new pg.Pool({ ...config, connectionString: url.href });
    t.after(() => pool.end().then(() => proxy.close()));

    assert.equal(await booking(pool, (db) => ((state.calls += 1), insert(db, "a")))("k"), "a");
    assert.deepEqual([await entries(), state.calls], [["a"], arrives ? 1 : 2]);
  });
}

test("a deferred constraint can be a refusal", async (t) => {
  const { database, insert, entries, sql } = await DATABASES.pool(t);
  await sql("ALTER TABLE entries ADD UNIQUE (name) DEFERRABLE INITIALLY DEFERRED");
  const pay = flow("pay", BY_KEY, (run) => run.transaction("book", database, (db) => insert(db, "a"), { rejected: [pg.DatabaseError] }));
  await pay("first");
  await assert.rejects(pay("second"), { name: "Rejected" });
  assert.deepEqual(await entries(), ["a"]);
});

test("the work cannot end its transaction, swallow its failure, or use it later", async (t) => {
  const { database, insert, entries } = await DATABASES.pool(t);
  for (const misuse of [(db) => db.query("commit"), (db) => db.query({ text: "ROLLBACK" }), (db) => db.release()]) {
    await assert.rejects(booking(database, (db) => insert(db, "a").then(() => misuse(db)))("k"), isUnfinished(/the work must not/));
  }
  await assert.rejects(booking(database, (db) => db.query("SELECT nothing").catch(() => 1))("k"), InFlight);

  let kept;
  await booking(database, async (db) => {
    for (const statement of ["SAVEPOINT s", "ROLLBACK TO s"]) await (kept = db).query(statement);
  })("k");
  await assert.rejects(insert(kept, "late"), /the transaction is over/);
  assert.deepEqual([await entries(), database.idleCount], [[], database.totalCount]);
});

test("a client's open transaction is left alone", async (t) => {
  const { database, insert, entries } = await DATABASES.client(t);
  await database.query("BEGIN");
  await insert(database, "own");
  await assert.rejects(booking(database, never)("k"), isUnfinished(/a transaction is open/));
  await database.query("COMMIT");
  assert.deepEqual(await entries(), ["own"]);
});

test("a row whose flow cannot be read is kept, and the others are pruned", async (t) => {
  const { database, sql } = await DATABASES.sqlite(t);
  const other = JSON.stringify({ tenant: "no such tenant!", operation: "pay", key: "aw==", revision: null });
  await sql(`INSERT INTO hapax_steps VALUES ('a', 'f', '{}', '${other}', 1, 1), ('b', 'f', '{}', NULL, 1, 2)`);
  t.mock.method(client, "call", () => Promise.reject(new Unavailable({ reply: "unavailable" })), { times: 1 });
  await assert.rejects(client.prune(database), Unavailable);
  assert.equal(await client.prune(database), 1);
  assert.deepEqual((await sql("SELECT flow FROM hapax_steps")).map((row) => row.flow), [other]);
});

test("one transaction that was taken over does not say that nothing happened", async (t) => {
  const { database } = await DATABASES.sqlite(t);
  async function work({ token }) {
    await client.call("release", "pay", "k", { token, reason: "frozen" });
    await client.call("claim", "pay", "k", { request: 1, transaction: true });
    throw new RangeError();
  }
  await assert.rejects(client.execute("pay", "k", 1, work, { transaction: database }), InFlight);
});
