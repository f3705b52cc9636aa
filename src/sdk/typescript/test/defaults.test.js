/** The obvious code, with no safety option. A ledger of effects judges it. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Client, InDoubt, Mismatch, NothingHappened, Reject, Rejected, Unavailable, idempotent } from "hapax";
import { Key, OPERATION, client, never } from "../test-support/node.js";
import { forward, problem, startProxy } from "../test-support/proxy.js";

class Credit {
  constructor(cents) {
    this.cents = cents;
  }
}
class Debit extends Credit {}

function paying(options) {
  const ledger = [];
  return { ledger, pay: idempotent(OPERATION, options, (_run, ...args) => ledger.push(args)) };
}

test("without request, every argument is compared", async () => {
  const [{ ledger, pay }, id] = [paying({ key: (order) => order.id }), randomUUID()];
  assert.deepEqual([await pay({ id, amount: 5 }, "alice"), await pay({ id, amount: 5 }, "alice", undefined)], [1, 1]);
  await assert.rejects(pay({ id, amount: 5 }, "bob"), Mismatch);
  await assert.rejects(pay({ id, amount: 500 }, "alice"), Mismatch);
  await assert.rejects(pay({ id: randomUUID() }, () => "alice"), TypeError);
  assert.equal(ledger.length, 1);
});

test("a lone argument is the request that names it", async () => {
  const order = { id: randomUUID(), amount: 5 };
  await paying({ key: ({ id }) => id, request: (whole) => whole }).pay(order);
  const { ledger, pay } = paying({ key: ({ id }) => id });
  assert.deepEqual([await pay(order), ledger], [1, []]);
});

for (const [name, options] of Object.entries({
  "a misspelt member": { request: (order) => order.total },
  "an object of misspelt members": { request: (order) => ({ amount: order.total }) },
  "a list of misspelt members": { request: (order) => [{ amount: order.total }] },
  "null": { request: (order) => order.total ?? null },
  "a misspelt tenant": { request: (order) => order, tenant: (order) => order.owner },
})) {
  test(`${name} is refused before the work`, async () => {
    const { ledger, pay } = paying({ key: (order) => order.id, ...options });
    await assert.rejects(pay({ id: randomUUID(), amount: 5 }), TypeError);
    assert.deepEqual(ledger, []);
  });
}

test("a request of only null members is refused before the work", async () => {
  const { ledger, pay } = paying({ key: randomUUID, request: (form) => ({ amount: form.get("ammount") }) });
  await assert.rejects(pay(new URLSearchParams("amount=5")), TypeError);
  assert.deepEqual(ledger, []);
});

test("work with nothing to compare names a constant", async () => {
  await assert.rejects(paying({ key: randomUUID }).pay(), /request: \(\) => 1/);
  await assert.rejects(new Key().execute({ amount: undefined }, never), /give a constant/);
  await assert.rejects(client.call("claim", OPERATION, randomUUID(), { request: { amount: undefined } }), /give a constant/);
  assert.equal(await paying({ key: () => randomUUID(), request: () => ({}) }).pay(), 1);
});

const withJson = (Kind) => Object.assign(new Kind(5), { toJSON: () => 5 });
for (const [name, requestOf, options] of [
  ["the request", (Kind) => new Kind(5)],
  ["a member", (Kind) => ({ entries: [new Kind(5)] })],
  ["a member with toJSON", (Kind) => ({ entry: withJson(Kind) })],
  ["an item of a Set", (Kind) => new Set([new Kind(5), new (Kind === Credit ? Debit : Credit)(6)])],
  ["a value of a Map", (Kind) => new Map([["a", new Kind(5)], ["b", new (Kind === Credit ? Debit : Credit)(5)]])],
  ["a request with fields", (Kind) => new Kind(5), { fields: { cents: "/cents" } }],
  ["a chosen part", (Kind) => ({ entry: new Kind(5) }), { fields: { entry: "/entry" } }],
]) {
  test(`the class of ${name} is compared`, async () => {
    const [key, ledger] = [new Key(), []];
    const book = async (Kind) => (await key.execute(requestOf(Kind), () => ledger.push(Kind), options)).value;
    assert.deepEqual([await book(Credit), await book(Credit)], [1, 1]);
    await assert.rejects(book(Debit), { name: "Mismatch", message: /other classes/ });
    assert.deepEqual(ledger, [Credit]);
  });
}

test("classes do not part a request from its retry", async () => {
  const [credit, debit] = [new Credit(5), new Debit(6)];
  for (const [first, retry, options] of [
    [{ cents: 5 }, credit],
    [credit, { cents: 5 }],
    [new Set([credit, debit]), new Set([debit, credit])],
    [{ credit, debit }, { debit, credit, coupon: undefined }],
    [{ credit, at: new Date(0) }, { credit, at: new Date(0).toJSON() }],
    [{ credit, other: credit }, { credit, other: debit }, { fields: { credit: "/credit" } }],
  ]) {
    const key = new Key();
    await key.execute(first, () => 7, options);
    assert.equal((await key.execute(retry, never, options)).value, 7);
    assert.equal((await key.get({ request: retry, ...options })).result, 7);
  }
});

test("a null differs from an absent member, also beside an instance", async () => {
  for (const fields of [undefined, { entry: "/entry", email: "/email" }]) {
    const key = randomUUID();
    await client.execute(OPERATION, key, { entry: new Credit(5), email: null }, () => 1, { fields });
    await assert.rejects(client.execute(OPERATION, key, { entry: new Credit(5) }, never, { fields }), { reply: "mismatch" });
  }
});

test("a lookup's result without a form leaves the doubt", async () => {
  const [key, recover] = [randomUUID(), () => ({ toJSON: () => assert.fail("no form") })];
  await assert.rejects(client.execute(OPERATION, key, 1, () => Promise.reject(new Error("timeout"))), /timeout/);
  await assert.rejects(client.execute(OPERATION, key, 1, never, { recover, recover_after_ms: 0 }), { reply: "in_doubt" });
});

test("a node that lacks a member must be upgraded first", async (t) => {
  const { url } = await startProxy(t, (request) => (request.body.types ? problem(400, "invalid", { field: "types" }) : forward(request)));
  const execute = (request, work) => new Client({ nodes: url }).execute(OPERATION, randomUUID(), request, work);
  await assert.rejects(execute(new Credit(5), never), /upgrade the nodes first/);
  assert.equal((await execute({ cents: 5 }, () => 7)).value, 7);
});

test("a key that is made of a missing id is refused before the work", async () => {
  for (const key of [(order) => `${order.id}`, (order) => `m1:${order.id}`, (order) => `${order}`, (order) => `m1:${order.id * 1}`]) {
    const { ledger, pay } = paying({ key, request: (order) => order });
    await assert.rejects(pay({ amount: 5 }), (error) => error.reply === "invalid" && error.answer.field === "key");
    assert.deepEqual(ledger, []);
  }
});

test("the first caller and the retry get the same value", async () => {
  const receipt = { at: new Date(0), fee: 150n, entry: new Credit(5), parts: new Map([["a", NaN]]), pdf: Buffer.of(1), none: undefined };
  const [first, retry] = await new Key().twice(() => receipt);
  assert.deepEqual(first, retry);
});

test("a decline never passes for a result", async () => {
  const key = new Key();
  for (const work of [() => Promise.reject(new Reject("declined")), never]) await assert.rejects(key.execute(1, work), Rejected);
});

class Busy extends Error {}
async function failing(Kind) {
  await nextTurn();
  throw new Kind();
}

test("a step of Promise.all does not vouch for the others", async () => {
  for (const Kind of [NothingHappened, Reject, Busy]) {
    const [key, ledger] = [new Key(), []];
    const work = () => Promise.all([failing(Kind), (async () => ledger.push("charge"))()]);
    await assert.rejects(key.execute(1, work, { retryable: Busy }), Kind);
    await assert.rejects(key.execute(1, work), InDoubt);
    await assert.rejects(key.execute(1, work, { recover: () => Promise.all([failing(NothingHappened)]), recover_after_ms: 0 }), InDoubt);
    assert.deepEqual(ledger, ["charge"]);
  }
});

test("work may vouch for itself, also below the caller's Promise.all", async () => {
  const afterChecks = () => Promise.all([failing(Busy)]).catch(() => Promise.reject(new NothingHappened()));
  const atOnce = () => assert.fail(new NothingHappened());
  for (const work of [afterChecks, () => failing(NothingHappened), atOnce]) {
    const key = new Key();
    await assert.rejects(Promise.all([key.execute(1, work)]), { name: "TryAgain" });
    assert.equal(await key.state(), "open");
  }
});

test("every claim of execute says whether it has the mark, and a plain one does not", async (t) => {
  const { url, requests } = await startProxy(t);
  const watched = new Client({ nodes: url });
  for (const options of [{}, { mark: false }, { not_after_ms: Date.now() + 60_000 }]) await watched.execute(OPERATION, randomUUID(), 1, () => 7, options);
  for (const members of [{}, { mark: false }]) await watched.call("claim", OPERATION, randomUUID(), { request: 1, ...members });
  assert.deepEqual(requests.filter(({ verb }) => verb === "claim").map(({ body }) => body.mark), [true, false, false, undefined, false]);
});

test("a plain claim whose holder dies is not granted again", async () => {
  const key = new Key();
  await client.call("claim", OPERATION, key.key, { request: 1, lease_ms: 1000 });
  await assert.rejects(key.execute(1, never), InDoubt);
});

test("a broker's timestamp dates a message, and is never first_sent", async (t) => {
  const { url, requests } = await startProxy(t);
  const options = { client: new Client({ nodes: url }), key: () => randomUUID(), request: () => 1, queued_at: (time) => time };
  const [{ ledger, pay }, now] = [paying(options), Date.now()];
  for (const time of [new Date(now), now, String(now), null]) await pay(time);
  for (const time of [undefined, Math.floor(now / 1000), "yesterday", new Date(NaN)]) await assert.rejects(pay(time), /queued_at must be/);

  const claims = requests.filter(({ verb }) => verb === "claim").map(({ body }) => body);
  assert.deepEqual([claims.map((it) => it.queued_at_ms), ledger.length], [[now, now, now, undefined], 4]);
  assert.ok(claims.every((it) => !("first_sent" in it || "first_sent_ms" in it)));
});

test("a gap is an answer, with the node's text", async (t) => {
  const { url, requests } = await startProxy(t, () => problem(503, "unavailable", { field: "gap", detail: "close the gap" }));
  const refused = new Client({ nodes: url }).execute(OPERATION, randomUUID(), 1, never);
  await assert.rejects(refused, (error) => error instanceof Unavailable && error.answer.field === "gap" && /close the gap/.test(error.message));
  assert.equal(requests.length, 1);
});
