/** `recover` and `reconcile`. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { Client, InDoubt, NothingHappened, Reject, Spent, idempotent } from "hapax";
import { Key, OPERATION, client, never } from "../test-support/node.js";

const crash = () => Promise.reject(new RangeError());
const nothingHappened = () => Promise.reject(new NothingHappened());
const declined = () => Promise.reject(new Reject("declined"));
const asking = (recover, more) => ({ recover, recover_after_ms: 0, ...more });

async function keyInDoubt(work = crash) {
  const key = new Key();
  await assert.rejects(key.execute(1, work), RangeError);
  return key;
}

test("recover gets the doubt, the arguments and this", async () => {
  const [key, seen] = [await keyInDoubt((run) => run.checkpoint(7n).then(crash)), []];
  const { token, since_ms } = await key.get();
  const { step_key: stepKey } = await key.execute(1, never).catch((error) => error.answer);
  function recover(...args) {
    seen.push(this, ...args);
    return "found";
  }
  const shop = { charge: idempotent(OPERATION, asking(recover, { key: (id) => id, request: () => 1 }), never) };
  assert.deepEqual([await shop.charge(key.key), await shop.charge(key.key)], ["found", "found"]);
  const doubt = { tenant: "default", operation: OPERATION, key: key.key, token, attempt: 1, since: new Date(since_ms) };
  assert.deepEqual(seen, [shop, { ...doubt, stepKey, checkpoint: 7n }, key.key]);
});

test("a recovered result is stored as the work's would be", async () => {
  const recovered = async (...options) => (await (await keyInDoubt()).execute(1, never, asking(...options))).value;
  assert.deepEqual(await recovered(() => new Map([["paid", Promise.resolve(1n)]])), new Map([["paid", 1n]]));
  assert.deepEqual([...(await recovered(() => [1, 2].values()))], [1, 2]);
  assert.deepEqual(await recovered(() => new Date(5), { encode: Number, decode: (ms) => new Date(ms) }), new Date(5));
  await assert.rejects(recovered(() => "x".repeat(300_000)), Spent);
  await assert.rejects(recovered(declined, { encode: never }), { name: "Rejected", value: "declined" });
});

test("of racing callers that find nothing, one runs the work", async () => {
  const [key, ran] = [await keyInDoubt(), []];
  const calls = Array.from({ length: 8 }, () => key.execute(1, (run) => ran.push(run.attempt), asking(nothingHappened)));
  assert.deepEqual([(await Promise.all(calls)).map(({ value }) => value), ran], [Array(8).fill(1), [2]]);
});

test("anything less than an answer leaves the doubt", async () => {
  const key = await keyInDoubt();
  const vague = [undefined, null, false, 0, "", NaN, [], [].values(), new NothingHappened(), NothingHappened];
  vague.push({}, new Map(), new Set(), Buffer.of(), new Response("", { status: 404 }), { status: 404, headers: {}, data: "" });
  for (const recover of [...vague.map((value) => () => value), crash, () => ({ part: nothingHappened() })]) {
    await assert.rejects(key.execute(1, never, asking(recover, { retryable: Error, rejected: [Error] })), InDoubt);
  }
  await assert.rejects(key.execute(1, never, asking(nothingHappened, { recover_after_ms: 3_600_000 })), InDoubt);
});

test("if the resolve is refused, recover is not asked again and the work does not run", async (t) => {
  const [{ key }, recover] = [await keyInDoubt(), t.mock.fn(nothingHappened)];
  const faulty = new Client({ nodes: `${process.env.HAPAX_FAULTY_PROXY}/${randomUUID()}/resolve:conflict*` });
  await assert.rejects(faulty.execute(OPERATION, key, 1, never, asking(recover)), InDoubt);
  assert.equal(recover.mock.callCount(), 1);
});

test("the time in doubt has no default", async () => {
  for (const options of [{ recover: never }, { recover_after_ms: 0 }, asking(never, { recover_after_ms: -1 })]) {
    await assert.rejects(new Key().execute(1, never, options), TypeError);
  }
  await assert.rejects(client.reconcile(OPERATION, never), /after_ms/);
});

test("reconcile counts each key, in the tenants below its own too", async () => {
  const [operation, claim] = [`sdk.${randomUUID()}`, { tenant: "default/m-1", label: "till 3", value: "12.34EUR" }];
  const lookUps = {
    found: ({ tenant, label, value, releaseReason }) => ({ tenant, label, value, releaseReason }),
    declined,
    absent: nothingHappened,
    unknown: () => null,
    failing: crash,
    raced: ({ tenant, key, token }) =>
      client.call("resolve", operation, key, { tenant, token, verdict: "release", reason: "first" }),
  };
  for (const key of Object.keys(lookUps)) await assert.rejects(client.execute(operation, key, 1, crash, claim), RangeError);
  const reconcile = (after_ms) => client.reconcile(operation, (doubt) => lookUps[doubt.key](doubt), { after_ms });
  assert.deepEqual(await reconcile(3_600_000), { completed: 0, released: 0, unknown: 0, not_due: 6, changed: 0, failed: 0 });
  const counts = await reconcile(0);
  assert.deepEqual(counts, { completed: 2, released: 1, unknown: 1, not_due: 0, changed: 1, failed: 1 });
  assert.deepEqual(counts.released_keys.map(({ tenant, key, label }) => [tenant, key, label]), [[claim.tenant, "absent", claim.label]]);
  const { value } = await client.execute(operation, "found", 1, never, claim);
  assert.deepEqual(value, { ...claim, releaseReason: "the work threw RangeError" });
});
