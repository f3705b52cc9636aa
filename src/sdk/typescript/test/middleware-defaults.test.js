/** What all middleware does with no safety option. A ledger of effects judges it. */
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Client, NothingHappened } from "hapax";
import { withIdempotency } from "hapax/fetch";
import { HOOK, ONE, Order, warningsOf } from "../test-support/http.js";
import { Key, client, never } from "../test-support/node.js";
import { problem, startProxy } from "../test-support/proxy.js";

const CHALLENGE = { status: 401, headers: { "www-authenticate": "Bearer" } };
const STRIPE = { ...ONE, webhook: "stripe", operation: "hooks.stripe" };

/** A route that pays, and then responds. */
function shop(options, respond = () => new Response("paid")) {
  const ledger = [];
  return { ledger, route: withIdempotency(options, () => ledger.push("charge") && respond()) };
}

/** The statuses of a request and its retry, and how often it paid. */
async function twice({ ledger, route }, init, order = new Order()) {
  const post = () => route(order.request(init)).then((response) => response.status, () => 500);
  return [await post(), await post(), ledger.length];
}

for (const [status, retry] of [[404, 404], [409, 409], [429, 409], [503, 409], [401, 401], [403, 403], [413, 413]]) {
  test(`a ${status} after the payment does not pay again`, async () => {
    assert.deepEqual(await twice(shop(ONE, () => new Response(null, { status }))), [status, retry, 1]);
  });
}

test("a challenge releases the key, unless the handler has made a claim", async () => {
  assert.deepEqual(await twice(shop(ONE, () => new Response(null, CHALLENGE))), [401, 401, 2]);
  const inner = withIdempotency(ONE, () => new Response());
  for (const claim of [() => new Key().execute(1, () => 7), () => inner(new Order().request())]) {
    const [status, , charges] = await twice(shop(ONE, () => claim().then(() => new Response(null, CHALLENGE))));
    assert.deepEqual([status, charges], [401, 1]);
  }
});

test("a step of Promise.all does not release a request", async () => {
  async function fee() {
    await nextTurn();
    throw new NothingHappened();
  }
  assert.deepEqual(await twice(shop(ONE, () => Promise.all([fee()]))), [500, 409, 1]);
});

test("every unsafe method with a key pays once", async () => {
  for (const options of [ONE, { ...ONE, methods: ["POST"] }, { ...ONE, methods: ["POST"], key_from: "json:/id" }]) {
    for (const method of ["PUT", "DELETE"]) assert.deepEqual(await twice(shop(options), { method }), [200, 200, 1]);
  }
});

test("a gRPC call with a key is refused, unless it is exempt", async () => {
  const init = { headers: { "content-type": "application/grpc", te: "trailers" } };
  assert.deepEqual(await twice(shop(ONE), init), [400, 400, 0]);
  assert.deepEqual(await twice(shop({ ...ONE, exempt: () => true }), init), [200, 200, 2]);
});

test("a renewed token does not pay again", async (t) => {
  const warnings = warningsOf(t);
  const [{ ledger, route }, order] = [shop({ caller: (request) => request.headers.get("authorization") }), new Order()];
  for (const exp of [1, 2]) {
    const authorization = `Bearer e30.${Buffer.from(JSON.stringify({ sub: "m-1", exp })).toString("base64url")}.c2ln`;
    assert.equal((await route(order.request({ headers: { authorization } }))).status, 400);
  }
  assert.deepEqual([ledger, warnings.length], [[], 1]);
  assert.match(warnings[0], /return the id of the client$/);
});

test("no log has the hash of a credential", async (t) => {
  const [warnings, { url }] = [warningsOf(t), await startProxy(t, () => problem(403, "forbidden"))];
  for (const options of [{}, { client: new Client({ nodes: url }) }]) {
    await twice(shop({ caller: () => "Basic YWxpY2U6c2VjcmV0", ...options }, never));
  }
  assert.deepEqual(warnings.map((text) => / of default\/(\S+)/.exec(text)[1]), ["~hash", "~hash", "~hash"]);
});

test("a key that is made of a missing id is refused", async () => {
  assert.deepEqual(await twice(shop({ ...ONE, key_from: (request) => `m1:${request.orderId}`, unavailable: "pass" })), [400, 400, 0]);
});

test("a gap lets no request pass", async (t) => {
  warningsOf(t);
  for (const http of [undefined, { status: 503, headers: [], body: "" }]) {
    const { url } = await startProxy(t, () => problem(503, "unavailable", { field: "gap", http }));
    assert.deepEqual(await twice(shop({ ...ONE, client: new Client({ nodes: url }), unavailable: "pass" })), [503, 503, 0]);
  }
});

test("a webhook that pays and then refuses does not run again", async () => {
  const conflict = () => new Response(null, { status: 409 });
  assert.deepEqual(await twice(shop({ ...HOOK, on_failure: undefined }, conflict)), [409, 409, 1]);
});

test("a secret admits only signed events", async () => {
  const [options, order, time] = [{ ...STRIPE, secret: "whsec_1" }, new Order(), Math.floor(Date.now() / 1000)];
  const body = JSON.stringify({ id: order.key });
  const signedWith = (secret) => {
    const signature = createHmac("sha256", secret).update(`${time}.${body}`).digest("hex");
    return { body, headers: { "stripe-signature": `t=${time},v1=${signature}` } };
  };
  assert.deepEqual(await twice(shop(options), signedWith("whsec_2")), [400, 400, 0]);
  assert.deepEqual(await twice(shop(options), { method: "GET", body: null }), [400, 400, 0]);
  assert.deepEqual(await twice(shop(options), signedWith("whsec_1")), [200, 200, 1]);
});

test("an event whose stream breaks after its 200 is listed, also with retry", async () => {
  const broken = new ReadableStream({ pull: (controller) => controller.error(new Error()) }, { highWaterMark: 0 });
  const [order, { route }] = [new Order(), shop(HOOK, () => new Response(broken, { headers: { "content-type": "text/event-stream" } }))];
  await assert.rejects((await route(order.request())).text());
  assert.equal((await client.call("get", HOOK.operation, order.key)).state, "in_doubt");
});

test("an unsafe set-up does not start, and its error names the remedy", () => {
  const secret = { ...STRIPE, secret: "whsec_1" };
  for (const [options, message] of [
    [{ ...ONE, strict: false }, /Hapax-Outcome: release/],
    [{ ...ONE, shed_within_ms: 500 }, /Hapax-Outcome: release/],
    [{ ...STRIPE, on_failure: "retry" }, /sender's secret/],
    [{ ...STRIPE, secret: undefined }, /sender's secret/],
    [{ ...STRIPE, secret: "" }, /not empty/],
    [{ ...secret, unavailable: "pass" }, /use verify/],
    [{ ...secret, required: false }, /use verify/],
    [{ ...secret, webhook: "github", request_bytes: 2 ** 21 }, /use verify/],
    [{ ...ONE, secret: "whsec_1" }, /except for a webhook/],
    [{ ...ONE, verified_by_proxy: true }, /except for a webhook/],
    [{ ...ONE, recover: never, recover_after_ms: 0 }, /operation of its own/],
  ]) {
    assert.throws(() => withIdempotency(options, never), (error) => message.test(error.message) && !error.message.includes("whsec"));
  }
  withIdempotency({ ...ONE, strict: true }, never);
});

test("recover does not answer for a method that only brings a key", async () => {
  const options = { ...ONE, operation: "charges", recover: () => new Response("charged"), recover_after_ms: 0 };
  assert.deepEqual(await twice(shop(options, never), { method: "DELETE" }), [500, 409, 1]);
});

test("two handlers do not share one recover", () => {
  const options = { ...ONE, operation: "payments", recover: never, recover_after_ms: 0 };
  withIdempotency(options, () => new Response("charged"));
  assert.throws(() => withIdempotency(options, () => new Response("refunded")), /share the operation payments/);
});
