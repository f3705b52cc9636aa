/** The claim of a middleware carries the mark. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "hapax";
import { withIdempotency } from "hapax/fetch";
import { HOOK, ONE, Order, warningsOf } from "../test-support/http.js";
import { forward, problem, startProxy } from "../test-support/proxy.js";

const changed = async (request, members) => {
  const { status, answer } = await forward(request);
  return { status, answer: { ...answer, ...members } };
};

const markOf = ({ mark }) => ({ true: "+mark", false: "-mark" })[mark] ?? "";

/** The handler responds with the state of the mark. */
async function routeBehind(t, treat = forward, options = ONE) {
  // This time ends the repetition, which would outlive the test.
  const { url, requests } = await startProxy(t, (it) => (it.verb === "http/release" ? changed(it, { witness: { time_ms: 2 ** 50 } }) : treat(it)));
  const client = new Client({ nodes: url });
  const handle = async (request) => {
    const record = await new Client().call("get", options.operation ?? "http", request.headers.get("idempotency-key"));
    return new Response(String(record.marked));
  };
  const route = withIdempotency({ ...options, client }, handle);

  const post = async (init) => (await route(new Order().request(init))).text();
  return { client, route, post, verbs: () => requests.map(({ verb, body }) => verb + markOf(body)) };
}

/** Loses the answer to the first claim with the mark, and answers its copy with this refusal. */
function losing(refusal) {
  const script = [(request) => forward(request).then(() => undefined), () => refusal];
  return (request) => ((request.body.not_after_ms && script.shift()) || forward)(request);
}

test("a request is two calls unless it is large", async (t) => {
  const { post, verbs } = await routeBehind(t);
  assert.deepEqual([await post(), await post({ body: "x".repeat(20_000) })], ["true", "true"]);
  assert.deepEqual(verbs(), ["http/claim+mark", "http/end", "http/claim-mark", "renew+mark", "http/end"]);
});

test("a delivery that may run again is not marked", async (t) => {
  const { post, verbs } = await routeBehind(t, forward, { ...HOOK, on_failure: "retry" });
  assert.deepEqual([await post(), verbs()], ["false", ["http/claim-mark", "http/end"]]);
});

test("a mark that comes too late is set apart", async (t) => {
  const { post, verbs } = await routeBehind(t, (request) => (request.body.not_after_ms ? problem(409, "too_late") : forward(request)));
  assert.deepEqual([await post(), verbs()], ["true", ["http/claim+mark", "http/claim-mark", "renew+mark", "http/end"]]);
});

test("a lost grant is given up", async (t) => {
  warningsOf(t);
  const { client, route, verbs } = await routeBehind(t, losing(problem(403, "forbidden")));
  const order = new Order();
  assert.equal((await route(order.request())).status, 503);
  await client.close();
  assert.deepEqual([verbs(), await order.state()], [["http/claim+mark", "http/claim+mark", "http/release"], "open"]);
});

test("the key of an unprotected run is not released", async (t) => {
  warningsOf(t);
  const mute = (request) => (request.body.not_after_ms ? forward(request).then(() => undefined) : forward(request));
  const { client, post, verbs } = await routeBehind(t, mute, { ...ONE, unavailable: "pass" });
  assert.equal(await post(), "true");
  await client.close();
  assert.deepEqual(new Set(verbs()), new Set(["http/claim+mark"]));
});

test("the doubt of a lost grant is freed", async (t) => {
  const { client, post } = await routeBehind(t, losing(problem(409, "in_doubt", { http: { status: 409, headers: [], body: "" } })));
  assert.equal(await post(), "true");
  await client.close();
});

test("closing the client waits until a running request is recorded", async () => {
  const [client, order, events] = [new Client(), new Order(), []];
  let closed;
  const route = withIdempotency({ ...ONE, client }, async (request) => {
    const key = request.headers.get("idempotency-key");
    closed = client.close().then(async () => {
      events.push("closed");
      events.push((await new Client().call("get", "http", key)).state);
    });
    await new Client().call("get", "http", key);
    events.push("handled");
    return new Response("paid");
  });

  await route(order.request());
  await closed;
  assert.deepEqual(events, ["handled", "closed", "completed"]);
});
