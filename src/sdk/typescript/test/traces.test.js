/** The `traceparent` header: where it comes from, and which calls have it. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { OutgoingMessage } from "node:http";
import { test } from "node:test";
import { Client } from "hapax";
import { Key, OPERATION, never } from "../test-support/node.js";

const [FIRST, SECOND] = ["1", "2"].map((digit) => `00-${digit.repeat(32)}-${digit.repeat(16)}-01`);

/** Returns a function that gives the different headers of the requests since its last call. */
function watch(context, onRequest = () => {}) {
  const [{ end }, parents] = [OutgoingMessage.prototype, []];
  context.mock.method(OutgoingMessage.prototype, "end", function (body) {
    parents.push(this.getHeader("traceparent"));
    onRequest({ body });
    return end.call(this, body);
  });
  return () => [...new Set(parents.splice(0))];
}

test("every call of an execute has the trace that was current when it began", async (context) => {
  let onBeat;
  const beaten = new Promise((resolve) => (onBeat = resolve));
  const parents = watch(context, ({ body }) => body.includes('"seq":0') && onBeat());
  let current = FIRST;
  const key = new Key();
  const alive = setInterval(() => {}, 1000); // The timer of renewals does not keep the process alive.
  context.after(() => clearInterval(alive));
  const executing = new Client({ traceparent: () => current }).execute(OPERATION, key.key, 1, () => beaten, { lease_ms: 3000 });
  current = SECOND;
  await executing;
  assert.deepEqual(parents(), [FIRST]);
  assert.deepEqual([(await key.execute(1, never)).answer.first_trace, parents()], [FIRST, [undefined]]);
});

test("a listing has the trace", async (context) => {
  const parents = watch(context);
  await new Client({ traceparent: () => FIRST }).records({ operation: "sdk.typescript.none" }).next();
  assert.deepEqual(parents(), [FIRST]);
});

test("the options of a call come before the function", async (context) => {
  const [parents, client] = [watch(context), new Client({ traceparent: () => FIRST })];
  for (const [options, sent, kept] of [
    [{ trace: SECOND }, SECOND, SECOND],
    [{ trace: "request 17" }, FIRST, "request 17"],
    [{ traceparent: SECOND }, SECOND, SECOND],
    [{ traceparent: null }, undefined, null],
  ]) {
    const key = new Key();
    await client.execute(OPERATION, key.key, 1, () => 1, options);
    assert.deepEqual(parents(), [sent]);
    assert.equal((await key.execute(1, never)).answer.first_trace ?? null, kept);
    parents();
  }
});

test("a bad function fails no call", async (context) => {
  const [parents, warned] = [watch(context), once(process, "warning")];
  const invalid = [undefined, 7, "00-short", `${FIRST}\n`, FIRST.replace("1".repeat(32), "0".repeat(32))];
  for (const traceparent of [...invalid.map((given) => () => given), never]) {
    const { state } = await new Client({ traceparent }).call("get", OPERATION, new Key().key);
    assert.deepEqual([state, parents()], ["absent", [undefined]]);
  }
  assert.match((await warned)[0].message, /traceparent threw/);
  assert.throws(() => new Client({ traceparent: FIRST }), /traceparent must be a function/);
});

test("the header reaches a secure node", async () => {
  const { HAPAX_SECURE_NODE: nodes, HAPAX_SECURE_USER: security } = process.env;
  const [client, { key }] = [new Client({ nodes, security, traceparent: () => FIRST }), new Key()];
  await client.execute(OPERATION, key, 1, () => 1);
  assert.equal((await client.execute(OPERATION, key, 1, never)).answer.first_trace, FIRST);
});
