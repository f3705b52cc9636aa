/** Which requests are the same, against a node. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { EventEmitter } from "node:events";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { Client, Mismatch } from "hapax";
import { Key, never } from "../test-support/node.js";

class Private {
  #amount;
  constructor(amount) {
    this.#amount = amount;
  }
  get amount() {
    return this.#amount;
  }
}

const formWith = (value) => {
  const form = new FormData();
  form.append("amount", value);
  return form;
};

const CONTAINERS = {
  Map: (amount) => new Map([["amount", amount]]),
  Set: (amount) => new Set([amount]),
  FormData: (amount) => formWith(amount),
  "FormData with a file": (amount) => formWith(new Blob([String(amount)])),
  URLSearchParams: (amount) => new URLSearchParams({ amount }),
  Headers: (amount) => new Headers({ amount }),
  ArrayBuffer: (amount) => Uint32Array.of(amount).buffer,
  DataView: (amount) => new DataView(Uint32Array.of(amount).buffer),
  BigInt64Array: (amount) => BigInt64Array.of(BigInt(amount)),
  "Blob over 1 MiB": (amount) => new Blob([new Uint8Array(1 << 20), String(amount)]),
  BigInt: (amount) => 2n ** 63n + BigInt(amount === 10),
  "Map of another realm": (amount) => runInNewContext(`new Map([["amount", ${amount}]])`),
};

for (const [name, make] of Object.entries(CONTAINERS)) {
  test(`${name} counts by its content`, async () => {
    const places = [[make], [(amount) => ({ order: [make(amount)] })], [(amount) => ({ a: make(amount) }), { fields: { a: "/a" } }]];
    for (const [request, options] of places) {
      const key = new Key();
      await key.execute(request(10), () => 10, options);
      assert.equal((await key.execute(request(10), never, options)).value, 10);
      await assert.rejects(key.execute(request(9999), never, options), Mismatch);
    }
  });
}

test("a request without a faithful form throws before the claim", async () => {
  class PartlyPrivate extends Private {
    currency = "EUR";
  }
  const amounts = new WeakMap();
  class Compiled {
    constructor(amount) {
      amounts.set(this, amount);
    }
  }
  const cycle = {};
  cycle.self = cycle;
  const key = new Key();
  for (const part of [
    ...[NaN, Infinity, new Date(NaN), Symbol("a"), () => 10, cycle, /10/, new Error("10"), Promise.resolve(10), [10].values()],
    ...[new Private(10), new PartlyPrivate(10), new Compiled(10), Object.create({ amount: 10 }), { [Symbol("amount")]: 10 }],
    ...[new Response("10"), new Request("http://127.0.0.1/10"), new WeakRef({}), new Proxy(new Map(), {}), Float64Array.of(NaN)],
    ...[Object.assign([], { amount: 10 }), Object.assign(new Map(), { amount: 10 }), Object.defineProperty({}, "amount", { value: 10 })],
  ]) {
    for (const request of [part, { order: [part] }]) await assert.rejects(key.execute(request, never), TypeError);
  }
  await assert.rejects(key.execute({ order: [NaN] }, never), /"request.order.0" is NaN/);
  assert.equal(await key.state(), "absent");
});

test("records of version 0.1.0 replay, and it replays ours", async () => {
  class Empty {
    validate() {}
  }
  class Order extends EventEmitter {
    static #count = 0;
    amount = 10;
    colour = "color: #fff;";
    #check() {
      return Order.#count;
    }
    get isValid() {
      return this.#check();
    }
  }
  const requests = [{ at: new Date(0), note: undefined, list: [undefined], pdf: Buffer.from("a") }, new Empty(), new Order(), runInNewContext("({})")];
  const unchosen = [NaN, new Map(), new Private(1), () => 1].map((other) => ({ "a/b": [{ amount: 10 }], other }));
  const fields = { "the/amount": "/a~1b/0/amount", missing: "/a~1b/1" };
  for (const [request, options] of [...requests.map((one) => [one, {}]), ...unchosen.map((one) => [one, { fields }])]) {
    const [older, newer, members] = [new Key(), new Key(), JSON.stringify({ request, ...options }).slice(1, -1)];
    await older.store(members, '"result":7');
    assert.equal((await older.execute(request, never, options)).value, 7);
    await newer.execute(request, () => 8, options);
    assert.equal(JSON.parse(await newer.post("claim", members)).result, 8);
  }
});

test("a record whose request was emptied neither replays nor runs again", async () => {
  const key = new Key();
  await key.store('"request":{}', '"result":10');
  for (const request of [new Map([["amount", 9999]]), new Map()]) await assert.rejects(key.execute(request, never), Mismatch);
});

test("a BigInt is the same request as that integer from another language", async () => {
  const key = new Key();
  await key.store('"request":{"id":9007199254740993}', '"result":7');
  assert.equal((await key.execute({ id: 9007199254740993n }, never)).value, 7);
  await assert.rejects(key.execute({ id: "9007199254740993" }, never), Mismatch);
});

test("a BigInt of any size is exact", async () => {
  const key = new Key();
  await key.execute({ wei: 10n ** 30n }, () => 7);
  assert.equal((await key.execute({ wei: 10n ** 30n }, never)).value, 7);
  await assert.rejects(key.execute({ wei: 10n ** 30n + 1n }, never), Mismatch);
});

test("a pointer reaches into a container, and does not overlook hidden state", async () => {
  const fields = { id: "/id", amount: "/order/amount" };
  for (const make of [CONTAINERS.Map, CONTAINERS.URLSearchParams]) {
    const key = new Key();
    await key.execute({ id: 1, order: make(10), sent: 1 }, () => 10, { fields });
    assert.equal((await key.execute({ id: 1, order: make(10), sent: 2 }, never, { fields })).value, 10);
    await assert.rejects(key.execute({ id: 1, order: make(9999) }, never, { fields }), (error) => `${error.answer.fields}` === "amount");
  }
  for (const order of [new Private(10), new Set([10])]) await assert.rejects(new Key().execute({ id: 1, order }, never, { fields }), TypeError);
});

test("a request counts as it was when the call began", async () => {
  const [key, request] = [new Key(), { file: new Blob(["a"]), amounts: new Set([10]) }];
  const done = key.execute(request, () => 10);
  request.amounts.add(9999);
  await done;
  assert.equal((await key.get({ request: { file: new Blob(["a"]), amounts: new Set([10]) } })).result, 10);
});

test("an amount that no key lists is refused before the claim", async () => {
  class Basket extends Map {
    #amount = 10;
    total() {
      return this.#amount;
    }
  }
  const hidden = [Object.defineProperty({ currency: "eur" }, "amount", { value: 10 }), Object.assign(Object.create({ amount: 10 }), { currency: "eur" })];
  for (const request of [...hidden, new Basket()]) await assert.rejects(new Key().execute({ request }, never), TypeError);
  assert.equal((await new Key().execute(new (class extends Map {})([["amount", 10]]), () => 7)).value, 7);
});

test("each getter's value is copied before the next getter runs", async () => {
  const range = (from, to, date = new Date()) => ({
    get from() { return date.setTime(from) && date; },
    get to() { return date.setTime(to) && date; },
  });
  const [client, key] = [new Client(), randomUUID()];
  const { value } = await client.execute("sdk.typescript", key, range(1000, 9000), () => range(1000, 9000));
  assert.deepEqual(value, JSON.parse(JSON.stringify(range(1000, 9000))));
  await assert.rejects(client.execute("sdk.typescript", key, range(2000, 9000), never), Mismatch);
});
