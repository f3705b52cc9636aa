/** What an ordinary program can get wrong without an error: joined errors, options, and its own end. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Client, NothingHappened } from "hapax";
import { withIdempotency } from "hapax/fetch";
import { ONE, Order, signal } from "../test-support/http.js";
import { Key, OPERATION } from "../test-support/node.js";

const refused = () => Object.assign(new Error("refused"), { code: "ECONNREFUSED" });
const timeout = () => new Error("timed out");
const joined = (...errors) => new AggregateError(errors);
const wrapped = (cause) => new Error("the order failed", { cause });
/** Looks everywhere, as `errors.Is` does in Go. */
const retryable = (error) =>
  error.code === "ECONNREFUSED" || [error.cause, error.error, ...(error.errors ?? [])].filter(Boolean).some(retryable);

for (const [name, error, state] of [
  ["a refusal and a timeout", joined(refused(), timeout()), "in_doubt"],
  ["a refusal and a timeout as a cause", wrapped(joined(refused(), timeout())), "in_doubt"],
  ["a timeout further down", joined(refused(), wrapped(joined(refused(), timeout()))), "in_doubt"],
  ["a suppressed timeout", Object.assign(new Error(), { name: "SuppressedError", error: refused(), suppressed: timeout() }), "in_doubt"],
  ["only refusals", joined(wrapped(refused()), new NothingHappened()), "open"],
  ["a single cause", wrapped(refused()), "open"],
  ["the addresses of one host", wrapped(joined(...[refused(), timeout()].map((it) => Object.assign(it, { syscall: "connect" })))), "open"],
]) {
  test(`an error with ${name} leaves the key ${state}`, async () => {
    const [key, order, work] = [new Key(), new Order(), () => Promise.reject(error)];
    await assert.rejects(key.execute(1, work, { retryable }), error);
    await assert.rejects(withIdempotency({ ...ONE, retryable }, work)(order.request()), error);
    assert.deepEqual([await key.state(), await order.state()], [state, state]);
  });
}

test("a client refuses options that would leave it with the default cluster or tenant", () => {
  void [new Client(), new Client({ tenant: "a", nodes: undefined })];
  assert.throws(() => new Client(process.env.HAPAX_NODES), /new Client\(\{ nodes \}\)/);
  assert.throws(() => new Client({ tennant: "a" }), /tennant is not an option/);
});

test("an address that is no URL is named, with the right form", () => {
  const message = /http:\/\/127\.0\.0\.1:7431, not "10\.0\.0\.1:7401"/;
  assert.throws(() => new Client({ nodes: "10.0.0.1:7401" }), { name: "TypeError", code: "ERR_INVALID_URL", message });
});

test("close waits for running work, but not for its own caller", async () => {
  const [client, key, running, done] = [new Client({ timeout_ms: 600_000 }), new Key(), signal(), signal()];
  const executed = client.execute(OPERATION, key.key, 1, () => client.close().then(running.resolve).then(() => done));
  await running;
  let isClosed = false;
  const closed = client.close().then(() => (isClosed = true));
  assert.deepEqual([await key.state(), isClosed], ["claimed", false]);

  done.resolve(7);
  await closed;
  assert.deepEqual([await key.state(), (await executed).value], ["completed", 7]);
});
