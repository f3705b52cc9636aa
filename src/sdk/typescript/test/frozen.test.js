/** Three real nodes, one of them frozen. `src/sdk/check` runs this file once it has started them. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { Client } from "hapax";

const { HAPAX_THREE_NODES: nodes, HAPAX_THREE_PIDS: pids } = process.env;

test("200 concurrent calls succeed while the client's node is frozen", { skip: !nodes }, async () => {
  const [client, frozen, prefix, ran] = [new Client({ nodes }), Number(pids.split(",")[0]), randomUUID(), []];
  const numbers = Array.from({ length: 200 }, (_, number) => number);
  const charge = (number) => client.execute("sdk.typescript", `${prefix}-${number}`, number, () => (ran.push(number), number));
  await client.call("get", "sdk.typescript", prefix);
  process.kill(frozen, "SIGSTOP");
  try {
    for (const replayed of [false, true]) {
      const outcomes = await Promise.allSettled(numbers.map(charge));
      assert.deepEqual(outcomes.filter(({ reason }) => reason).map(({ reason }) => String(reason)), []);
      assert.deepEqual(outcomes.map(({ value }) => [value.value, value.replayed]), numbers.map((number) => [number, replayed]));
    }
  } finally {
    process.kill(frozen, "SIGCONT");
  }
  assert.deepEqual(ran.sort((a, b) => a - b), numbers);
});
