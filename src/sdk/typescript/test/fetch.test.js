/** The wrapper for fetch handlers, and through it what all middleware shares. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Client, NothingHappened } from "hapax";
import { runOf, withIdempotency } from "hapax/fetch";
import { ONE, Order, foreignError, serve } from "../test-support/http.js";
import { client, never } from "../test-support/node.js";

const { refusals } = JSON.parse(readFileSync(new URL("../../http-cases.json", import.meta.url), "utf8"));
const paid = () => new Response("paid");
const broken = () => new ReadableStream({ pull: (controller) => controller.error(new Error("broken")) });
const nodeThatSays = (t, status, reply) => serve(t, (_, res) => res.writeHead(status).end(JSON.stringify({ reply })));

test("the refusals are those of the table", async (t) => {
  const clientOf = async (status, reply) => new Client({ nodes: await nodeThatSays(t, status, reply) });
  const causes = {
    no_key: [{}, new Request("http://127.0.0.1/", { method: "POST" })],
    no_caller: [{ caller: () => " " }],
    unstable_caller: [{ caller: () => String({}) }],
    unprotectable: [{}, new Order().request({ headers: { "content-type": "application/grpc", te: "trailers" } })],
    unverified: [{ verify: () => "yes" }],
    too_large: [{}, new Order().request({ body: Buffer.alloc(2 ** 20 + 1) })],
    unreadable: [{}, new Order().request({ body: broken(), duplex: "half" })],
    unavailable: [{ client: await clientOf(503, "unavailable") }],
    forbidden: [{ client: await clientOf(403, "forbidden"), unavailable: "pass" }],
  };
  for (const [name, expected] of Object.entries(refusals)) {
    const [options, request = new Order().request()] = causes[name];
    const response = await withIdempotency({ ...ONE, ...options }, never)(request);
    const headers = Object.fromEntries(response.headers);
    assert.deepEqual({ status: response.status, headers, body: await response.json() }, expected);
  }
});

test("the handler gets its request's class, properties and arguments, and its run", async () => {
  class AppRequest extends Request {}
  const [order, hangUp, seen] = [new Order(), new AbortController(), []];
  const value = async (request) => `${(await request.json()).amount}.00EUR`;
  const options = { caller: async (request) => request.user, key_from: "path:id", value };
  const route = withIdempotency(options, async (request, { params }) => {
    hangUp.abort();
    const run = runOf(request);
    seen.push(request instanceof AppRequest, request.user, request.signal.aborted, await params, run.key, run.value, run.attempt);
    return Response.json(await request.json());
  });
  for (let tries = 0; tries < 2; tries += 1) {
    const request = Object.assign(order.request({ signal: hangUp.signal }, AppRequest), { user: 42 });
    assert.deepEqual(await (await route(request, { params: Promise.resolve({ id: order.key }) })).json(), { amount: 1 });
  }
  assert.deepEqual(seen, [true, 42, false, { id: order.key }, order.key, "1.00EUR", 1]);
  assert.equal(await order.state({ tenant: "default/42" }), "completed");
});

test("a function says when a request was first sent, ahead of first_sent_from", async () => {
  const post = (sent, more) => withIdempotency({ ...ONE, first_sent: async () => sent, ...more }, paid)(new Order().request());
  const byKey = { first_sent_from: "key" };
  const posts = [post(new Date(), byKey), post(null), post(null, byKey), post(new Date(2020, 0)), post(Date.now() * 1000)];
  assert.deepEqual((await Promise.all(posts)).map((it) => it.status), [200, 200, 400, 410, 400]);
  await assert.rejects(post(new Date(NaN)), TypeError);
});

test("an id without a faithful text is an error", async () => {
  for (const id of [{}, ["m"], true, false, 1.5, 2 ** 53, NaN, "\ud800"]) {
    for (const options of [{ caller: () => id }, { ...ONE, key_from: () => id }]) {
      await assert.rejects(withIdempotency(options, never)(new Order().request()), TypeError);
    }
  }
});

test("an empty key and the text of a missing caller are refused", async () => {
  const post = (options) => withIdempotency({ ...ONE, ...options }, never)(new Order().request());
  assert.equal((await post({ key_from: () => "", required: false })).status, 400);
  for (const id of [undefined, null]) {
    assert.deepEqual(await (await post({ caller: () => String(id) })).json(), refusals.no_caller.body);
  }
});

test("recover may make a refusal, but not pass on that of a lookup", async (t) => {
  const bank = await nodeThatSays(t, 400, "bad lookup");
  for (const [recover, status] of [[() => fetch(bank), 409], [() => new Response("", { status: 400 }), 400]]) {
    const [order, route] = [new Order(), withIdempotency({ ...ONE, operation: "recovering", recover, recover_after_ms: 0 }, never)];
    await assert.rejects(route(order.request()));
    assert.equal((await route(order.request())).status, status);
  }
});

test("failures reach the framework, and only a classified one releases", async () => {
  for (const [handler, thrown, state] of [
    [() => Promise.reject(foreignError(404)), /the bank/, "in_doubt"],
    [() => undefined, /a Response/, "in_doubt"],
    [() => new Response(broken()), /broken/, "in_doubt"],
    [() => Promise.reject(new NothingHappened()), NothingHappened, "open"],
    [() => Promise.reject(new TypeError("retryable")), /retryable/, "open"],
    [withIdempotency(ONE, never), /two idempotency middlewares/, "in_doubt"],
    [() => new Response("12", { headers: { "content-length": "4" } }), /shorter/, "in_doubt"],
  ]) {
    const order = new Order();
    await assert.rejects(withIdempotency({ ...ONE, retryable: TypeError }, handler)(order.request()), thrown);
    assert.equal(await order.state(), state);
  }
});

test("reconcile stores a Response for a key of a middleware", async () => {
  const [operation, order] = [`sdk.${randomUUID()}`, new Order()];
  const route = withIdempotency({ caller: () => "m-1", operation, key_from: () => Uint8Array.of(255) }, never);
  await assert.rejects(route(order.request()));
  const options = { after_ms: 0, route: { keep_headers: ["X-Receipt"] } };
  const find = (status) =>
    client.reconcile(operation, () => new Response("found", { status, headers: { "x-receipt": "7" } }), options);
  assert.deepEqual([(await find(429)).failed, (await find(201)).completed], [1, 1]);
  const retry = await route(order.request());
  assert.deepEqual([retry.status, retry.headers.get("x-receipt"), await retry.text()], [201, "7", "found"]);
});

test("a wrong option is named when the middleware is made", () => {
  const hook = { webhook: "stripe", verified_by_proxy: true, operation: "hooks" };
  for (const [name, values, others] of [
    ["caller", [undefined, "m-1"]],
    ["client", [{}]],
    ["tenant", ["Acme", "a/b/c/d"], { caller: () => 1 }],
    ["operation", ["", "A"]],
    ["operation", [undefined, "http"], hook],
    ["methods", [[], "POST"]],
    ["required", ["false"]],
    ["unavailable", [true]],
    ["key_from", ["id", "json:id", "header:a b", "header:Authorization", "form:"]],
    ["first_sent", [1]],
    ["first_sent_from", ["now", "header:", "header:Cookie", null]],
    ["first_sent_from", ["header"], { fingerprint_headers: ["Idempotency-First-Sent"] }],
    ["webhook", ["paypal", "toString"], hook],
    ["on_failure", ["release"], hook],
    ["on_failure", ["retry"]],
    ["only", [["amount"], "/amount"]],
    ["only", [["/id"]], hook],
    ["ignore", [["/a"]], { only: ["/b"] }],
    ["fingerprint_headers", [["Cookie"], ["te"]]],
    ["keep_headers", [["Set-Cookie"]]],
    ["drop_headers", [["content-type"], ["X-A"]], { keep_headers: ["x-a"] }],
    ["outcomes", [{ 100: "success" }, { 404: "retry" }, new Map()]],
    ["outcomes", [{ 400: "rejected" }, { 302: "success" }], hook],
    ["recover", [never]],
    ["recover_after_ms", [0]],
    ["value", ["1EUR"]],
    ["strict", ["true", 1]],
    ["key_from", [[], ["json:/a", "b"], [["json:/a"]], ["json:/a", never]]],
    ["any_path", [true]],
    ["keep_body", [true], hook],
    ["verify", [true]],
    ["refusal", [{}]],
    ["wait_ms", [-1, 60_001, "1"]],
    ["request_bytes", [0, "1mb", Infinity]],
    ["request_bytes", [2 ** 20 + 1], hook],
    ["request_bytes", [2 ** 20 + 1], { key_from: ["header:x-a", "form:b"] }],
    ["keyFrom", ["json:/id"]],
  ]) {
    const expected = { name: "TypeError", message: new RegExp(name) };
    for (const value of values) assert.throws(() => withIdempotency({ ...ONE, ...others, [name]: value }, never), expected);
  }
});
