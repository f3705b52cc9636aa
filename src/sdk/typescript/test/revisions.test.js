/** Revisions, beyond the cases of every SDK: the wrapper, and values that only JavaScript has. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { Client, RevisionConflict, Superseded, idempotent } from "hapax";
import { OPERATION, never } from "../test-support/node.js";

const numbered = (key) => ({ key: () => key, request: () => 1, revision: (event) => event.sequence });

test("revision and expect are functions of the arguments and of this", async () => {
  function expect() {
    return this.seen;
  }
  const apply = idempotent(OPERATION, { ...numbered(randomUUID()), expect }, (run) => [run.revision, run.previous ?? null]);
  assert.deepEqual(await apply.call({ seen: null }, { sequence: 0 }), [0n, null]);
  for (const sequence of [7, 7n, "007"]) assert.deepEqual(await apply.call({ seen: 0 }, { sequence }), [7n, 0n]);
  for (const [sequence, kind] of [[6, Superseded], [8, RevisionConflict]]) {
    const error = await apply.call({ seen: 0 }, { sequence }).catch((thrown) => thrown);
    assert.ok(error instanceof kind);
    assert.equal(error.current, 7n);
    assert.equal(JSON.parse(JSON.stringify(error)).answer.current, "7", "a logger can write it");
  }
});

test("what is no revision is refused before anything is sent", async () => {
  const client = new Client({ timeout_ms: 0 }); // Any call would end with Unavailable.
  const values = [-1, -1n, 2n ** 63n, String(2n ** 63n), 2 ** 53, 1.5, NaN, Infinity, true, false, [7], new Date(7)];
  values.push("", " 7", "7\n", "+7", "-1", "0x7", "1e3");
  const wrong = [...values, null, undefined].map((revision) => ({ revision }));
  for (const options of [...wrong, ...values.map((expect) => ({ revision: 99, expect }))]) {
    const refusal = new RegExp(`^TypeError: ${Object.keys(options).at(-1)} must be from 0`);
    const functions = Object.fromEntries(Object.entries(options).map(([name, value]) => [name, () => value]));
    await assert.rejects(client.call("claim", OPERATION, "k", { request: 1, ...options }), refusal);
    await assert.rejects(client.execute(OPERATION, "k", 1, never, options), refusal);
    await assert.rejects(idempotent(OPERATION, { ...numbered("k"), client, ...functions }, never)(), refusal);
  }
  const misspelled = idempotent(OPERATION, { ...numbered("k"), client, expect: (event) => event.prevous }, never);
  await assert.rejects(misspelled({ sequence: 8, previous: 7 }), /^TypeError: what expect returns must be/);
});
