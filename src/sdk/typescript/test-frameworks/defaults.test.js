/** The obvious application in each framework, with no safety option. A ledger of effects judges it. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { describe, test } from "node:test";
import { getRequestListener } from "@hono/node-server";
import { Post } from "@nestjs/common";
import express5 from "express";
import express4 from "express4";
import Fastify from "fastify";
import * as forExpress from "hapax/express";
import * as forFastify from "hapax/fastify";
import * as forHono from "hapax/hono";
import { Idempotent, useIdempotency } from "hapax/nestjs";
import { Hono } from "hono";
import { bodyLimit } from "hono/body-limit";
import { stream, streamSSE, streamText } from "hono/streaming";
import { mergeMap } from "rxjs";
import { HOOK, ONE, Order, serve, signal } from "../test-support/http.js";
import { createApp } from "../test-support/nestjs.js";
import { Key, never } from "../test-support/node.js";

const recovering = () => ({ ...ONE, operation: `sdk.${randomUUID()}`, recover: never, recover_after_ms: 0 });
const withoutKey = (url) => fetch(url, { method: "POST" }).then((response) => response.status);

async function listenExpress(t, app) {
  return new Order(await serve(t, app.set("env", "test")));
}

async function listenFastify(t, app) {
  t.after(() => app.close());
  return new Order(await app.listen({ port: 0, host: "127.0.0.1" }));
}

async function listenNest(t, app) {
  t.after(() => app.close());
  await app.listen(0, "127.0.0.1");
  return new Order(await app.getUrl());
}

function listenHono(t, app) {
  app.onError((error, c) => error.getResponse?.() ?? c.text(error.message, 500));
  return serve(t, getRequestListener(app.fetch, { overrideGlobalObjects: false })).then((url) => new Order(url));
}

// These come first: no middleware of this process has seen a request yet.
describe("a route that comes before the middleware", () => {
  for (const [name, express] of Object.entries({ "Express 4": express4, "Express 5": express5 })) {
    test(`does not run with a key in ${name}`, async (t) => {
      const ledger = [];
      const pay = (_req, res) => res.json(ledger.push("charge"));
      const middleware = forExpress.idempotency(ONE);
      for (const app of [
        express().post("/", pay).use(middleware),
        express().use(express.Router().post("/", pay)).use(middleware),
        express().use(express().post("/", pay)).use(middleware),
        express().use(express.Router().post("/", pay).use(middleware)),
        express().post("/", pay, middleware),
        express().use(pay).use(middleware),
      ]) {
        assert.match((await (await listenExpress(t, app)).post()).text, /move the route after it, or exempt it/);
      }
      assert.deepEqual(ledger, []);
    });

    test(`runs in ${name} if it has no key, an exemption or a middleware of its own`, async (t) => {
      const ok = (_req, res) => res.end();
      const app = express().all(/.*/, (_req, _res, next) => next());
      app.post("/login", ok).post("/free", ok).post("/own", forExpress.idempotency(ONE), ok).post("/elsewhere", ok);
      app.use(["/login", "/free", "/own", "/late"], forExpress.idempotency({ ...ONE, exempt: (req) => req.originalUrl === "/free" }));
      const { url } = await listenExpress(t, app.post("/late", ok));
      assert.equal(await withoutKey(`${url}/login`), 200);
      for (const path of ["/free", "/own", "/elsewhere", "/late"]) assert.equal((await new Order(url + path).post()).status, 200, path);
    });
  }

  test("does not run with a key in Hono", async (t) => {
    const ledger = [];
    const pay = (c) => c.json(ledger.push("charge"));
    const middleware = forHono.idempotency(ONE);
    for (const app of [
      new Hono().post("/", pay).use(middleware),
      new Hono().route("/", new Hono().post("/", pay)).use(middleware),
      new Hono().post("/", pay, middleware),
    ]) {
      assert.match((await (await listenHono(t, app)).post()).text, /move the route after it, or exempt it/);
    }
    assert.deepEqual(ledger, []);
  });

  test("runs in Hono if it has no key, an exemption or a middleware of its own", async (t) => {
    const ok = (c) => c.text("ok");
    const app = new Hono().post("/login", ok).post("/free", ok).post("/own", forHono.idempotency(ONE), ok);
    app.use(forHono.idempotency({ ...ONE, exempt: (c) => c.req.path === "/free" }));
    const { url } = await listenHono(t, app.post("/late", ok));
    assert.equal(await withoutKey(`${url}/login`), 200);
    for (const path of ["/free", "/own", "/late"]) assert.equal((await new Order(url + path).post()).status, 200, path);
  });

  test("does not run in Fastify, also in an earlier scope", async (t) => {
    const [app, ledger] = [Fastify(), []];
    app.post("/a", () => ledger.push("charge")).register(async (scope) => void scope.post("/b", () => ledger.push("charge")));
    await app.register(forFastify.idempotency, ONE);
    const { url } = await listenFastify(t, app);
    for (const path of ["/a", "/b"]) assert.match((await new Order(url + path).post()).text, /declared before the plugin/);
    assert.deepEqual(ledger, []);
  });
});

test("@Idempotent on a method that is no handler stops the start", async () => {
  const app = await createApp("express", [[[Idempotent({})], never]]);
  assert.throws(() => useIdempotency(app, ONE), /protects nothing on Routes/);
});

/** Each serves `handle`, which gets a function that responds with a status and headers. */
const SHOPS = {
  ...Object.fromEntries(
    Object.entries({ "Express 4": express4, "Express 5": express5 }).map(([name, express]) => [
      name,
      (t, options, handle) =>
        listenExpress(t, express().post("/", forExpress.idempotency(options), express.json(), (_req, res, next) =>
          handle((status, headers = {}) => res.status(status).set(headers).json({})).catch(next))),
    ]),
  ),
  async Fastify(t, options, handle) {
    const app = Fastify().addHook("onSend", async (_request, _reply, payload) => payload);
    await app.register(forFastify.idempotency, options);
    return listenFastify(t, app.post("/", (_request, reply) => handle((status, headers = {}) => reply.code(status).headers(headers).send({}))));
  },
  ...Object.fromEntries(
    ["express", "fastify"].map((platform) => [
      `NestJS on ${platform}`,
      async (t, options, handle) => {
        const respond = (response) => (status, headers = {}) => (response.raw ?? response).writeHead(status, headers).end("{}");
        const app = await createApp(platform, [[[Post()], (_request, response) => handle(respond(response))]], { forceCloseConnections: true });
        useIdempotency(app, options);
        return listenNest(t, app);
      },
    ]),
  ),
};

for (const [name, shopOf] of Object.entries(SHOPS)) {
  describe(name, () => {
    for (const [commit, retry, rows] of [[(ledger) => ledger.push("row"), 201, 1], [() => assert.fail(), 409, 0]]) {
      test(`after a commit that follows the response, a retry gets ${retry}`, async (t) => {
        const [ledger, turn] = [[], signal()];
        const order = await shopOf(t, ONE, async (respond) => {
          await respond(201);
          await turn;
          commit(ledger);
        });
        // Express closes the connection after such an error.
        assert.equal((await order.post({ headers: { connection: "close" } })).status, 201);
        const during = await order.state({ wait_ms: 0 });
        turn.resolve();
        assert.deepEqual([during, (await order.post()).status, ledger.length], ["claimed", retry, rows]);
      });
    }

    test("a handler that ends with its response is recorded before the first byte", async (t) => {
      const order = await shopOf(t, ONE, async (respond) => void (await respond(201)));
      assert.deepEqual([(await order.post()).status, await order.state({ wait_ms: 0 })], [201, "completed"]);
    });

    test("an error after a webhook's 204 is listed, also with retry", async (t) => {
      const turn = signal();
      const order = await shopOf(t, HOOK, async (respond) => {
        await respond(204);
        await turn;
        assert.fail();
      });
      assert.equal((await order.post()).status, 204);
      const { marked } = await order.delivery({ wait_ms: 0 });
      turn.resolve();
      assert.deepEqual([marked, await order.event()], [true, "in_doubt"]);
    });

    test("a challenge after an inner execute does not pay again", async (t) => {
      const ledger = [];
      const order = await shopOf(t, ONE, async (respond) => {
        await new Key().execute(1, () => ledger.push("charge"));
        await respond(401, { "www-authenticate": "Bearer" });
      });
      await order.post();
      await order.post();
      assert.deepEqual(ledger, ["charge"]);
    });
  });
}

test("an interceptor of NestJS whose commit fails after a handler's own response leaves doubt", async (t) => {
  const turn = signal();
  const outer = [(_context, next) => next.handle().pipe(mergeMap(() => turn.then(() => assert.fail())))];
  const app = await createApp("express", [[[Post()], (_request, response) => void response.json({})]], { outer, forceCloseConnections: true });
  useIdempotency(app, ONE);
  const order = await listenNest(t, app);
  assert.equal((await order.post()).status, 201);
  turn.resolve();
  assert.equal((await order.post()).status, 409);
});

test("a stream of Hono whose error is hidden is no success", async (t) => {
  const closesEarly = (body) => body.close().then(() => assert.fail());
  for (const helper of [stream, streamText, streamSSE]) {
    for (const callbackOf of [() => () => assert.fail(), (c) => forHono.showErrors(c, closesEarly)]) {
      const order = await listenHono(t, new Hono().post("/", forHono.idempotency(ONE), (c) => helper(c, callbackOf(c), () => undefined)));
      await order.post();
      assert.deepEqual([(await order.post()).status, await order.state()], [409, "in_doubt"]);
    }
  }
});

test("a framework's body limit releases the key, unless a handler has run", async (t) => {
  const ok = (_req, res) => res.end();
  const limit = express5.json({ limit: 1 });
  const pass = (c, next) => next();
  for (const [listen, app, state] of [
    [listenExpress, express5().use(forExpress.idempotency(ONE), limit).post("/", ok), "open"],
    [listenExpress, express5().post("/", forExpress.idempotency(ONE), (_req, _res, next) => next(), limit, ok), "completed"],
    [listenHono, new Hono().post("/", forHono.idempotency(ONE), bodyLimit({ maxSize: 1 }), never), "open"],
    [listenHono, new Hono().post("/", forHono.idempotency(ONE), pass, bodyLimit({ maxSize: 1 }), never), "completed"],
  ]) {
    const order = await listen(t, app);
    assert.deepEqual([(await order.post()).status, await order.state()], [413, state]);
  }
});

describe("one recover for several routes", () => {
  test("is refused in Express", async (t) => {
    const ledger = [];
    const pay = (_req, res) => res.json(ledger.push("refund"));
    const [options, shared] = [recovering(), forExpress.idempotency(recovering())];
    for (const app of [
      express5().use(forExpress.idempotency(options)).post("/", pay),
      express5().post("/", shared, pay).use(express5.Router().post("/charges", shared, pay)),
      express5().post("/", forExpress.idempotency(options), pay).post("/charges", forExpress.idempotency(options), pay),
      express5().post(["/", "/charges"], forExpress.idempotency(options), pay),
    ]) {
      assert.match((await (await listenExpress(t, app)).post()).text, /operation of its own/);
    }
    assert.deepEqual(ledger, []);
  });

  test("is refused in Hono", async (t) => {
    const ledger = [];
    const pay = (c) => c.json(ledger.push(c.req.path));
    const global = await listenHono(t, new Hono().use(forHono.idempotency(recovering())).post("/", pay));
    assert.match((await global.post()).text, /operation of its own/);

    const shared = forHono.idempotency(recovering());
    const { url } = await listenHono(t, new Hono().post("/charges", shared, pay).post("/refunds", shared, pay));
    await new Order(`${url}/charges`).post();
    assert.match((await new Order(`${url}/refunds`).post()).text, /operation of its own/);
    assert.deepEqual(ledger, ["/charges"]);
  });

  test("stops the start in Fastify", async () => {
    await assert.rejects(Fastify().register(forFastify.idempotency, recovering()).ready(), /operation of its own/);
    const [app, config] = [Fastify(), { idempotency: recovering() }];
    await app.register(forFastify.idempotency, ONE);
    app.post("/charges", { config }, never);
    assert.throws(() => app.put("/charges", { config }, never), /operation of its own/);
  });

  test("stops the start in NestJS", async () => {
    const options = recovering();
    const app = await createApp("express", ["charges", "refunds"].map((path) => [[Post(path), Idempotent(options)], never]));
    assert.throws(() => useIdempotency(app, ONE), /operation of its own/);
    const plain = await createApp("express", [[[Post()], never]]);
    assert.throws(() => useIdempotency(plain, options), /operation of its own/);
  });
});
