/** A web stream holds its claim until it ends. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { withIdempotency } from "hapax/fetch";
import { EVENTS, ONE, Order } from "../test-support/http.js";

for (const [name, headers, end, state] of [
  ["ends", {}, (source, reader) => source.close() ?? reader.read(), "completed"],
  ["fails", {}, (source, reader) => source.error(new Error()) ?? assert.rejects(reader.read()), "in_doubt"],
  ["is short of its length", { "content-length": "99" }, (source, reader) => source.close() ?? reader.read(), "in_doubt"],
  ["is cancelled", {}, (_, reader) => reader.cancel(), "in_doubt"],
]) {
  test(`a stream that ${name} leaves the key ${state}`, async () => {
    let source;
    const body = new ReadableStream({ start: (controller) => (source = controller).enqueue(Buffer.from("data: start\n\n")) });
    const order = new Order();
    const response = await withIdempotency(ONE, () => new Response(body, { headers: { ...EVENTS, ...headers } }))(order.request());
    const reader = response.body.getReader();
    await reader.read();
    assert.equal(await order.state({ wait_ms: 0 }), "claimed");

    await end(source, reader);
    assert.equal(await order.state({ wait_ms: 0 }), state);
  });
}

test("a large body that is complete is recorded, whether or not it is read", async () => {
  const order = new Order();
  const response = await withIdempotency(ONE, () => new Response("x".repeat(300_000)))(order.request());
  assert.deepEqual([await order.state({ wait_ms: 0 }), (await response.text()).length], ["completed", 300_000]);
});
