/** What is particular to Express: parsers, routers, other middleware, and errors that are passed to `next`. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { request } from "node:http";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { describe, test } from "node:test";
import { gunzipSync, gzipSync } from "node:zlib";
import compression from "compression";
import timeout from "connect-timeout";
import express5 from "express";
import express4 from "express4";
import { NothingHappened } from "hapax";
import { idempotency, keepRawBody, rawBodyOf, runOf } from "hapax/express";
import createError from "http-errors";
import { EVENTS, HOOK, ONE, Order, foreignError, serve, signal, warningsOf } from "../test-support/http.js";

const echo = (req, res) => res.json({ body: req.body, raw: String(rawBodyOf(req)), token: runOf(req)?.token });
class Busy extends Error {}

function tests(express) {
  const orderFor = async (t, ...stack) => new Order(await serve(t, express().set("env", "test").use(...stack)));

  for (const [place, stack] of Object.entries({
    "after it": [idempotency(ONE), express.json()],
    "before it, with keepRawBody": [express.json({ verify: keepRawBody }), idempotency(ONE)],
    "before it, with rawBody": [express.json({ verify: (req, _, bytes) => (req.rawBody = bytes) }), idempotency(ONE)],
    "before it, for raw bytes": [express.raw({ type: "*/*" }), idempotency(ONE)],
    "before it, for another type": [express.text(), idempotency(ONE), express.json()],
  })) {
    test(`the bytes count with a parser ${place}`, async (t) => {
      const [order, body] = [await orderFor(t, stack, echo), '{ "amount": 9007199254740992 }'];
      const first = await order.post({ body });
      assert.equal(JSON.parse(first.text).raw, body);
      assert.notDeepEqual(JSON.parse(first.text).body ?? {}, {});
      assert.equal((await order.post({ body: gzipSync(body), headers: { "content-encoding": "gzip" } })).text, first.text);
      assert.equal((await order.post({ body: '{ "amount": 9007199254740993 }' })).status, 422);
    });
  }

  test("a body that is only left in parsed form is an error", async (t) => {
    const order = await orderFor(t, express.json(), idempotency(ONE), echo);
    assert.match((await order.post()).text, /keepRawBody/);
    assert.equal(await order.state(), "absent");
    assert.equal((await order.post({ body: "" })).status, 200);
  });

  test("a later parser gets a chunked body of any size, early or late", async (t) => {
    for (const body of ["", "x", "x".repeat(200_000)]) {
      const stack = [idempotency(ONE), express.text({ type: "*/*", limit: "1mb" }), (req, res) => res.send(req.body)];
      const order = await orderFor(t, stack);
      assert.equal((await order.post({ body, headers: { "transfer-encoding": "chunked" } })).text, body);
      const late = request(order.url, { method: "POST", headers: { ...new Order().headers, expect: "100-continue" } });
      const [response] = await once(late.on("continue", () => late.end(body)), "response");
      assert.equal((await response.toArray()).join(""), body);
    }
  });

  test("the prefix of a router is part of the request", async (t) => {
    const order = await orderFor(t, ["/eu", "/us"], express.Router().use(idempotency(ONE)).post("/charges", echo));
    assert.equal((await order.post({ url: `${order.url}/eu/charges` })).status, 200);
    assert.deepEqual(JSON.parse((await order.post({ url: `${order.url}/us/charges` })).text).fields, ["path"]);
  });

  test("compression serves each client its own encoding, and is never stored", async (t) => {
    const [text, headers] = ["x".repeat(5000), { "accept-encoding": "gzip" }];
    const outside = await orderFor(t, compression(), idempotency(ONE), (_, res) => res.send(text));
    for (let tries = 0; tries < 2; tries += 1) assert.equal(String(gunzipSync((await outside.post({ headers })).bytes)), text);
    assert.equal((await outside.post()).text, text);
    const inside = await orderFor(t, idempotency(ONE), compression(), (_, res) => res.send(text));
    assert.deepEqual([(await inside.post({ headers })).text, (await inside.post()).text], [text, text]);
  });

  test("a large piped response arrives whole, with and without compression", async (t) => {
    const parts = Array.from({ length: 200 }, (_, index) => String(index).repeat(4000));
    const { url } = await orderFor(t, compression(), idempotency(ONE), (_, res) => Readable.from(parts).pipe(res.type("text")));
    assert.ok((await new Order(url).post()).text === parts.join(""));
    assert.ok(String(gunzipSync((await new Order(url).post({ headers: { "accept-encoding": "gzip" } })).bytes)) === parts.join(""));
  });

  test("a replay keeps the CORS headers of its own request", async (t) => {
    const cors = (req, res, next) => res.set("access-control-allow-origin", req.get("origin")) && next();
    const order = await orderFor(t, cors, idempotency(ONE), echo);
    for (const origin of ["http://localhost:1", "http://localhost:2"]) {
      assert.equal((await order.post({ headers: { origin } })).headers["access-control-allow-origin"], origin);
    }
  });

  /** Does what the timer of connect-timeout does, at a moment that the test chooses. */
  const expire = (req) => Object.assign(req, { timedout: true }).emit("timeout");

  test("the quick 503 of connect-timeout leaves the key in doubt", async (t) => {
    const order = await orderFor(t, timeout("1h"), idempotency({ ...ONE }), expire);
    assert.deepEqual([(await order.post()).status, await order.state()], [503, "in_doubt"]);
  });

  test("after a timeout or a hang-up during the claim, only the retry runs", async (t) => {
    for (const interrupt of [expire, (req) => req.socket.destroy()]) {
      const [ran, label] = [[], (req) => void (req.get("x-first") && interrupt(req))];
      const handler = (req, res) => res.json(ran.push(req.get("x-first")));
      const order = await orderFor(t, timeout("1h"), idempotency({ ...ONE, label }), express.json(), handler);
      await Promise.allSettled([order.post({ headers: { "x-first": "yes" } })]);
      assert.deepEqual([(await order.post()).status, ran], [200, [undefined]]);
    }
  });

  test("a response that is piped after a hang-up is stored", async (t) => {
    const running = signal();
    const order = await orderFor(t, idempotency(ONE), express.json(), async (req, res) => {
      running.resolve();
      await new Promise((resolve) => req.socket.once("close", resolve));
      await Promise.allSettled([pipeline(Readable.from(["a", "b"]), res)]);
    });
    const first = order.start().on("error", () => undefined);
    await running;
    first.destroy();
    assert.equal((await order.post()).text, "ab");
  });

  test("the first of two responses is both sent and stored", async (t) => {
    const order = await orderFor(t, idempotency(ONE), (_, res) => res.status(201).send("first").status(500).send("the second"));
    for (const { status, text } of [await order.post(), await order.post()]) assert.deepEqual([status, text], [201, "first"]);
  });

  const respondWith = (status, headers) => (error, _req, res, next) =>
    res.headersSent ? next(error) : res.writeHead(status ?? error.status, headers).end();
  for (const [name, error, handlers, status, state] of [
    ["an ordinary error", new Error(), [], 500, "in_doubt"],
    ["an error that a handler makes a 503", new Error(), respondWith(503), 503, "in_doubt"],
    ["an error that a handler makes a 402", new Error(), respondWith(402), 402, "completed"],
    ["a foreign 404", foreignError(404), [], 404, "in_doubt"],
    ["a foreign 429 that a handler echoes", foreignError(429), respondWith(), 429, "in_doubt"],
    ["an echo with Hapax-Outcome", foreignError(402), respondWith(402, { "Hapax-Outcome": "rejected" }), 402, "completed"],
    ["a 429 of http-errors", createError(429), [], 429, "in_doubt"],
    ["a 500 of http-errors", createError(500), [], 500, "in_doubt"],
    ["a 503 of http-errors", createError(503), [], 503, "in_doubt"],
    ["an error that a handler makes a 302", new Error(), respondWith(302), 302, "in_doubt"],
    ["a foreign 402 that a handler echoes", foreignError(402), respondWith(), 402, "completed"],
    ["a foreign 402 that Express echoes", foreignError(402), (passed, _req, _res, next) => next(passed), 402, "in_doubt"],
    ["a retryable error with Hapax-Outcome", new Busy(), respondWith(202, { "Hapax-Outcome": "success" }), 202, "completed"],
    ["a 503 with Hapax-Outcome", createError(503), respondWith(503, { "Hapax-Outcome": "release" }), 503, "open"],
    ["an error that a handler answers and passes on", new Error(), (passed, _req, res, next) => res.sendStatus(402) && next(passed), 402, "completed"],
    ["a dismissed error", new Error(), (_error, _req, _res, next) => next(), 404, "in_doubt"],
    ["NothingHappened", new NothingHappened(), [], 500, "open"],
    ["a retryable error", new Busy(), [], 500, "open"],
  ]) {
    test(`after ${name} the key is ${state}`, async (t) => {
      for (const fail of [(_req, _res, next) => setImmediate(next, error), () => assert.fail(error)]) {
        const order = await orderFor(t, idempotency({ ...ONE, retryable: Busy }), express().post("/", fail), handlers);
        assert.deepEqual([(await order.post()).status, await order.state()], [status, state]);
      }
    });
  }

  test("a 404 is stored only if a route chose it", async (t) => {
    const [notFound, pass] = [(_req, _res, next) => next(createError(404)), (_req, _res, next) => next()];
    for (const [handlers, state] of [
      [(_, res) => res.status(201).sendFile(`${import.meta.dirname}/missing`), "in_doubt"],
      [(_, res, next) => res.sendFile(`${import.meta.dirname}/missing`, next), "in_doubt"],
      [(_, res) => res.sendFile(".hidden", { root: import.meta.dirname }), "in_doubt"],
      [(_req, _res, next) => Promise.reject().catch(next), "in_doubt"],
      [[pass, notFound], "completed"],
      [(_, res, next) => res.sendStatus(404) && next(), "completed"],
    ]) {
      for (const last of [[], notFound]) {
        const order = await orderFor(t, idempotency(ONE), express.Router().post("/", handlers), last);
        assert.deepEqual([(await order.post()).status, await order.state()], [404, state], String(handlers));
      }
    }
  });

  test("no status releases the key after a route has passed the request on", async (t) => {
    const pass = (_req, _res, next) => next();
    const answer = (status) => (_, res) => res.sendStatus(status);
    const router = () => express.Router();
    for (const [routes, state] of [
      [router().post("/", pass).all(/.*/, answer(404)), "in_doubt"],
      [router().post("/", pass).post("/", answer(404)), "completed"],
      [router().post("/", pass).use((_, res) => res.set("www-authenticate", "Bearer").sendStatus(401)), "completed"],
      [router().all(/.*/, pass).post("/", answer(404)), "completed"],
    ]) {
      const order = await orderFor(t, idempotency(ONE), routes);
      await order.post();
      assert.equal(await order.state(), state);
    }
  });

  test("a 404 releases the key only if no route has matched", async (t) => {
    const routes = express.Router().post("/missing", (_, res) => res.sendStatus(404)).use("/mounted", (_req, _res, next) => next());
    const { url } = await orderFor(t, idempotency(ONE), express.json(), routes);
    for (const [path, state] of [["/unknown", "open"], ["/missing", "completed"], ["/mounted", "completed"]]) {
      const order = new Order(url + path);
      assert.deepEqual([(await order.post()).status, await order.state()], [404, state], path);
    }
  });

  /** Middleware that calls `commit` when the handler calls this method of the response. */
  const committingIn = (name, commit) => (_req, res, next) => {
    const method = res[name];
    res[name] = (...args) => {
      res[name] = method;
      setImmediate(commit, res, next, () => res[name](...args));
      return res;
    };
    next();
  };

  test("a success counts only if earlier middleware lets it through", async (t) => {
    for (const [name, commit, status, state] of [
      ["end", (_res, _next, send) => send(), 200, "completed"],
      ["end", (res) => res.status(500).send("no"), 500, "in_doubt"],
      ["end", (_res, next) => next(createError(401)), 401, "in_doubt"],
      ["json", (res) => res.status(409).send("no"), 409, "in_doubt"],
    ]) {
      const order = await orderFor(t, committingIn(name, commit), idempotency(ONE), echo);
      assert.deepEqual([(await order.post()).status, await order.state({ wait_ms: 0 })], [status, state]);
    }
  });

  test("a success that earlier middleware turns into a redirect is in doubt", async (t) => {
    for (const name of ["end", "json"]) {
      const order = await orderFor(t, committingIn(name, (res) => res.status(303).end()), idempotency(ONE), echo);
      const first = order.start();
      assert.deepEqual([(await once(first, "response"))[0].resume().statusCode, await order.state()], [303, "in_doubt"]);
    }
  });

  test("a stream counts only if earlier middleware lets it end", async (t) => {
    for (const [commit, state] of [
      [(_res, _next, send) => send(), "completed"],
      [(res) => res.destroy(), "in_doubt"],
    ]) {
      const running = signal();
      const order = await orderFor(t, committingIn("end", commit), idempotency(ONE), (_, res) => {
        res.set(EVENTS).write("data: start\n\n");
        running.resolve(res);
      });
      const [response] = await once(order.start(), "response");
      response.on("error", () => undefined).resume();
      (await running).end();
      assert.equal(await order.state(), state);
    }
  });

  test("the answer of a webhook that works on counts only if earlier middleware lets it through", async (t) => {
    for (const [commit, status, state] of [
      [(_res, _next, send) => send(), 200, "completed"],
      [(res) => res.status(500).send("no"), 500, "open"],
    ]) {
      const work = signal();
      const order = await orderFor(t, committingIn("end", commit), idempotency(HOOK), (_, res) => res.sendStatus(200) && work);
      assert.equal((await order.post()).status, status);
      work.resolve();
      assert.equal(await order.event(), state);
    }
  });

  for (const [name, end, state] of [
    ["ends", ({ res }) => res.end(), "completed"],
    ["fails", ({ next }) => next(new Error()), "in_doubt"],
    ["is destroyed", ({ res }) => res.destroy(), "in_doubt"],
    ["is cancelled", ({ first }) => first.destroy(), "in_doubt"],
  ]) {
    test(`a stream that ${name} leaves the key ${state}`, async (t) => {
      const running = signal();
      const order = await orderFor(t, idempotency(ONE), (_, res, next) => {
        res.on("close", () => res.end()).set(EVENTS).write("data: start\n\n");
        running.resolve({ res, next });
      });
      const first = order.start();
      await once(first, "response");
      assert.equal(await order.state({ wait_ms: 0 }), "claimed");

      end({ ...(await running), first });
      assert.equal(await order.state(), state);
    });
  }

  test("work that follows a webhook's answer does not delay it, and its error leaves doubt", async (t) => {
    for (const [on_failure, finish, state] of [
      ["retry", () => undefined, "completed"],
      ["retry", assert.fail, "in_doubt"],
      ["in_doubt", assert.fail, "in_doubt"],
    ]) {
      const work = signal();
      const handler = (_, res, next) => {
        const working = res.sendStatus(200) && work.then(finish);
        return express === express4 ? working.catch(next) : working;
      };
      const order = await orderFor(t, idempotency({ ...HOOK, on_failure }), handler);
      assert.equal((await order.post()).status, 200);
      work.resolve();
      assert.equal(await order.event(), state);
    }
    const order = await orderFor(t, idempotency(HOOK), (_, res) => res.sendStatus(200) && assert.fail());
    assert.deepEqual([(await order.post()).status, await order.event()], [200, "in_doubt"]);
  });

  test("an error of work that a webhook did not await is reported", async (t) => {
    const [warnings, running] = [warningsOf(t), signal()];
    const order = await orderFor(t, idempotency(HOOK), (_, res, next) => res.sendStatus(200) && running.resolve(next));
    await order.post();
    (await running)(new Error());
    assert.equal(warnings.filter((text) => text.includes(order.key) && text.includes("failed after it was recorded")).length, 1);
  });

  test("an event for a second endpoint is not acknowledged", async (t) => {
    const order = await orderFor(t, express.Router().post(["/a", "/b"], idempotency(HOOK), echo));
    const post = async (path) => (await order.post({ url: order.url + path })).status;
    assert.deepEqual([await post("/a"), await post("/b"), await post("/a")], [200, 422, 200]);
  });

  test("an echoed refusal never releases the key", async (t) => {
    const webhook = { ...HOOK, on_failure: "in_doubt" };
    for (const options of [{ outcomes: { 400: "release" } }, webhook]) {
      const order = await orderFor(t, idempotency({ ...ONE, ...options }), () => assert.fail(foreignError(400)), respondWith());
      assert.deepEqual([(await order.post()).status, (await order.post()).status], [400, 409]);
    }
  });

  test("an error after the response reaches the error handlers, and the response the client", async (t) => {
    const [error, seen] = [new NothingHappened(), signal()];
    const log = (passed, _req, _res, next) => seen.resolve(passed) ?? next(passed);
    const order = await orderFor(t, idempotency(ONE), (_, res) => res.send("paid") && assert.fail(error), log);
    assert.deepEqual([(await order.post()).text, await order.state(), await seen], ["paid", "in_doubt", error]);
  });

  test("recover cannot take a body that is not parsed for an order that is not found", async (t) => {
    const byParsed = (req) => (req.body?.amount ? new Response() : assert.fail(new NothingHappened()));
    const byBytes = (req) => req.get("content-type") && new Response(rawBodyOf(req));
    for (const [recover, status] of [[byParsed, 409], [byBytes, 200]]) {
      const middleware = idempotency({ ...ONE, operation: "recovering", recover, recover_after_ms: 0 });
      const order = await orderFor(t, express.Router().post("/", middleware, express.json(), () => assert.fail()));
      assert.deepEqual([(await order.post()).status, (await order.post()).status], [500, status]);
    }
  });

  test("a second middleware is an error, unless it is the same or the first exempts the route", async (t) => {
    const [first, second] = [idempotency({ ...ONE, exempt: (req) => req.path === "/own" }), idempotency({ ...ONE, only: ["/a"] })];
    const order = await orderFor(t, first, second, echo);
    assert.match((await order.post()).text, /two idempotency middlewares/);
    assert.equal(await order.state(), "in_doubt");
    const own = new Order(`${order.url}/own`);
    for (const [body, replayed] of [['{"a":1,"b":1}', false], ['{"a":1,"b":2}', true]]) {
      assert.equal((await own.post({ body })).replayed, replayed);
    }
    assert.equal((await (await orderFor(t, first, first, echo)).post()).status, 200);
  });

  test("a mistake in the options never lets a request pass", async (t) => {
    for (const options of [
      { key_from: "path:id", required: false },
      { key_from: (req) => req.body?.amount, required: false },
      { caller: () => Promise.reject() },
      { exempt: async () => false },
    ]) {
      const order = await orderFor(t, express.Router().post("/", idempotency({ ...ONE, ...options }), (_, res) => res.end()));
      assert.equal((await order.post()).status, 500);
    }
  });
}

describe("Express 4", () => tests(express4));
describe("Express 5", () => tests(express5));
