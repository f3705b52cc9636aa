/** What is particular to Hono: its cache of the body, its errors, and its own middleware. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { getRequestListener } from "@hono/node-server";
import { NothingHappened } from "hapax";
import { idempotency, runOf, showErrors } from "hapax/hono";
import { Hono } from "hono";
import { bodyLimit } from "hono/body-limit";
import { every } from "hono/combine";
import { compress } from "hono/compress";
import { cors } from "hono/cors";
import { HTTPException } from "hono/http-exception";
import { mount } from "hono/mount";
import { stream, streamSSE } from "hono/streaming";
import { ONE, Order, foreignError, serve, signal } from "../test-support/http.js";

const echo = async (c) => c.json({ text: await c.req.text(), token: runOf(c).token });
const onError = (error, c) =>
  error.getResponse?.() ?? c.text(error.message, error.status ?? (error instanceof RangeError ? 402 : 500));
const appOf = (...stack) => new Hono().post("*", ...stack).onError(onError);
const reading = (form) => (c, next) => c.req[form]().then(next);

test("a body that earlier middleware has parsed is compared by its text", async () => {
  const [app, order] = [appOf(reading("json"), idempotency(ONE), echo), new Order()];
  assert.equal((await (await app.fetch(order.request({ body: " 9007199254740992" }))).json()).text, " 9007199254740992");
  assert.equal((await app.fetch(order.request({ body: " 9007199254740993" }))).status, 422);
});

test("a body whose bytes are lost is an error", async () => {
  const lossy = [reading("text"), (c, next) => c.req.raw.text().then(next)];
  for (const before of lossy) {
    const response = await appOf(before, idempotency(ONE), echo).fetch(new Order().request({ body: Buffer.of(255) }));
    assert.match(await response.text(), /read before the idempotency middleware/);
  }
});

test("cors and compress serve each client", async () => {
  const [text, order] = ["x".repeat(5000), new Order()];
  const app = appOf(cors({ origin: (origin) => origin }), compress(), idempotency(ONE), (c) => c.text(text));
  const post = (headers) => app.fetch(order.request({ headers }));
  assert.equal((await post({ origin: "http://localhost:1", "accept-encoding": "gzip" })).headers.get("content-encoding"), "gzip");
  const retry = await post({ origin: "http://localhost:2" });
  assert.deepEqual([await retry.text(), retry.headers.get("access-control-allow-origin")], [text, "http://localhost:2"]);
});

for (const [name, handler, status, state] of [
  ["a foreign 404", () => Promise.reject(foreignError(404)), 404, "in_doubt"],
  ["an HTTPException", () => Promise.reject(new HTTPException(429)), 429, "in_doubt"],
  ["an HTTPException with 500", () => Promise.reject(new HTTPException(500)), 500, "in_doubt"],
  ["an HTTPException that redirects", (c) => Promise.reject(new HTTPException(303, { res: c.redirect("/") })), 303, "completed"],
  ["a foreign 302", () => Promise.reject(foreignError(302)), 302, "in_doubt"],
  ["a foreign 402", () => Promise.reject(foreignError(402)), 402, "completed"],
  ["a mapped error", () => Promise.reject(new RangeError()), 402, "completed"],
  ["NothingHappened", () => Promise.reject(new NothingHappened()), 500, "open"],
  ["a handler that returns nothing", () => undefined, 500, "in_doubt"],
  ["a second middleware", idempotency(ONE), 500, "in_doubt"],
]) {
  test(`after ${name} the key is ${state}`, async () => {
    const order = new Order();
    const response = await appOf(idempotency(ONE), handler).fetch(order.request());
    assert.deepEqual([response.status, await order.state()], [status, state]);
  });
}

test("a timeout releases the key only if the handler has not begun", async () => {
  for (const [moment, runs, state] of [["claim", 0, "open"], ["handler", 1, "in_doubt"]]) {
    const [order, expired, answered, ended, ran] = [new Order(), signal(), signal(), signal(), []];
    // As `hono/timeout`, at a moment that the test chooses.
    const timeout = (_, next) => Promise.race([next().then(ended.resolve), expired]);
    async function expireIn(place) {
      if (place !== moment) return;
      expired.resolve(Promise.reject(new HTTPException(408)));
      await answered;
    }
    const middleware = idempotency({ ...ONE, label: () => expireIn("claim") });
    const app = appOf(timeout, middleware, async (c) => c.json(ran.push(await expireIn("handler"))));
    assert.equal((await app.fetch(order.request())).status, 408);
    answered.resolve();
    await ended;
    assert.deepEqual([ran.length, await order.state()], [runs, state]);
  }
});

test("a success counts only if outer middleware lets it through", async (t) => {
  for (const [commit, status, state] of [
    [() => undefined, 200, "completed"],
    [() => assert.fail(), 500, "in_doubt"],
    [() => assert.fail(foreignError(302)), 302, "in_doubt"],
    [(c) => void (c.res = c.text("no", 409)), 409, "in_doubt"],
  ]) {
    const app = appOf((c, next) => next().then(() => commit(c)), idempotency(ONE), echo);
    const order = new Order(await serve(t, getRequestListener(app.fetch, { overrideGlobalObjects: false })));
    assert.deepEqual([(await order.post()).status, await order.state({ wait_ms: 0 })], [status, state]);
  }
});

test("showErrors keeps half a body from counting", async () => {
  for (const helper of [stream, streamSSE]) {
    for (const [finish, state] of [[() => undefined, "completed"], [assert.fail, "in_doubt"]]) {
      const handler = (c) => helper(c, showErrors(c, (body) => body.write("half").then(() => finish())), () => undefined);
      const order = new Order();
      await (await appOf(idempotency(ONE), handler).fetch(order.request())).text();
      assert.equal(await order.state(), state);
    }
  }
});

test("a 404 releases the key only if no route has had the request", async () => {
  const pass = (_c, next) => next();
  const notFound = (c) => c.notFound();
  for (const [addRoutes, state] of [
    [(app) => app.post("/other", echo), "open"],
    [(app) => app.post("/", notFound), "completed"],
    [(app) => app.all("/*", mount(() => new Response(null, { status: 404 }))), "completed"],
    [(app) => app.post("/", pass, notFound), "completed"],
    [(app) => app.post("/", pass), "in_doubt"],
    [(app) => app.post("/", pass).all("*", notFound), "in_doubt"],
  ]) {
    const order = new Order();
    const response = await addRoutes(new Hono().use(idempotency(ONE))).fetch(order.request());
    assert.deepEqual([response.status, await order.state()], [404, state], String(addRoutes));
  }
});

test("a refusal within `every` does not pass for that of a later check", async () => {
  const order = new Order();
  const app = appOf(every(idempotency(ONE), (c) => c.text("declined", 403)), bodyLimit({ maxSize: 1000 }), echo);
  assert.deepEqual([(await app.fetch(order.request())).status, await order.state()], [403, "completed"]);
});

test("a key in a path that the middleware is not on is an error", async () => {
  const app = appOf(idempotency({ ...ONE, key_from: "path:id", required: false }), echo);
  assert.match(await (await app.fetch(new Order().request())).text(), /must be on a path with :id/);
});
