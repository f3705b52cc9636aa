/** What the first caller and a retry get, against a node. */
import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { NothingHappened, Reject, Rejected, Spent, TryAgain, idempotent } from "hapax";
import { Key, OPERATION, client, never } from "../test-support/node.js";

class Money {
  #cents;
  constructor(cents) {
    this.#cents = cents;
  }
  get cents() {
    return this.#cents;
  }
  *[Symbol.iterator]() {
    yield "a collection is no work";
  }
}

async function itemsOf(iterable) {
  const items = [];
  for await (const item of iterable) items.push(item);
  return items;
}

test("containers, BigInt and bytes come back as they were", async () => {
  const nested = { $map: [new Map([[1n, new Set([undefined, Buffer.of(1)])]])], rate: NaN, raw: Uint8Array.of(2).buffer };
  for (const result of [new Map([["amount", 10]]), 10n, Buffer.of(0, 255), nested, { $map: [[1, 2]] }, "\ud83d"]) {
    assert.deepEqual(await new Key().twice(() => result), [result, result]);
  }
  assert.deepEqual(await new Key().twice(() => Uint8Array.of(1)), [Buffer.of(1), Buffer.of(1)]);
});

test("a result that JSON keeps is stored as by version 0.1.0", async () => {
  const [key, result] = [new Key(), { at: new Date(0), pdf: Buffer.of(1), big: 2 ** 60, note: undefined, $a: 1, refund() {} }];
  const text = JSON.stringify(result);
  assert.deepEqual(await key.twice(() => result), [JSON.parse(text), JSON.parse(text)]);
  const answer = await key.post("claim", '"request":1');
  assert.ok(answer.includes(`"result":${text},`), answer);
  assert.equal(JSON.parse(answer).metadata.content_type, "application/json");
});

test("a Response comes back with its status, headers and body", async () => {
  const headers = [["set-cookie", "a=1"], ["set-cookie", "b=2"]];
  for (const response of await new Key().twice(() => new Response(Uint8Array.of(255), { status: 201, statusText: "Made", headers }))) {
    const body = new Uint8Array(await response.arrayBuffer());
    assert.deepEqual([response.status, response.statusText, [...response.headers], body], [201, "Made", headers, Uint8Array.of(255)]);
  }
  for (const response of await new Key().twice(() => new Response(null, { status: 204 }))) assert.equal(response.status, 204);
});

test("a result without a form goes to the first caller as it is, and to nobody else", async () => {
  const [large, beside] = [new Response("x".repeat(300_000)), { response: new Response("a"), price: new Money(1) }];
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  for (const result of [new Money(10), { proxy }, { error: new Error("a") }, new Set([new Date(0), new Date(0)]), large, beside]) {
    const key = new Key();
    assert.equal((await key.execute(1, () => result)).value, result);
    await assert.rejects(key.execute(1, never), Spent);
  }
  assert.deepEqual([(await large.text()).length, await beside.response.text()], [300_000, "a"]);
});

test("a refusal stays a refusal, with or without a form", async () => {
  for (const [result, replayed] of [[new Map([["code", 51n]]), new Map([["code", 51n]])], [new Money(1), undefined]]) {
    const key = new Key();
    await assert.rejects(key.execute(1, () => Promise.reject(new Reject(result))), { name: "Rejected", value: result });
    await assert.rejects(key.execute(1, never), { name: "Rejected", value: replayed });
  }
});

test("hooks encode and rebuild a result", async () => {
  const hooks = { encode: (money) => money.cents, decode: async (cents) => new Money(cents) };
  assert.deepEqual((await new Key().twice(() => new Money(10), hooks)).map((money) => money.cents), [10, 10]);
  const fail = () => assert.fail("a broken hook");
  const [unencoded, undecoded] = [new Key(), new Key()];
  assert.equal((await unencoded.execute(1, () => 7, { encode: fail })).value, 7);
  await assert.rejects(unencoded.execute(1, never), Spent);
  assert.equal((await undecoded.execute(1, () => 7, { decode: fail })).value, 7);
  assert.equal((await undecoded.execute(1, never)).value, 7);
});

test("results of other languages are neither rounded nor refused", async () => {
  const deep = (inner) => `${"[".repeat(150)}${inner}${"]".repeat(150)}`;
  const bytes = (text, type) => `"result":${JSON.stringify(text)},"result_encoding":"utf-8","metadata":{"content_type":"${type}"}`;
  for (const [members, expected] of [
    ['"result":[9007199254740993,1.000000000000000001,1e400,1.50]', [9007199254740993n, "1.000000000000000001", "1e400", 1.5]],
    [`"result":${deep("9007199254740993")}`, Array.from({ length: 150 }).reduce((inner) => [inner], 9007199254740993n)],
    [bytes("1\n2\n", "application/x-ndjson"), Buffer.from("1\n2\n")],
    [bytes("", "application/json"), Buffer.alloc(0)],
  ]) {
    const key = new Key();
    await key.store('"request":1', members);
    assert.deepEqual((await key.execute(1, never)).value, expected);
  }
});

test("checkpoints and resolved results keep their content, too", async () => {
  const [key, value] = [new Key(), new Map([["page", 2n]])];
  const first = async (run) => {
    await assert.rejects(run.checkpoint(new Money(1)), TypeError);
    await run.checkpoint(value);
    throw new NothingHappened();
  };
  await assert.rejects(key.execute(1, first), TryAgain);
  await assert.rejects(key.execute(1, (run) => Promise.reject(run.lastCheckpoint)), (thrown) => thrown.get("page") === 2n);
  const verdict = { token: (await key.get()).token, verdict: "complete", reason: "asked" };
  await assert.rejects(client.call("resolve", OPERATION, key.key, { ...verdict, result: new Money(1) }), TypeError);
  await client.call("resolve", OPERATION, key.key, { ...verdict, result: value });
  assert.deepEqual((await key.execute(1, never)).value, value);
});

test("a lazy result runs to its end under the claim", async () => {
  async function* charges(key) {
    yield await key.state();
    yield 2n;
  }
  const lazies = [
    [charges, (value) => value],
    [(key) => ({ [Symbol.asyncIterator]: () => charges(key) }), (value) => value],
    [(key) => Readable.from(charges(key)), (value) => value.map((item) => item)],
    [(key) => ReadableStream.from(charges(key)), (value) => value.pipeThrough(new TransformStream())],
    [(key) => ({ pages: new Map([[1, Promise.resolve(charges(key))]]) }), (value) => value.pages.get(1)],
    [(key) => [key.state(), { then: (resolve) => resolve(2n) }], (value) => value.values()],
  ];
  for (const [make, iterableOf] of lazies) {
    const key = new Key();
    for (const value of await key.twice(() => make(key))) assert.deepEqual(await itemsOf(iterableOf(value)), ["claimed", 2n]);
  }
});

test("callers of a generator function get an iterator over its items", async () => {
  let ran = 0;
  const charge = idempotent(OPERATION, { key: (key) => key, request: () => 1 }, function* () {
    yield ++ran;
    return "end";
  });
  const { key } = new Key();
  for (const iterator of [await charge(key), await charge(key)]) {
    assert.deepEqual([iterator.next(), iterator.next(), ran], [{ value: 1, done: false }, { value: "end", done: true }, 1]);
  }
  const money = new Money(1);
  assert.equal((await new Key().execute(1, () => [money].values())).value.next().value, money, "also items without a form");
});

test("a generator that throws has failed like any work", async () => {
  for (const [error, thrown, state] of [
    [new RangeError(), RangeError, "in_doubt"],
    [new NothingHappened(), TryAgain, "open"],
    [new Reject(1), Rejected, "completed"],
  ]) {
    const key = new Key();
    const work = function* () {
      yield 1;
      throw error;
    };
    await assert.rejects(key.execute(1, work), thrown);
    assert.equal(await key.state(), state);
  }
});

test("one part of a result cannot vouch that nothing happened", async () => {
  const key = new Key();
  const work = () => [key.state(), Promise.reject(new NothingHappened())];
  await assert.rejects(key.execute(1, work, { retryable: () => true }), NothingHappened);
  assert.equal(await key.state(), "in_doubt");
});

test("what cannot be run to its end is never completed", async () => {
  function* endless() {
    for (;;) yield 1;
  }
  class Batch {
    charges = endless();
  }
  for (const work of [endless, () => new Batch()]) {
    const key = new Key();
    await assert.rejects(key.execute(1, work, { rejected: [TypeError] }), TypeError);
    assert.equal(await key.state(), "in_doubt");
  }
});

test("members that JSON has always left out do not cost a result", async () => {
  const result = { id: "ch_1", tag: Symbol("a"), hooks: [() => 1], paid: new Date(NaN) };
  const kept = { id: "ch_1", hooks: [null], paid: null };
  assert.deepEqual(await new Key().twice(() => result), [kept, kept]);
});
