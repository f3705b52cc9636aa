/** What is particular to Fastify: hooks, the options of routes, its errors, `inject` and HTTP/2. */
import assert from "node:assert/strict";
import { connect } from "node:http2";
import { Readable } from "node:stream";
import { json } from "node:stream/consumers";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import compress from "@fastify/compress";
import Fastify from "fastify";
import { NothingHappened } from "hapax";
import { idempotency, rawBodyOf, runOf } from "hapax/fastify";
import createError from "http-errors";
import { ONE, Order, foreignError } from "../test-support/http.js";

const echo = async (request) => ({ body: request.body, raw: String(rawBodyOf(request)), token: runOf(request)?.token });

async function protectedApp(options = ONE, server = {}) {
  const app = Fastify(server);
  await app.register(idempotency, options);
  return app;
}

async function orderFor(t, app) {
  t.after(() => app.close());
  return new Order(await app.listen({ port: 0, host: "127.0.0.1" }));
}

test("injected requests are parsed, keep their bytes, and are compared by those", async () => {
  const [app, { headers }] = [(await protectedApp()).post("/", echo), new Order()];
  const post = (amount) => app.inject({ method: "POST", url: "/", headers, body: `{ "amount": ${amount} }` });
  const first = (await post(2 ** 53)).json();
  assert.deepEqual([first.body, first.raw], [{ amount: 2 ** 53 }, '{ "amount": 9007199254740992 }']);
  assert.deepEqual((await post(2 ** 53)).json(), first);
  assert.equal((await post("9007199254740993")).statusCode, 422);
});

test("HTTP/2 is protected", async (t) => {
  const order = await orderFor(t, (await protectedApp(ONE, { http2: true })).post("/", echo));
  const session = connect(order.url);
  const post = () => json(session.request({ ":method": "POST", ...order.headers }).end("[1]"));
  const [first, retry] = [await post(), await post()];
  session.close();
  assert.deepEqual([first.body, retry, await order.state()], [[1], first, "completed"]);
});

test("a route's own authentication comes before a replay", async (t) => {
  const preHandler = async (request, reply) => (request.headers.authorization ? undefined : reply.code(401).send());
  const order = await orderFor(t, (await protectedApp()).post("/", { preHandler }, echo));
  assert.equal((await order.post({ headers: { authorization: "yes" } })).status, 200);
  assert.equal((await order.post()).status, 401);
});

test("onSend shapes a response once, and headers of earlier hooks reach replays and refusals", async (t) => {
  const app = await protectedApp();
  app.addHook("onRequest", async (_, reply) => void reply.header("x-early", "yes"));
  app.addHook("onSend", async (_request, _reply, payload) => `[${payload}]`);
  const order = await orderFor(t, app.post("/", async () => "paid"));
  const responses = [await order.post(), await order.post(), await order.post({ body: "2" })];
  assert.deepEqual(responses.map(({ headers }) => headers["x-early"]), ["yes", "yes", "yes"]);
  assert.deepEqual([responses[0].text, responses[1].text, responses[2].status], ["[paid]", "[paid]", 422]);
});

test("@fastify/compress inflates the request, and does not compress what is stored", async (t) => {
  const [app, text] = [await protectedApp(), "x".repeat(5000)];
  await app.register(compress);
  const [order, body] = [await orderFor(t, app.post("/", async (request) => request.body)), JSON.stringify(text)];
  const first = await order.post({ body: gzipSync(body), headers: { "content-encoding": "gzip", "accept-encoding": "gzip" } });
  assert.deepEqual([first.text, (await order.post({ body })).text], [text, text]);
});

for (const [name, handler] of Object.entries({
  "a reply that is sent but not returned": async (_, reply) => void reply.send("paid"),
  "a hijacked reply": (_, reply) => void reply.hijack().raw.end("paid"),
  "a Response": async () => new Response("paid"),
})) {
  test(`${name} is stored`, async (t) => {
    const order = await orderFor(t, (await protectedApp()).post("/", handler));
    const [first, retry] = [await order.post(), await order.post()];
    assert.deepEqual([first.text, retry.text, retry.replayed], ["paid", "paid", true]);
  });
}

const throwing = (error) => ({ handler: () => Promise.reject(error) });
const echoStatus = (error, _, reply) => reply.code(error.status ?? 200).send({});
const broken = () => new Readable({ read: () => assert.fail(new NothingHappened()) });
const needsId = { type: "object", required: ["id"], properties: { id: { type: "string" } } };
for (const [name, route, status, state] of [
  ["a foreign 404", throwing(foreignError(404)), 404, "in_doubt"],
  ["a foreign 402 that Fastify echoes", throwing(foreignError(402)), 402, "in_doubt"],
  ["a foreign 402 that the route echoes", { ...throwing(foreignError(402)), errorHandler: echoStatus }, 402, "completed"],
  ["an error that is answered with 200", { ...throwing(new Error()), errorHandler: echoStatus }, 200, "in_doubt"],
  ["a 503 of http-errors", throwing(createError(503)), 503, "in_doubt"],
  ["a reply before an error", { handler: async (_, reply) => reply.send("paid") && assert.fail(new NothingHappened()) }, 200, "in_doubt"],
  ["NothingHappened in a body", { handler: broken }, 500, "in_doubt"],
  ["a wrong path:NAME", { handler: () => "", config: { idempotency: { key_from: "path:id", required: false } } }, 500, "absent"],
  ["a 429 of http-errors", throwing(createError(429)), 429, "in_doubt"],
  ["NothingHappened", throwing(new NothingHappened()), 500, "open"],
  ["a mapped error", { ...throwing(new Error()), errorHandler: (_e, _r, reply) => reply.code(402).send() }, 402, "completed"],
  ["a mapped object", { ...throwing({ status: 402 }), errorHandler: echoStatus }, 402, "completed"],
  ["a response that cannot be serialized", { schema: { response: { 200: needsId } } }, 500, "in_doubt"],
  ["a request that fails validation", { schema: { body: needsId } }, 400, "absent"],
]) {
  test(`after ${name} the key is ${state}`, async (t) => {
    const order = await orderFor(t, (await protectedApp()).route({ method: "POST", url: "/", handler: echo, ...route }));
    assert.deepEqual([(await order.post()).status, await order.state()], [status, state]);
  });
}

for (const [name, hook, commit, status] of [
  ["fails in onSend", "onSend", () => assert.fail(createError(401)), 401],
  ["fails in preSerialization", "preSerialization", () => assert.fail(new NothingHappened()), 500],
  ["makes onSend answer 409", "onSend", (reply) => reply.code(409), 409],
  ["makes onSend answer 500", "onSend", (reply) => reply.code(500), 500],
  ["makes onSend answer 400", "onSend", (reply) => reply.code(400), 400],
]) {
  test(`a commit that ${name} leaves the key in doubt`, async (t) => {
    const app = Fastify().addHook(hook, async (_, reply) => void (reply.statusCode === 200 && commit(reply)));
    await app.register(idempotency, ONE);
    const order = await orderFor(t, app.post("/", echo));
    assert.deepEqual([(await order.post()).status, await order.state()], [status, "in_doubt"]);
  });
}

test("a refusal that the application's error handler echoes is stored", async (t) => {
  const order = await orderFor(t, (await protectedApp()).setErrorHandler(echoStatus).post("/", throwing(foreignError(402))));
  assert.deepEqual([(await order.post()).status, await order.state()], [402, "completed"]);
});

test("a webhook inherits neither outcomes nor key_from", async (t) => {
  const app = await protectedApp({ ...ONE, outcomes: { 500: "release" }, key_from: "header:x-id" });
  const config = { idempotency: { webhook: "stripe", verified_by_proxy: true, operation: "hooks" } };
  const order = await orderFor(t, app.post("/", { config }, (_, reply) => reply.code(500).send()));
  const body = JSON.stringify({ id: order.key });
  assert.deepEqual([(await order.post({ body })).status, (await order.post({ body })).status], [500, 409]);
});

test("a key in the path is not converted by a schema", async () => {
  const app = await protectedApp({ ...ONE, key_from: "path:id", tenant: new Order().key });
  const schema = { params: { type: "object", properties: { id: { type: "integer" } } } };
  app.post("/:id", { schema }, (request) => [request.params.id, runOf(request).key]);
  assert.deepEqual((await app.inject({ method: "POST", url: "/007" })).json(), [7, "007"]);
});

test("the 503 of handlerTimeout leaves the key of a running handler in doubt", async (t) => {
  let ran = false;
  // On a loaded machine the time may be over before the handler begins.
  for (let handlerTimeout = 100; !ran; handlerTimeout *= 2) {
    const app = await protectedApp({ ...ONE, retryable: Error }, { handlerTimeout });
    const order = await orderFor(t, app.post("/", () => void (ran = true)));
    delete order.headers["content-type"]; // Fastify 5.12 stops the timer once it has read a body.
    assert.equal((await order.post({ body: "" })).status, 503);
    assert.equal((await order.state()) === "in_doubt", ran);
  }
});

test("routes in a scope are protected, unless they are exempt", async (t) => {
  const app = await protectedApp();
  const routes = async (scope) => void scope.post("/a", echo).post("/b", { config: { idempotency: false } }, () => "");
  app.register(routes, { prefix: "/v1" });
  const { url } = await orderFor(t, app);
  const statuses = ["a", "b", "c"].map(async (path) => (await fetch(`${url}/v1/${path}`, { method: "POST" })).status);
  assert.deepEqual(await Promise.all(statuses), [400, 200, 404]);
});

test("a route that the plugin has not seen does not run unprotected", async (t) => {
  const app = Fastify();
  app.register(idempotency, ONE);
  assert.match((await (await orderFor(t, app.post("/", echo))).post()).text, /await app.register/);
});

test("mistakes in the table of routes stop the start", async () => {
  const app = await protectedApp();
  const config = { idempotency: { webhook: "stripe", verified_by_proxy: true, operation: "hooks" } };
  assert.throws(() => app.post("/a", { config }, echo).post("/b", { config }, echo), /share the operation/);
  assert.throws(() => app.post("/c", { config: { idempotency: { requried: false } } }, echo), /requried is not an option/);
  await assert.rejects(app.register(idempotency, ONE).ready(), /already registered/);
});
