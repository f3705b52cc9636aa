/** The options `only_flows` and `repeat_within_ms` in each middleware. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { HttpException, Post } from "@nestjs/common";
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

/** Work gives a body and a status, or the body of a 201. */
const bodyOf = (answer) => answer?.body ?? answer;
const statusOf = (answer) => answer?.status ?? 201;

const fetchFrom = (server) => (request) => fetch(`http://127.0.0.1:${server.address().port}/pay`, request);

const withExpress = (make) => async (t, options, work) => {
  const app = make().set("env", "test");
  app.post("/pay", forExpress.idempotency(options), (req, res, next) => work(runOf(req)).then((it) => res.status(statusOf(it)).send(bodyOf(it)), next));
  const server = app.listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  return fetchFrom(server);
};

const withNest = (platform) => async (t, options, work) => {
  async function handle(request) {
    const answer = await work(runOf(request));
    if (statusOf(answer) !== 201) throw new HttpException(bodyOf(answer), statusOf(answer));
    return bodyOf(answer);
  }
  const app = await createApp(platform, [[[Post("pay")], handle]], { forceCloseConnections: true, rawBody: true });
  useIdempotency(app, options);
  await app.listen(0, "127.0.0.1");
  t.after(() => app.close());
  return fetchFrom(app.getHttpServer());
};

/** Each serves `work`, and returns a function that sends a request. */
const FRAMEWORKS = {
  express: withExpress(express),
  express4: withExpress(express4),
  nestjs: withNest("express"),
  "nestjs-fastify": withNest("fastify"),
  async fastify(t, options, work) {
    const app = Fastify({ forceCloseConnections: true });
    await app.register(forFastify.idempotency, options);
    app.post("/pay", (request, reply) => work(runOf(request)).then((it) => reply.code(statusOf(it)).send(bodyOf(it))));
    await app.listen({ port: 0, host: "127.0.0.1" });
    t.after(() => app.close());
    return fetchFrom(app.server);
  },
  hono(_t, options, work) {
    const app = new Hono().onError((_error, c) => c.text("failed", 500));
    app.post("/pay", forHono.idempotency(options), (c) => work(runOf(c)).then((it) => c.text(bodyOf(it), statusOf(it))));
    return (request) => app.request("/pay", request);
  },
  fetch(_t, options, work) {
    const handle = withIdempotency(options, (request) => work(runOf(request)).then((it) => new Response(bodyOf(it), { status: statusOf(it) })));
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

/** A flow that fails once after its charge, and work that answers its second call with `early` instead of calling the flow. */
function shop(early) {
  const fail = failsOnce();
  const pay = flow("pay", { key: () => "order-é", request: () => 1 }, async (run) => [await run.step("psp", () => "paid"), fail()][0]);
  let calls = 0;
  return { pay, work: async () => ((calls += 1) === 2 ? early() : pay()) };
}

async function statusesOf(post, amounts) {
  const statuses = [];
  for (const amount of amounts) statuses.push((await post(amount)).status);
  return statuses;
}

for (const name of Object.keys(FRAMEWORKS)) {
  for (const [status, body] of [[402, "early"], [200, "early"], [200, "x".repeat(300 << 10)]]) {
    test(`${name}: a retry that does not reach its unfinished flow gets 409 for a ${status} of ${body.length} bytes`, async (t) => {
      const post = await serve(t, name, { only_flows: true }, shop(() => ({ status, body })).work);
      const [first, second, third] = [await post(), await post(), await post()];
      assert.deepEqual([first.status, second.status, second.retryAfter, third.status], [409, 409, "1", 201]);
    });
  }

  test(`${name}: a retry is not refused once its flow has succeeded`, async (t) => {
    const { pay, work } = shop(() => ({ status: 402, body: "early" }));
    const post = await serve(t, name, { only_flows: true }, work);
    assert.equal((await post()).status, 409);
    await pay();
    assert.deepEqual(await statusesOf(post, [1, 1]), [410, 201]);
  });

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

test("a retry's early success stands once its flow has succeeded", async (t) => {
  const { pay, work } = shop(() => ({ status: 200, body: "early" }));
  const post = await serve(t, "fetch", { only_flows: true }, work);
  assert.equal((await post()).status, 409);
  await pay();
  assert.deepEqual(await statusesOf(post, [1, 1]), [200, 200]);
});

for (const name of ["express", "fastify", "fetch"]) {
  test(`${name}: a refusal that is thrown is overruled too`, async (t) => {
    const { pay, work } = shop(() => Promise.reject(Object.assign(new RangeError("no funds"), { status: 402 })));
    const post = await serve(t, name, { only_flows: true, retryable: RangeError }, work);
    assert.equal((await post()).status, 409);
    await pay();
    assert.deepEqual(await statusesOf(post, [1, 1]), [410, 201]);
  });
}

test("a response is overruled although its handler works on", async (t) => {
  const [app, done, { work }] = [express().set("env", "test"), Promise.withResolvers(), shop(() => "early")];
  app.post("/pay", forExpress.idempotency({ caller: "one", only_flows: true }), async (_req, res) => {
    res.send(await work());
    await done.promise;
  });
  const server = app.listen(0, "127.0.0.1");
  t.after(() => (done.resolve(), server.close().closeAllConnections()));
  await once(server, "listening");
  const post = () => fetchFrom(server)({ method: "POST", headers: { "idempotency-key": "k" } });
  assert.deepEqual(await statusesOf(post, [1, 1]), [409, 409]);
});

test("another request does not take the key of an unfinished flow", async (t) => {
  const post = await serve(t, "fetch", { only_flows: true }, shop(() => ({ status: 400, body: "invalid" })).work);
  assert.deepEqual(await statusesOf(post, [1, -1, 1, 1]), [409, 422, 409, 201]);
});

test("a flow that failed before its first step overrules nothing", async (t) => {
  const pay = flow("pay", {}, failsOnce());
  const post = await serve(t, "fetch", { only_flows: true }, async (run) => (run.attempt === 1 ? pay() : { status: 402, body: "early" }));
  assert.deepEqual(await statusesOf(post, [1, 1]), [500, 402]);
});

test("the checkpoint of such a route is not the handler's", async (t) => {
  const post = await serve(t, "fetch", { only_flows: true }, (run) => run.checkpoint("half").catch(String));
  assert.match((await post()).body, /use a step/);
});

test("a flow is not claimed once its request has lost the lease", async (t) => {
  const pay = flow("pay", {}, () => "paid");
  const work = ({ tenant, token }) => client.call("release", "http", "k", { tenant, token, reason: "frozen" }).then(() => pay());
  assert.equal((await (await serve(t, "fetch", { only_flows: true }, work))()).status, 503);
  assert.deepEqual(await Array.fromAsync(client.records({ operation: "pay" })), []);
});

test("a retry gets 503 if no node judges its response", async (t) => {
  const outage = () => t.mock.method(client, "_callHttp", () => Promise.reject(new Unavailable({ reply: "unavailable" })), { times: 1 });
  const post = await serve(t, "fetch", { only_flows: true, client }, shop(() => (outage(), { status: 402, body: "early" })).work);
  assert.deepEqual(await statusesOf(post, [1, 1]), [409, 503]);
});

test("the checkpoint names concurrent flows once, and as many as fit", async (t) => {
  const pay = flow("pay", { key: (number) => new Uint8Array(255).fill(number), tenant: "acme" }, (_run, number) => number);
  const seen = [];
  const post = await serve(t, "fetch", { only_flows: true }, async (run) => {
    seen.push(run.lastCheckpoint);
    if (run.attempt === 1) await Promise.all([1, 2, 3, 1].map((number) => pay(number)));
    if (run.attempt === 2) for (let number = 4; number < 12; number += 1) await pay(number);
    return { status: 500, body: "failed" };
  });
  await statusesOf(post, [1, 1, 1]);
  const entries = Array.from({ length: 12 }, (_, number) => `acme pay ${Buffer.alloc(255, number).toString("hex")}`);
  assert.deepEqual([seen[1].hapax_flows.toSorted(), seen[2].hapax_flows], [entries.slice(1, 4), entries.slice(5)]);
});

test("a flow may be called after the response is stored", async (t) => {
  const [pay, answered] = [flow("pay", {}, () => "paid"), Promise.withResolvers()];
  let paying;
  const post = await serve(t, "fetch", { only_flows: true }, async () => ((paying = answered.promise.then(() => pay())), "accepted"));
  answered.resolve(await post());
  assert.equal(await paying, "paid");
});
