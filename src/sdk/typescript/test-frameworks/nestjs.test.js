/** What is particular to NestJS, on both platforms: guards, exceptions, other interceptors, and its body parsers. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, test } from "node:test";
import * as nest from "@nestjs/common";
import { ThrottlerException } from "@nestjs/throttler";
import { NothingHappened } from "hapax";
import { Idempotent, rawBodyOf, runOf, useIdempotency } from "hapax/nestjs";
import { NEVER, map, mergeMap, retry, takeUntil, tap, throwError } from "rxjs";
import { ONE, Order, foreignError, signal } from "../test-support/http.js";
import { createApp } from "../test-support/nestjs.js";

const { Post, Put, UseGuards } = nest;
const echo = (request) => ({ body: request.body, raw: String(rawBodyOf(request)), token: runOf(request).token });
const throwing = (error) => () => Promise.reject(error);
const piping = (operator) => (_context, next) => next.handle().pipe(operator);

function tests(platform) {
  async function listen(t, app) {
    t.after(() => app.close());
    await app.listen(0, "127.0.0.1");
    return new Order(await app.getUrl());
  }

  async function orderFor(t, handler, { decorators = [], options = ONE, ...others } = {}) {
    const app = await createApp(platform, [[[Post(), ...decorators], handler]], { forceCloseConnections: true, ...others });
    useIdempotency(app, options);
    return listen(t, app);
  }

  for (const rawBody of [false, true]) {
    test(`the bytes count, with rawBody ${rawBody}`, async (t) => {
      const [order, body] = [await orderFor(t, echo, { rawBody }), '{ "amount": 9007199254740992 }'];
      const [first, again] = [await order.post({ body }), await order.post({ body })];
      assert.deepEqual([first.status, JSON.parse(first.text).raw, JSON.parse(first.text).body], [201, body, JSON.parse(body)]);
      assert.deepEqual([again.status, again.text, again.replayed], [201, first.text, true]);
      assert.equal((await order.post({ body: '{ "amount": 9007199254740993 }' })).status, 422);
    });
  }

  test("a parsed body has the limit of its handler", async (t) => {
    const order = await orderFor(t, echo, { decorators: [Idempotent({ request_bytes: 20 })], options: { ...ONE, request_bytes: 5 } });
    assert.deepEqual([(await order.post({ body: `["${"x".repeat(20)}"]` })).status, (await order.post()).status], [413, 201]);
  });

  test("a guard names the caller, and comes before a replay", async (t) => {
    const canActivate = (context) => Boolean((context.getArgByIndex(0).user = context.getArgByIndex(0).headers.authorization));
    const order = await orderFor(t, echo, { decorators: [UseGuards({ canActivate })], options: { caller: (request) => request.user } });
    assert.deepEqual([(await order.post({ headers: { authorization: "m-1" } })).status, (await order.post()).status], [201, 403]);
    assert.equal(await order.state({ tenant: "default/m-1" }), "completed");
  });

  for (const [name, error, status, state] of [
    ["a crash", new Error(), 500, "in_doubt"],
    ["ServiceUnavailableException", new nest.ServiceUnavailableException(), 503, "in_doubt"],
    ["RequestTimeoutException", new nest.RequestTimeoutException(), 408, "in_doubt"],
    ["NothingHappened", new NothingHappened(), 500, "open"],
    ["ThrottlerException", new ThrottlerException(), 429, "open"],
    ["another 429", new nest.HttpException("", 429), 429, "in_doubt"],
    ["ConflictException", new nest.ConflictException(), 409, "completed"],
    ["UnauthorizedException", new nest.UnauthorizedException(), 401, "completed"],
    ["the bank's 401", new nest.UnauthorizedException("", { cause: foreignError(401) }), 401, "completed"],
  ]) {
    test(`after ${name} the key is ${state}`, async (t) => {
      const order = await orderFor(t, throwing(error));
      assert.deepEqual([(await order.post()).status, await order.state()], [status, state]);
    });
  }

  test("an outer timeout releases the key only if the handler has not begun", async (t) => {
    for (const [moment, runs, state] of [["claim", 0, "open"], ["handler", 1, "in_doubt"]]) {
      const [expired, answered, ran] = [signal(), signal(), []];
      const expireIn = async (place) => void (place === moment && (await (expired.resolve() ?? answered)));
      // As the operator `timeout`, at a moment that the test chooses, and with a status that would be stored.
      const outer = [piping(takeUntil(expired.then(throwing(new nest.ForbiddenException()))))];
      const options = { ...ONE, label: () => expireIn("claim") };
      const order = await orderFor(t, () => ran.push(1) && expireIn("handler"), { outer, options });
      assert.equal((await order.post()).status, 403);
      answered.resolve();
      assert.deepEqual([await order.firstState(), ran.length], [state, runs]);
    }
  });

  test("a commit that fails in an outer interceptor leaves the key in doubt", async (t) => {
    for (const error of [new Error(), new nest.UnauthorizedException()]) {
      const order = await orderFor(t, echo, { outer: [piping(mergeMap(() => throwError(() => error)))] });
      await order.post();
      assert.equal(await order.state(), "in_doubt");
    }
  });

  test("outer interceptors shape a response once, and finish after a replay", async (t) => {
    const finished = [];
    const outer = [piping(tap({ complete: () => finished.push(1) })), piping(map((data) => ({ data })))];
    const order = await orderFor(t, () => 7, { outer });
    assert.deepEqual([(await order.post()).text, (await order.post()).text, finished.length], ['{"data":7}', '{"data":7}', 2]);
  });

  test("an outer interceptor cannot run the handler again", async (t) => {
    const ran = [];
    const order = await orderFor(t, () => ran.push(1) && assert.fail(), { outer: [piping(retry(1))] });
    assert.deepEqual([(await order.post()).status, await order.state(), ran.length], [500, "in_doubt", 1]);
  });

  test("a response that NestJS drops after a hang-up leaves the key in doubt", async (t) => {
    for (const result of [NEVER, new ReadableStream()]) {
      const running = signal();
      const order = await orderFor(t, () => running.resolve() ?? result);
      const first = order.start().on("error", () => undefined);
      await running;
      first.destroy();
      assert.equal(await order.state(), "in_doubt");
    }
  });

  test("half a response does not reach the client as a whole one", async (t) => {
    const order = await orderFor(t, (_request, response) => (response.raw ?? response).write("half") && assert.fail());
    await assert.rejects(order.post());
    assert.equal(await order.state(), "in_doubt");
  });

  test("a value is stored after a hang-up", async (t) => {
    const running = signal();
    const order = await orderFor(t, (request) => running.resolve() ?? once(request.socket, "close").then(() => "paid"));
    const first = order.start().on("error", () => undefined);
    await running;
    first.destroy();
    assert.equal((await order.post()).text, "paid");
  });

  test("a PUT with a key is protected, and an exempt handler is not", async (t) => {
    const app = await createApp(platform, [[[Put()], echo], [[Post(), Idempotent(false)], () => "free"]]);
    useIdempotency(app, ONE);
    const order = await listen(t, app);
    assert.deepEqual([(await order.post()).text, await order.state()], ["free", "absent"]);
    assert.deepEqual([(await order.post({ method: "PUT" })).status, await order.state()], [200, "completed"]);
  });

  test("a mistake in the set-up never lets a request pass", async (t) => {
    const wrong = await createApp(platform, [[[Post(), Idempotent({ requried: false })], echo]]);
    assert.throws(() => useIdempotency(wrong, ONE), /requried is not an option/);

    const ran = [];
    const forgotten = await createApp(platform, [[[Post(), Idempotent({})], () => ran.push(1)]]);
    assert.equal((await (await listen(t, forgotten)).post()).status, 500);
    assert.throws(() => useIdempotency(forgotten, ONE), /before app.listen/);

    const events = await createApp(platform, [[[nest.Sse("/", { method: nest.RequestMethod.POST })], () => ran.push(1) && NEVER]]);
    useIdempotency(events, ONE);
    assert.deepEqual([(await (await listen(t, events)).post()).status, ran], [500, []]);
  });
}

describe("NestJS on Express", () => tests("express"));
describe("NestJS on Fastify", () => tests("fastify"));
