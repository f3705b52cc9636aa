/** Options, errors and context of `execute` and `idempotent`, against a node. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { Client, HapaxError, InFlight, LostLease, NothingHappened, Rejected, TryAgain, idempotent } from "hapax";
import { bodyOf } from "../bodies.cjs";
import { Key, OPERATION, client, never } from "../test-support/node.js";

class Busy extends Error {
  status = 429;
}
const throwing = (error) => () => Promise.reject(error);

test("a wrong option throws before the claim", async () => {
  const key = new Key();
  const wrong = {
    retention_ms: [1500.5, -1, "1000", NaN, Infinity, 1e30, 1000n],
    rejected: [Busy, ["Busy"], [Busy, undefined], [() => true], new Set([Busy])],
    retryable: ["Busy", true, [Busy, 429], [[Busy]], new Set([Busy])],
    wait_ms: ["5000", NaN],
    timeout_ms: ["5000", NaN],
    mark: ["false"],
    encode: ["json"],
    decode: [{}],
    lease_ms: [NaN],
    tenant: [() => "acme", Promise.resolve("acme")],
    fields: [new Map([["a", "/a"]])],
  };
  for (const [name, values] of Object.entries(wrong)) {
    for (const value of values) await assert.rejects(key.execute(1, never, { [name]: value }), TypeError, name);
  }
  for (const options of [{ lease_ms: 1500.5 }, { retention: 1 }]) await assert.rejects(key.execute(1, never, options), { reply: "invalid" });
  await assert.rejects(key.execute(1, Promise.resolve()), TypeError);
  await assert.rejects(idempotent(OPERATION, { key: () => key.key, request: () => 1 })(), TypeError);
  assert.equal(await key.state(), "absent");
  for (const options of [{ nodes: [] }, { timeout_ms: "5000" }]) assert.throws(() => new Client(options), TypeError);
});

test("the extremes of the options work", async () => {
  for (const options of [{ retention_ms: 0 }, { retention_ms: 2 ** 63 - 1024 }, { retention_ms: null, rejected: null, wait_ms: Infinity, timeout_ms: Infinity }]) {
    assert.equal((await new Key().execute(1, () => 7, options)).answer.reply, "completed");
  }
});

test("work that changes its key or options still completes its record", async () => {
  const [record, rejected] = [new Key(), [Busy]];
  const key = Buffer.from(record.key);
  const work = () => {
    key.fill(0);
    rejected[0] = null;
    throw new Busy();
  };
  await assert.rejects(client.execute(OPERATION, key, 1, work, { rejected }), Rejected);
  assert.equal(await record.state(), "completed");
});

test("no message prevents a release", async () => {
  const messages = [`${"a".repeat(149)}😀`, `${"a".repeat(510)}😀`, "😀".repeat(1000), "\ud83d", "\0\n", undefined, Object.create(null)];
  for (const message of messages) {
    const key = new Key();
    await assert.rejects(key.execute(1, throwing(Object.assign(new NothingHappened(), { message }))), TryAgain);
    assert.equal(await key.state(), "open");
  }
  const { reason } = JSON.parse((await bodyOf("release", { reason: `\ud83d${"a".repeat(506)}😀` })).text(0));
  assert.equal(reason, `\ufffd${"a".repeat(506)}`);
});

test("a retryable error releases the key and comes out as it is", async () => {
  function isBusy(error) {
    return error.status === 429;
  }
  for (const retryable of [Busy, [RangeError, Busy], isBusy, isBusy.bind(null), [async (error) => error.status === 429]]) {
    const [key, error] = [new Key(), new Busy()];
    await assert.rejects(key.execute(1, throwing(error), { retryable }), (thrown) => thrown === error);
    assert.equal((await key.execute(1, (run) => run.attempt)).value, 2);
  }
});

test("an error that is not certainly retryable releases nothing", async () => {
  const oldStyle = Object.assign(() => new Error(), { prototype: Object.create(Error.prototype) });
  for (const retryable of [RangeError, RangeError.bind(null), oldStyle, async () => false, () => assert.fail("a broken predicate")]) {
    const key = new Key();
    await assert.rejects(key.execute(1, throwing(new Busy()), { retryable }), Busy);
    assert.equal(await key.state(), "in_doubt");
  }
  await assert.rejects(new Key().execute(1, throwing(new Busy()), { retryable: Busy, rejected: [Busy] }), Rejected);
});

test("an inner refusal can be the outer one's", async () => {
  const [outer, inner] = [new Key(), new Key()];
  const work = () => inner.execute(1, throwing(new Busy()), { rejected: [Busy] });
  await assert.rejects(outer.execute(1, work, { rejected: [Rejected] }), Rejected);
  await assert.rejects(outer.execute(1, never), Rejected);
});

test("nesting on the same address fails at once", async () => {
  const [key, patient] = [new Key(), { wait_ms: Infinity }];
  const isNested = (error) => error instanceof InFlight && /nested/.test(error.message);
  const { value } = await key.execute(1, async () => {
    await assert.rejects(key.execute(1, never, patient), isNested);
    await assert.rejects(new Client().execute(OPERATION, Buffer.from(key.key), 1, never, { ...patient, tenant: "default" }), isNested);
    await new Key().execute(1, () => assert.rejects(key.execute(1, never, patient), isNested));
    return (await key.execute(1, () => "another tenant", { tenant: "acme" })).value;
  });
  assert.equal(value, "another tenant");
});

test("a wrapped method gets `this`, and options from its arguments", async () => {
  const claims = [];
  class Watched extends Client {
    call(verb, operation, key, members) {
      if (verb === "claim") claims.push([members.tenant, members.value, members.trace, members.label]);
      return super.call(verb, operation, key, members);
    }
  }
  const options = {
    client: new Watched(),
    key() {
      return this.key;
    },
    request: (order) => order.amount,
    tenant: (order) => order.merchant,
    value: (order) => `${order.amount}EUR`,
    trace() {
      return this.trace;
    },
    label: "fixed",
  };
  const charge = idempotent(OPERATION, options, function (run, order) {
    return `${this.name} ${order.merchant}`;
  });
  const shop = { key: new Key().key, name: "shop", trace: "t", charge };
  assert.deepEqual([await shop.charge({ merchant: "a", amount: 1 }), await shop.charge({ merchant: "b", amount: 2 })], ["shop a", "shop b"]);
  assert.deepEqual(claims, [["a", "1EUR", "t", "fixed"], ["b", "2EUR", "t", "fixed"]]);
});

test("each call says when it was first sent", async () => {
  const options = { client: new Client(), key: () => new Key().key, request: () => 1, first_sent_ms: (sent) => sent };
  const charge = idempotent(OPERATION, options, () => "charged");
  assert.equal(await charge(Date.now()), "charged");
  await assert.rejects(charge(1), { reply: "too_old" });
});

test("first_sent is a time or an error", async () => {
  const options = { client: new Client(), key: () => new Key().key, request: () => 1, first_sent: (sent) => sent };
  const charge = idempotent(OPERATION, options, () => "charged");
  for (const sent of [new Date(), Date.now(), new Date().toISOString()]) assert.equal(await charge(sent), "charged");
  for (const sent of [undefined, null, NaN, 1.5, new Date(NaN)]) await assert.rejects(charge(sent), TypeError);
  await assert.rejects(charge(Math.floor(Date.now() / 1000)), /not seconds/);
  await assert.rejects(charge(new Date(2020, 0)), { reply: "too_old" });
  await assert.rejects(client.call("claim", OPERATION, new Key().key, { request: 1, first_sent: NaN }), TypeError);
});

test("a lease that ended during a suspend is lost", async (context) => {
  const wallClock = Date.now;
  let jump = 0;
  context.mock.method(Date, "now", () => wallClock() + jump);
  const [hour, options] = [3_600_000, { lease_ms: 600_000, mark: false }];
  await new Key().execute(1, async (run) => {
    jump -= hour;
    assert.equal(run.signal.aborted, false, "a clock that is set back ends nothing");
    jump += 2 * hour;
    assert.ok(run.signal.reason instanceof LostLease);
    await assert.rejects(run.mark(), HapaxError);
  }, options);
  await new Key().execute(1, async ({ signal }) => {
    jump += hour;
    const alive = setTimeout(() => assert.fail("a signal that was handed on is not aborted"), 60_000);
    await once(signal, "abort");
    clearTimeout(alive);
  }, options);
});

test("operators see the class of an error, and not its message", async () => {
  const key = crypto.randomUUID();
  await assert.rejects(client.execute(OPERATION, key, 1, throwing(new Busy("card 4242"))), Busy);
  assert.equal((await client.call("get", OPERATION, key)).release_reason, "the work threw Busy");
});
