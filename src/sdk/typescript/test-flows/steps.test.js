/** Steps, arguments and the one-step form with a window, as JavaScript meets them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Client, InDoubt, InFlight, Mismatch, NothingHappened, Reject, TryAgain, flow, idempotent } from "hapax";
import { forward, gate, startProxy } from "../test-support/proxy.js";
import { BY_KEY, HOUR_MS, Provider, client, failsOnce, never, record, until } from "./support.js";

const isBlockedBy = (pattern) => (error) => error instanceof InFlight && error.answer.unfinished.blocked && pattern.test(error.message);

test("the first attempt and a later one get the same values", async () => {
  const values = [new Map([["a", 1n]]), Buffer.from([0, 255]), Buffer.alloc(0), new Date(0), undefined, "", "é😀"];
  const [seen, once] = [[], failsOnce()];
  const pay = flow("pay", BY_KEY, async (run) => {
    const got = [];
    for (const [index, value] of values.entries()) got.push(await run.step(`s${index}`, () => value));
    got.push(await run.step("coded", () => new URL("http://a/"), { encode: (url) => url.host, decode: (host) => [host] }));
    seen.push(got);
    once();
    return got[1];
  });
  await assert.rejects(pay("k"), (error) => error instanceof InFlight && error.cause instanceof RangeError);
  assert.deepEqual([await pay("k"), await pay("k")], [values[1], values[1]]);
  assert.deepEqual(seen, Array(2).fill([...values.slice(0, 3), "1970-01-01T00:00:00.000Z", null, "", "é😀", ["a"]]));
});

test("a change to a step's result is not stored", async () => {
  const once = failsOnce();
  const pay = flow("pay", BY_KEY, async (run) => {
    const list = await run.step("list", () => [1]);
    list.push(2);
    once();
    return list;
  });
  await assert.rejects(pay("k"), InFlight);
  assert.deepEqual(await pay("k"), [1, 2]);
});

test("of two steps at once, neither begins", async () => {
  const pay = flow("pay", BY_KEY, (run) => Promise.allSettled([run.step("a", never), run.step("b", never)]));
  await assert.rejects(pay("k"), { name: "TypeError", message: /b began while a was running/ });
  assert.notEqual((await record()).state, "completed");
});

test("a step beside a running one blocks the flow, and the end of the first is kept", async () => {
  const [begun, ended] = [gate(), gate()];
  const pay = flow("pay", BY_KEY, async (run) => {
    run.step("a", () => (begun.open(), ended));
    await begun;
    run.step("b", never);
    ended.open(1);
  });
  await assert.rejects(pay("k"), isBlockedBy(/await each/));
  assert.deepEqual((await record()).flow.steps.map(({ name, status }) => [name, status]), [["a", "success"]]);
});

test("a step that is not awaited blocks its flow, and its end is kept", async () => {
  const [mails, once] = [[], failsOnce(new NothingHappened("refused"))];
  const pay = flow("pay", BY_KEY, async (run) => {
    await run.step("psp", () => 1);
    run.step("mail", () => (once(), mails.push("sent")));
    return "paid";
  });
  await assert.rejects(pay("k"), isBlockedBy(/mail has failed, and was not awaited/));
  for (const _ of "12") await assert.rejects(pay("k"), isBlockedBy(/mail was not awaited/), _);
  assert.deepEqual(mails, ["sent"]);
});

test("a flow does not complete past a step that has lost a race", async () => {
  const [begun, ended, charges] = [gate(), gate(), []];
  const pay = flow("pay", BY_KEY, async (run) => {
    const charging = run.step("psp", (key) => (charges.push(key), begun.open("not paid"), ended));
    const result = await Promise.race(run.attempt === 1 ? [charging, begun] : [charging]);
    setImmediate(ended.open, "paid");
    return result;
  });
  await assert.rejects(pay("k"), /stopped waiting for the step psp/);
  assert.equal((await record()).flow.blocked, false);
  assert.deepEqual([await pay("k"), charges.length], ["paid", 1]);
});

test("no step follows a failure that nobody has seen", async () => {
  const failed = gate();
  const pay = flow("pay", BY_KEY, async (run) => {
    await run.step("psp", () => 1);
    run.step("mail", () => (setImmediate(failed.open), Promise.reject(new NothingHappened())));
    await failed;
    await run.step("next", never);
  });
  await assert.rejects(pay("k"), isBlockedBy(/was not awaited/));
});

test("a step after the end of its flow does not run", async () => {
  let kept;
  await flow("pay", BY_KEY, (run) => void (kept = run))("k");
  await assert.rejects(kept.step("late", never), /after its flow had returned/);
});

test("a caught mistake stops the attempt", async () => {
  const mistakes = [
    (run) => run.step("a", never, { repeat_within: HOUR_MS }),
    (run) => run.step("a", never, { repeat_within_ms: "23h" }),
    (run) => run.step("a", never, { lookup: never }),
    (run) => run.step("a", Promise.resolve()),
    (run) => run.step("no name", never),
    (run) => run.read("a", never, { retryable: Error }),
    (run) => run.transaction("a", {}, never),
    (run) => run.step("a", () => 1, { decode: never }),
  ];
  const pay = flow("pay", BY_KEY, async (run, key) => {
    await run.step("psp", () => 1);
    await mistakes[key](run).catch(() => undefined);
    await run.step("fallback", never).catch(() => undefined);
  });
  for (const key of Object.keys(mistakes)) await assert.rejects(pay(key), isBlockedBy(/./), String(mistakes[key]));
});

test("one call's word in Promise.all does not close a step", async () => {
  async function refused() {
    await undefined;
    throw new NothingHappened();
  }
  const pay = flow("pay", BY_KEY, (run) => run.step("both", async () => await Promise.all([refused(), 1])));
  await assert.rejects(pay("k"), InDoubt);
});

test("rejected and retryable say what an error of a step means", async () => {
  const fail = (error) => () => Promise.reject(error);
  const options = { rejected: [RangeError], retryable: SyntaxError };
  const pay = flow("pay", BY_KEY, async (run) => {
    await assert.rejects(run.step("a", fail(new SyntaxError()), options), (it) => it instanceof TryAgain && it.cause instanceof SyntaxError);
    await run.step("b", fail(new RangeError("declined")), options);
  });
  for (const _ of "12") await assert.rejects(pay("k"), { name: "Rejected", value: { error: "RangeError", message: "declined" } }, _);
});

test("the refusal of a step that is returned as a part ends the flow", async () => {
  const pay = flow("pay", BY_KEY, (run) => ({ paid: run.step("psp", () => Promise.reject(new Reject("no"))) }));
  await assert.rejects(pay("k"), { name: "Rejected", value: "no" });
});

test("a result without a form blocks the flow, and its step does not run again", async () => {
  let calls = 0;
  const pay = flow("pay", BY_KEY, (run) => run.step("a", () => ((calls += 1), new Error())).catch(() => "caught"));
  for (const _ of "12") await assert.rejects(pay("k"), InFlight, _);
  assert.deepEqual([calls, (await record()).flow.steps[0].status], [1, "spent"]);
});

test("arguments that a worker would not get back are refused before the claim", async () => {
  class Order {
    id = 1;
  }
  const pay = flow("pay", { key: () => "k", request: () => 1 }, never);
  for (const argument of [{ at: new Date() }, new Order(), [() => 1], { text: "a".repeat(129 << 10) }]) {
    await assert.rejects(pay(argument), { name: "TypeError", message: /`resume`/ });
  }
  assert.equal((await record()).state, "absent");
});

test("a retry gets the first arguments, and another request is a mismatch", async () => {
  const once = failsOnce();
  const pay = flow("pay", { ...BY_KEY, request: (_key, amount) => amount }, async (run, ...args) => {
    await run.step("a", () => 1);
    once();
    return [args.length, args[2] === undefined, args[3], run.started <= new Date()];
  });
  await assert.rejects(pay("k", 5, undefined, new Set([1n])), InFlight);
  await assert.rejects(pay("k", 6), Mismatch);
  assert.deepEqual(await pay("k", 5, "later"), [4, true, new Set([1n]), true]);
});

test("a flow refuses the options of steps, and a call without a key", async () => {
  assert.throws(() => flow("pay", { ...BY_KEY, repeat_within_ms: 1 }, never), /give each step its own/);
  assert.throws(() => flow("pay", { key: undefined }, never), /key must be/);
  await assert.rejects(flow("pay", {}, never)(), /only_flows/);
});

test("a begin whose answer is lost leaves no doubt", async (t) => {
  let isCut = true;
  const proxy = await startProxy(t, async (request) => {
    const answer = await forward(request);
    return isCut && JSON.stringify(request.body).includes('"begin"') ? undefined : answer;
  });
  const behind = new Client({ nodes: proxy.url, tenant: client._tenant });
  const mails = [];
  const pay = flow("pay", { ...BY_KEY, client: behind, lease_ms: 1000 }, (run) => run.step("mail", () => mails.push("sent")));
  await assert.rejects(pay("k"), InFlight);
  assert.deepEqual(mails, []);
  await until(async () => (await record()).state === "in_doubt");
  isCut = false;
  await until(async () => (await record()).state !== "in_doubt");
  assert.deepEqual([await pay("k"), mails], [1, ["sent"]]);
});

test("a flow of n steps makes n + 2 calls", async (t) => {
  const proxy = await startProxy(t);
  const pay = flow("pay", { ...BY_KEY, client: new Client({ nodes: proxy.url, tenant: client._tenant }) }, async (run) => {
    for (const name of "abc") await run.step(name, () => name);
  });
  await pay("k");
  assert.deepEqual(proxy.verbs(), ["claim", "step", "step", "step", "step"]);
});

test("work with a window runs again with the same key", async () => {
  const [provider, lose] = [new Provider(), failsOnce()];
  const pay = idempotent("pay", { ...BY_KEY, repeat_within_ms: HOUR_MS }, (run) => [provider.charge(run.stepKey), lose()][0]);
  await assert.rejects(pay("k"), RangeError);
  assert.deepEqual([await pay("k"), await pay("k"), provider.calls.length], [{ receipt: 1 }, { receipt: 1 }, 2]);
});

test("a doubt has the key that its work got, and names its holder", async () => {
  const keys = [];
  const work = (run) => (keys.push(run.stepKey), Promise.reject(new RangeError()));
  const lookUp = (doubt) => void keys.push(doubt.stepKey);
  await assert.rejects(client.execute("pay", "k", 1, work), RangeError);
  await assert.rejects(client.execute("pay", "k", 1, never, { recover: lookUp, recover_after_ms: 0 }), InDoubt);
  await client.reconcile("pay", lookUp, { after_ms: 0 });
  assert.match(keys[0], /^[0-9a-f-]{36}$/);
  assert.deepEqual(keys, Array(3).fill(keys[0]));
  assert.match(JSON.stringify((await record()).holder), new RegExp(`, pid ${process.pid}"`));
});

test("reconcile leaves a flow alone", async () => {
  await assert.rejects(flow("pay", BY_KEY, (run) => run.step("mail", never))("k"), InDoubt);
  const { unknown, failed } = await client.reconcile("pay", never, { after_ms: 0 });
  assert.deepEqual([unknown, failed], [1, 0]);
});
