/** The mark within the claim, and how a claim is given up. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { promisify } from "node:util";
import { Client, InDoubt, Unavailable } from "hapax";
import { GiveUps } from "../give-ups.cjs";
import { Sends } from "../sends.cjs";
import { Key, OPERATION, client as direct, never } from "../test-support/node.js";
import { forward, gate, problem, startProxy } from "../test-support/proxy.js";

const FORBIDDEN = problem(403, "forbidden");
const LEASE_MS = 1000;

async function connect(context, treat) {
  const proxy = await startProxy(context, treat);
  const client = new Client({ nodes: proxy.url });
  /** Its result is whether the record was marked when the work ran. */
  const run = async (key, options) => (await client.execute(OPERATION, key.key, 1, async () => (await key.get()).marked, options)).value;
  return { ...proxy, client, run };
}

const assertFree = async (key) => assert.equal((await key.execute(1, () => 7, { wait_ms: 0 })).replayed, false);

test("a lost grant is recovered, and runs once with two writes", async (context) => {
  const { client, requests, run, verbs } = await connect(context, (request, number) => forward(request).then((it) => number > 0 && it));
  assert.equal(await run(new Key()), true);
  await client.close();
  assert.deepEqual(verbs(), ["marking", "marking", "complete"]);
  assert.deepEqual([requests[0].body, requests[0].body.wait_ms], [requests[1].body, undefined]);
});

test("a slow clock gets plain claims", async (context) => {
  const wallClock = Date.now;
  context.mock.method(Date, "now", () => wallClock() - 3_600_000);
  const { requests, run, verbs } = await connect(context);
  assert.deepEqual([await run(new Key()), await run(new Key())], [true, true]);
  assert.deepEqual(verbs(), ["marking", "claim", "renew", "complete", "claim", "renew", "complete"]);
  const { nonce, not_after_ms, mark } = requests[1].body;
  assert.deepEqual([nonce, not_after_ms, mark], [requests[0].body.nonce, undefined, false]);
});

test("a waiter marks apart", async (context) => {
  const key = new Key();
  const { token } = await direct.call("claim", OPERATION, key.key, { request: 1 });
  const { requests, run, verbs } = await connect(context, async (request, number) => {
    if (number === 1) await direct.call("release", OPERATION, key.key, { token });
    return forward(request);
  });
  assert.equal(await run(key), true);
  assert.deepEqual(verbs(), ["marking", "claim", "renew", "complete"]);
  const { nonce, wait_ms, not_after_ms, mark } = requests[1].body;
  assert.deepEqual([nonce, wait_ms > 0, not_after_ms, mark], [requests[0].body.nonce, true, undefined, false]);
});

test("the options of a call can rule the mark out", async (context) => {
  const { run, verbs } = await connect(context);
  await assert.rejects(run(new Key(), { not_after_ms: 1 }), { reply: "too_late" });
  assert.equal(await run(new Key(), { mark: false }), false);
  assert.deepEqual(verbs(), ["claim", "claim", "complete"]);
});

test("a caller that times out leaves no doubt", async (context) => {
  const [key, granted] = [new Key(), gate()];
  const { client, requests } = await connect(context, async (request) => {
    if (request.verb === "release") return granted.then(() => forward(request));
    granted.open(await forward(request));
    return gate();
  });
  await assert.rejects(client.execute(OPERATION, key.key, 1, never, { timeout_ms: 300 }), Unavailable);
  await client.close();
  assert.equal(new Set(requests.map(({ body }) => body.nonce)).size, 1);
  await assertFree(key);
});

test("a claim that arrives after the first release is freed", async (context) => {
  const [key, replies, freed] = [new Key(), [], gate()];
  const { requests, run } = await connect(context, async (request, number) => {
    if (request.verb === "claim") return number > 0 && FORBIDDEN;
    const reply = await forward(request);
    reply.answer.witness.time_ms = requests[0].body.not_after_ms + replies.length;
    if (replies.push(reply.answer.reply) === 1) replies.push((await forward(requests[0])).answer.marked);
    else freed.open();
    return reply;
  });
  await assert.rejects(run(key), { reply: "forbidden" });
  await freed;
  assert.deepEqual(replies, ["fenced", true, "released"]);
  await assertFree(key);
});

/** The first claim loses its answer, and its copy finds the key in doubt. `refusal` answers the first release. */
function loseAnswerUntilDoubt(context, key, refusal) {
  return connect(context, async (request, number) => {
    if (refusal && number === 2) return refusal;
    const reply = await forward(request);
    if (number === 0) return assert.rejects(direct.call("claim", OPERATION, key.key, { request: 1, wait_ms: 30_000 }), InDoubt);
    if (request.verb === "release" && number > 2) reply.answer.witness.time_ms = Number.MAX_SAFE_INTEGER;
    return reply;
  });
}

test("the doubt of a lost grant is not reported", async (context) => {
  const key = new Key();
  const { client, run, verbs } = await loseAnswerUntilDoubt(context, key);
  await assert.rejects(run(key, { lease_ms: LEASE_MS }), { name: "Unavailable", reply: "ended" });
  await assertFree(key);
  await client.close();
  assert.deepEqual(verbs(), ["marking", "marking", "release", "release"]);
});

test("a doubt that may be another's is reported", async (context) => {
  const key = new Key();
  await assert.rejects(key.execute(1, () => Promise.reject(new RangeError())), RangeError);
  for (const refusal of [undefined, FORBIDDEN]) {
    const { client, run, verbs } = await loseAnswerUntilDoubt(context, key, refusal);
    for (let count = 0; count < 2; count += 1) {
      await assert.rejects(run(key), InDoubt);
      await client.close();
    }
    assert.deepEqual(verbs(), ["marking", "marking", "release", "release", "marking"]);
  }
});

test("a claim without any effect is not released", async (context) => {
  const { client, run, verbs } = await connect(context, (_, number) => (number === 0 ? problem(503, "unavailable") : FORBIDDEN));
  await assert.rejects(run(new Key()), { reply: "forbidden" });
  await client.close();
  assert.deepEqual(verbs(), ["marking", "marking"]);
  for (const [cause, mayHaveEffect] of [[{ syscall: "connect" }, false], [{ syscall: "read" }, true]]) {
    const sends = new Sends();
    await assert.rejects(sends.count(() => Promise.reject(Object.assign(new Error(), cause))));
    assert.equal(sends.mayHaveEffect, mayHaveEffect);
  }
});

test("give-ups count until they are past their time or refused, which is reported", async () => {
  const [giveUps, answered, warned] = [new GiveUps(), gate(), once(process, "warning")];
  const address = { tenant: "default", operation: OPERATION, key: "k" };
  for (let count = 1; count < 1024; count += 1) giveUps.add(address, () => answered, 5);
  assert.equal(giveUps.isFull, false);
  giveUps.add(address, () => answered.then(() => Promise.reject(FORBIDDEN)), 5);
  assert.equal(giveUps.isFull, true);
  answered.open({ reply: "fenced", witness: { time_ms: 6 } });
  await giveUps.drain(60_000);
  assert.equal(giveUps.isFull, false);
  assert.match((await warned)[0].message, /"k" of default may end in doubt: .* forbidden/);
});

test("an unfinished give-up does not keep the process alive", async (context) => {
  const early = problem(409, "fenced", { witness: { time_ms: 0 } });
  const { url, verbs } = await startProxy(context, ({ verb }, number) => number > 0 && (verb === "claim" ? FORBIDDEN : early));
  const text = `new (require("hapax").Client)({ nodes: "${url}" }).execute("a", "k", 1, () => 1).catch(() => {})`;
  await promisify(execFile)(process.execPath, ["-e", text], { cwd: import.meta.dirname });
  assert.deepEqual(verbs(), ["marking", "marking", "release"]);
});
