/** Calls that are ready together. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Client, Mismatch, Unavailable } from "hapax";
import { runOf, withIdempotency } from "hapax/fetch";
import { Key, OPERATION } from "../test-support/node.js";
import { forward, gate, problem, startProxy } from "../test-support/proxy.js";

const [FIRST, SECOND] = ["1", "2"].map((digit) => `00-${digit.repeat(32)}-${digit.repeat(16)}-01`);
const keys = (count) => Array.from({ length: count }, () => new Key().key);

async function connect(context, treat) {
  const proxy = await startProxy(context, treat);
  const [client, ran] = [new Client({ nodes: proxy.url, timeout_ms: 60_000 }), []];
  return {
    ...proxy,
    client,
    ran,
    get: (key, members) => client.call("get", OPERATION, key, members),
    claim: (key, members) => client.call("claim", OPERATION, key, members),
    execute: (key) => client.execute(OPERATION, key, 1, () => (ran.push(key), key)),
    sizes: () => proxy.requests.map(({ verb, body }) => body.calls?.length ?? verb).sort(),
  };
}

test("each call gets the answer that it would get alone", async (context) => {
  const [{ claim, execute, get, verbs }, [key]] = [await connect(context), keys(1)];
  await execute(key);
  const alone = await get(key);
  const calls = [get(key), claim(key, { request: 2 }), get(key, { unknown: 1 }), execute(key)];
  const [state, mismatch, invalid, replay] = await Promise.all(calls.map((call) => call.catch((error) => error)));
  assert.deepEqual(verbs(), ["marking", "complete", "get", "batch"]);
  assert.deepEqual({ ...state, witness: null }, { ...alone, witness: null });
  assert.deepEqual([mismatch.constructor, invalid.answer.field, replay.value], [Mismatch, "unknown", key]);
});

test("executions that begin together take two requests", async (context) => {
  const [{ execute, sizes }, all] = [await connect(context), keys(64)];
  assert.deepEqual((await Promise.all(all.map(execute))).map((done) => done.value), all);
  assert.deepEqual(sizes(), [64, 64]);
});

test("calls that wait, large ones, and those of other traces or clients stay apart", async (context) => {
  const [{ claim, get, requests, sizes, url }, [waits, large]] = [await connect(context), keys(2)];
  await Promise.all([
    ...[FIRST, SECOND, null, FIRST, SECOND, null].map((traceparent) => get(String(traceparent), { traceparent })),
    new Client({ nodes: url }).call("get", OPERATION, "none"),
    claim(waits, { request: 1, wait_ms: 1 }),
    claim(large, { request: "x".repeat(20_000) }),
  ]);
  assert.deepEqual(sizes(), [2, 2, 2, "claim", "claim", "get"]);
  for (const { body, traceparent = "null" } of requests) for (const call of body.calls ?? []) assert.equal(call.key, traceparent);
});

test("the calls of a middleware go alone", async (context) => {
  const [{ client, verbs }, both, runs] = [await connect(context), gate(), []];
  const route = withIdempotency({ client, operation: OPERATION, caller: () => "m-1" }, async (request) => {
    if (runs.push(runOf(request)) === 2) both.open(Promise.all(runs.map((run) => run.checkpoint(1))));
    await both;
    return new Response("paid");
  });
  const post = (key) => route(new Request("http://shop/charges", { method: "POST", headers: { "Idempotency-Key": key } }));
  assert.deepEqual((await Promise.all(keys(2).map(post))).map(({ status }) => status), [200, 200]);
  assert.deepEqual(new Set(verbs()), new Set(["http/claim", "renew", "http/end"]));
});

test("a batch has a limited size", async (context) => {
  const { claim, sizes } = await connect(context);
  await Promise.all(keys(40).map((key) => claim(key, { request: "x".repeat(16_000) })));
  assert.deepEqual(sizes(), [32, 8]);
});

test("what a batch does not take goes alone", async (context) => {
  const leaveOneOut = ({ answer }) => ({ status: 200, answer: { answers: answer.answers.with(0, problem(413, "too_large").answer) } });
  for (const [change, alone] of [
    [leaveOneOut, 1],
    [() => problem(503, "overloaded"), 3],
    [() => ({ status: 404, answer: "no route" }), 3],
    [() => ({ status: 200, answer: { answers: [] } }), 3],
  ]) {
    const { get, verbs } = await connect(context, (request, number) => forward(request).then(number === 0 ? change : undefined));
    assert.deepEqual((await Promise.all(keys(3).map((key) => get(key)))).map(({ state }) => state), Array(3).fill("absent"));
    assert.deepEqual(verbs(), ["batch", ...Array(alone).fill("get")]);
  }
});

test("a lost batch is an unanswered send of each call", async (context) => {
  const [refused, ...others] = keys(3);
  const { client, execute, get, ran } = await connect(context, async (request, number) => {
    if (request.verb === "claim" && request.body.key === refused) return problem(403, "forbidden");
    return forward(request).then((reply) => number > 0 && reply);
  });
  await Promise.allSettled([refused, ...others].map(execute));
  await client.close();
  assert.deepEqual(ran.toSorted(), others.toSorted());
  assert.deepEqual((await Promise.all([refused, ...others].map((key) => get(key)))).map(({ state }) => state), ["open", "completed", "completed"]);
});

test("a call that runs out of time does not harm the others", async (context) => {
  const [[key], over] = [keys(1), gate()];
  const { execute, get, verbs } = await connect(context, (request) => request.verb !== "get" && over.then(() => forward(request)));
  const patient = execute(key);
  await assert.rejects(get(key, { timeout_ms: 300 }), Unavailable);
  over.open();
  assert.equal((await patient).value, key);
  assert.deepEqual(verbs().filter((verb) => verb !== "get"), ["batch", "complete"]);
});

test("a hint counts only if it names a configured node, also in a batch", async (context) => {
  const leader = await startProxy(context);
  const hints = ["localhost:1", leader.address];
  const follower = await startProxy(context, async (request) => ({ ...(await forward(request)), headers: { "Hapax-Leader": hints.shift() } }));
  const client = new Client({ nodes: [follower.url, leader.url] });
  for (let round = 0; round < 3; round += 1) await Promise.all(keys(2).map((key) => client.call("get", OPERATION, key)));
  assert.deepEqual([follower.verbs(), leader.verbs()], [["batch", "batch"], ["batch"]]);
});
