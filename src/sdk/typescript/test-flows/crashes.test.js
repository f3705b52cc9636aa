/** A crash and a freeze at each place of each kind of step. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InDoubt, InFlight, NothingHappened, Reject, flow } from "hapax";
import { crashEverywhere } from "hapax/testing";
import { BY_KEY, DATABASES, HOUR_MS, Provider, freeze } from "./support.js";

const placesOf = (name) => [`before ${name} is recorded as begun`, `before ${name}`, `after ${name}`];
const PLACES = [
  ...["before row", "before row commits", "after row"],
  ...["price", "psp", "bank", "mail"].flatMap(placesOf),
  "before the flow is recorded as ended",
];

async function payment(t, open, lookup_after_ms) {
  const [{ database, insert, entries }, psp, bank, mails, caught] = [await open(t), new Provider(), [], [], []];
  function lookup(key) {
    if (!bank.includes(key)) throw new NothingHappened();
    return "sent";
  }
  const pay = flow("pay", BY_KEY, async (run, key) => {
    try {
      await run.transaction("row", database, (db) => insert(db, key));
      await run.read("price", () => 5);
      await run.step("psp", psp.charge, { repeat_within_ms: HOUR_MS });
      await run.step("bank", (stepKey) => (bank.push(stepKey), "sent"), { lookup, lookup_after_ms });
      return await run.step("mail", () => (mails.push(key), "paid"));
    } catch (error) {
      caught.push(error);
      throw error;
    }
  });
  const effects = async () => [(await entries()).length, psp.charges.size, bank.length, mails.length];
  return { pay, effects, caught };
}

for (const [kind, open] of Object.entries(DATABASES)) {
  test(`${kind}: each effect happens once, wherever the flow crashes`, async (t) => {
    const { pay, effects, caught } = await payment(t, open, HOUR_MS);
    let count = 0;
    const crashes = await crashEverywhere(pay, () => pay(`k${(count += 1)}`), async () => {
      assert.deepEqual([await effects(), await pay(`k${count}`)], [Array(4).fill(count), "paid"]);
    });
    assert.deepEqual(crashes.map(({ place }) => place), PLACES);
    assert.deepEqual(crashes.filter(({ stepInDoubt }) => stepInDoubt === "mail").map(({ place }) => place), PLACES.slice(-3));
    assert.deepEqual(caught, []);
  });
}

test("it finds an effect between steps, and a call that runs nothing", async () => {
  let [count, effects] = [0, 0];
  const pay = flow("pay", BY_KEY, async (run) => {
    await run.step("a", () => 1);
    effects += 1;
  });
  const crashing = crashEverywhere(pay, () => pay(`k${(count += 1)}`), () => assert.equal(effects, count));
  await assert.rejects(crashing, /after a crash before the flow is recorded as ended: AssertionError/);
  await assert.rejects(crashEverywhere(pay, () => pay("k1"), assert.fail), /a new key each time/);
});

test("it follows a flow that ends in a refusal", async () => {
  let count = 0;
  const pay = flow("pay", BY_KEY, (run) => run.step("a", () => Promise.reject(new Reject(Buffer.from([255])))));
  const check = () => assert.rejects(pay(`k${count}`), { name: "Rejected", value: Buffer.from([255]) });
  assert.equal((await crashEverywhere(pay, () => pay(`k${(count += 1)}`), check)).length, 2);
});

// A lookup's wait must outlast a freeze before its call. A freeze before a commit is a test of transactions.
for (const place of PLACES.filter((it) => it !== "before bank" && it !== "before row commits")) {
  test(`a holder that freezes ${place}, and wakes after its successor, repeats nothing`, async (t) => {
    const { pay, effects } = await payment(t, DATABASES.pool, 0);
    const holder = freeze(pay, place);
    const old = pay("k").catch((error) => error);
    await holder.lapse();
    const successor = await pay("k").catch((error) => error);
    assert.ok(PLACES.slice(-3).includes(place) ? successor instanceof InDoubt : successor === "paid", String(successor));

    holder.wake();
    const woken = await old;
    assert.ok(woken === "paid" || woken instanceof InFlight, String(woken));
    assert.deepEqual([await pay("k"), await effects()], ["paid", [1, 1, 1, 1]]);
  });
}
