/** The options `only_flows` and `repeat_within_ms` in each middleware. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { Post } from "@nestjs/common";
import express from "express";
import express4 from "express4";
import Fastify from "fastify";
import { Unavailable, Worker, flow } from "hapax";
import * as forExpress from "hapax/express";
import * as forFastify from "hapax/fastify";
import { runOf, withIdempotency } from "hapax/fetch";
import * as forHono from "hapax/hono";
import { useIdempotency } from "hapax/nestjs";
import { crashEverywhere } from "hapax/testing";
import { Hono } from "hono";
import { createApp } from "../test-support/nestjs.js";
import { HOUR_MS, Provider, client, failsOnce, never, setPolicies, until } from "./support.js";

setPolicies('policies.rules = [{ tenant = "observed", mode = "observe" }]');

const fetchFrom = (server) => (request) => fetch(`http://127.0.0.1:${server.address().port}/pay`, request);

const withExpress = (make) => async (t, options, work) => {
  const app = make().set("env", "test");
  app.post("/pay", forExpress.idempotency(options), (req, res, next) => work(runOf(req)).then((body) => res.status(201).send(body), next));
  const server = app.listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  return fetchFrom(server);
};

const withNest = (platform) => async (t, options, work) => {
  const app = await createApp(platform, [[[Post("pay")], (request) => work(runOf(request))]], { forceCloseConnections: true, rawBody: true });
  useIdempotency(app, options);
  await app.listen(0, "127.0.0.1");
  t.after(() => app.close());
  return fetchFrom(app.getHttpServer());
};

/** Each serves `work`, which gives the body of a 201, and returns a function that sends a request. */
const FRAMEWORKS = {
  express: withExpress(express),
  express4: withExpress(express4),
  nestjs: withNest("express"),
  "nestjs-fastify": withNest("fastify"),
  async fastify(t, options, work) {
    const app = Fastify({ forceCloseConnections: true });
    await app.register(forFastify.idempotency, options);
    app.post("/pay", async (request, reply) => reply.code(201).send(await work(runOf(request))));
    await app.listen({ port: 0, host: "127.0.0.1" });
    t.after(() => app.close());
    return fetchFrom(app.server);
  },
  hono(_t, options, work) {
    const app = new Hono().onError((_error, c) => c.text("failed", 500));
    app.post("/pay", forHono.idempotency(options), async (c) => c.text(await work(runOf(c)), 201));
    return (request) => app.request("/pay", request);
  },
  fetch(_t, options, work) {
    const handle = withIdempotency(options, async (request) => new Response(await work(runOf(request)), { status: 201 }));
    return (request) => handle(new Request("http://localhost/pay", request)).catch(() => new Response("failed", { status: 500 }));
  },
};

async function serve(t, name, options, work) {
  const send = await FRAMEWORKS[name](t, { caller: () => "m-1", ...options }, work);
  return async (amount = 1, key = "k") => {
    const headers = { "content-type": "application/json", "idempotency-key": key };
    const response = await send({ method: "POST", headers, body: JSON.stringify({ amount }) });
    return { status: response.status, retryAfter: response.headers.get("retry-after"), body: await response.text() };
  };
}

for (const name of Object.keys(FRAMEWORKS)) {
  for (const catches of [true, false]) {
    test(`${name}: a client gets 409 until the flow has ended, if the handler ${catches ? "catches" : "throws"}`, async (t) => {
      const [effects, fail] = [[], failsOnce()];
      const pay = flow("pay", {}, async (run, number) => {
        await run.step("psp", (key) => effects.push(key));
        fail();
        return `paid ${number} for ${run.caller}`;
      });
      const work = () => pay(effects.length).catch((error) => (catches ? "sorry" : Promise.reject(error)));
      const post = await serve(t, name, { only_flows: true }, work);
      const { status, retryAfter, body } = await post();
      assert.deepEqual([status, retryAfter, JSON.parse(body).reply], [409, "1", "in_flight"]);
      assert.equal((await post(2)).status, 422);
      for (const _ of "12") assert.deepEqual(await post(), { status: 201, retryAfter: null, body: "paid 0 for m-1" }, _);
      assert.equal(effects.length, 1);
    });
  }

  test(`${name}: a handler that gives up on its flow has no last word`, async (t) => {
    const [timeout, charged] = [Promise.withResolvers(), Promise.withResolvers()];
    const pay = flow("pay", {}, (run) => run.step("psp", () => (timeout.resolve("not paid"), charged.promise)));
    const rivals = [timeout.promise];
    const post = await serve(t, name, { only_flows: true }, () => Promise.race([pay(), ...rivals.splice(0)]));
    const first = await post();
    charged.resolve("paid");
    assert.deepEqual([first.status, (await post()).body], [409, "paid"]);
  });

  test(`${name}: a failure outside the flow leaves no doubt`, async (t) => {
    const [effects, fail] = [[], failsOnce()];
    const pay = flow("pay", {}, (run) => run.step("psp", (key) => String(effects.push(key))));
    const post = await serve(t, name, { only_flows: true }, async () => [await pay(), fail()][0]);
    assert.deepEqual([(await post()).status, (await post()).status, effects.length], [500, 201, 1]);
  });

  test(`${name}: a handler with a window runs again with the same key`, async (t) => {
    const [provider, lose] = [new Provider(), failsOnce()];
    const post = await serve(t, name, { repeat_within_ms: HOUR_MS }, async (run) => String([provider.charge(run.stepKey), lose()][0].receipt));
    assert.deepEqual([(await post()).status, (await post()).body, (await post()).body, provider.calls.length], [500, "1", "1", 2]);
  });

  test(`${name}: a flow still runs once while its route is only observed`, async (t) => {
    const [tokens, effects] = [[], []];
    const pay = flow("pay", {}, (run) => run.step("psp", (key) => String(effects.push(key))));
    const post = await serve(t, name, { only_flows: true, tenant: "observed", caller: () => name }, (run) => (tokens.push(run.token), pay()));
    assert.deepEqual([(await post()).body, (await post()).body, tokens.at(-1)], ["1", "1", "0"]);
  });
}

test("a worker finishes the flow of a request, and knows its caller", async (t) => {
  const fail = failsOnce();
  const pay = flow("pay", {}, async (run) => [await run.step("psp", () => 1), fail(), run.caller].at(-1));
  const post = await serve(t, "express", { only_flows: true }, () => pay());
  assert.equal((await post()).status, 409);
  const worker = new Worker([pay]).start();
  t.after(() => worker.stop());
  await until(async () => (await client.call("get", "pay", "k", { tenant: `${client._tenant}/m-1` })).state === "completed");
  assert.equal((await post()).body, "m-1");
});

test("a flow in doubt asks for a longer pause, in the application's format", async (t) => {
  const pay = flow("pay", { key: () => "own", request: () => 1 }, (run) => run.step("mail", never));
  const post = await serve(t, "fetch", { only_flows: true, refusal: ({ reply }) => new Response(reply) }, () => pay());
  assert.deepEqual(await post(), { status: 409, retryAfter: "60", body: "in_doubt" });
});

test("a flow without a key needs the option, and runs once in a request", async (t) => {
  const pay = flow("pay", {}, () => "paid");
  const work = () => pay().then(() => pay()).catch(String);
  assert.match((await (await serve(t, "fetch", { operation: "other" }, work))()).body, /only_flows/);
  assert.match((await (await serve(t, "fetch", { only_flows: true }, work))()).body, /a second call/);
});

test("the flow of a webhook crashes everywhere through its route", async (t) => {
  let [count, effects] = [0, 0];
  const pay = flow("pay", {}, (run) => run.step("psp", () => String((effects += 1))));
  const hook = { webhook: "standard", verified_by_proxy: true, key_from: "header:idempotency-key", operation: "hooks" };
  const post = await serve(t, "hono", { ...hook, only_flows: true }, () => pay());
  const check = async () => assert.deepEqual([(await post(1, `k${count}`)).status, effects], [201, count]);
  assert.equal((await crashEverywhere(pay, () => post(1, `k${(count += 1)}`), check)).length, 3);
});

test("wrong options stop the start", () => {
  for (const options of [{ only_flows: 1 }, { repeat_within_ms: "23h" }, { only_flows: true, repeat_within_ms: 1 }]) {
    assert.throws(() => withIdempotency({ caller: "one", ...options }, never), /(only_flows|repeat_within_ms) must be/);
  }
});

test("a flow whose end is not recorded leaves its handler no last word", async (t) => {
  const pay = flow("pay", {}, async (run) => {
    await run.step("psp", () => 1);
    t.mock.method(run, "_call", () => Promise.reject(new Unavailable({ reply: "unavailable" })), { times: 1 });
  });
  const post = await serve(t, "fetch", { only_flows: true }, () => pay().catch((error) => error.name));
  assert.equal((await post()).status, 409);
});
