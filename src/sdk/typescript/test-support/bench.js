/**
 * What each middleware adds to `execute`. One application has a route that calls `execute` and one behind the middleware, and
 * requests go to them in turns. Memory is what a request adds while its handler waits, beyond the same request without Hapax.
 */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { EventEmitter, once } from "node:events";
import { createServer, request } from "node:http";
import { setImmediate as nextTurn } from "node:timers/promises";
import { getRequestListener } from "@hono/node-server";
import express5 from "express";
import express4 from "express4";
import Fastify from "fastify";
import { Client } from "hapax";
import * as forExpress from "hapax/express";
import * as forFastify from "hapax/fastify";
import * as forHono from "hapax/hono";
import { Hono } from "hono";

assert.ok(process.env.HAPAX_NODES, "set HAPAX_NODES to a node that may be written to");

const [WARM_UP_MS, MEASURED_MS, HELD_REQUESTS, LARGE_KIB] = [1500, 3000, 16, 512];
const SMALL = Buffer.from(JSON.stringify({ order: "o-1", amount: 1234 }));
const LARGE = Buffer.from(JSON.stringify({ waits: true, note: "x".repeat(LARGE_KIB << 10) }));
const [client, gate] = [new Client(), new EventEmitter().setMaxListeners(0)];
const options = { client, caller: () => "m-1", operation: "bench" };

async function charge(order) {
  if (order.waits) {
    const opened = once(gate, "open");
    if (gate.listenerCount("open") === HELD_REQUESTS) gate.emit("full");
    await opened;
  }
  return { receipt: 7, amount: order.amount };
}
const execute = async (key, order) => (await client.execute("bench", key, order, () => charge(order))).value;

function expressApp(express) {
  const parser = express.json({ limit: "1mb" });
  return express()
    .post("/plain", parser, async (req, res) => res.json(await charge(req.body)))
    .post("/execute", parser, async (req, res) => res.json(await execute(req.get("idempotency-key"), req.body)))
    .post("/middleware", forExpress.idempotency(options), parser, async (req, res) => res.json(await charge(req.body)));
}

const LISTENERS = {
  express4: () => expressApp(express4),
  express: () => expressApp(express5),
  async fastify() {
    const app = Fastify();
    app.post("/plain", ({ body }) => charge(body));
    app.post("/execute", ({ headers, body }) => execute(headers["idempotency-key"], body));
    app.register(async (scope) => {
      await scope.register(forFastify.idempotency, options);
      scope.post("/middleware", ({ body }) => charge(body));
    });
    await app.ready();
    return app.routing;
  },
  hono() {
    const app = new Hono()
      .post("/plain", async (c) => c.json(await charge(await c.req.json())))
      .post("/execute", async (c) => c.json(await execute(c.req.header("idempotency-key"), await c.req.json())))
      .post("/middleware", forHono.idempotency(options), async (c) => c.json(await charge(await c.req.json())));
    return getRequestListener(app.fetch);
  },
};

/** Returns the milliseconds that it took. */
async function post(url, body) {
  const [begun, headers] = [performance.now(), { "content-type": "application/json", "idempotency-key": randomUUID() }];
  const [response] = await once(request(url, { method: "POST", headers }).end(body), "response");
  await once(response.resume(), "end");
  assert.equal(response.statusCode, 200);
  return performance.now() - begun;
}

async function medians(urls, duration) {
  const [times, until] = [urls.map(() => []), performance.now() + duration];
  while (performance.now() < until) for (const [index, url] of urls.entries()) times[index].push(await post(url, SMALL));
  return times.map((list) => list.sort((a, b) => a - b)[list.length >> 1]);
}

async function liveBytes() {
  for (let round = 0; round < 3; round += 1) await nextTurn(globalThis.gc());
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

async function heldKiB(url) {
  const [before, full] = [await liveBytes(), once(gate, "full")];
  const requests = Array.from({ length: HELD_REQUESTS }, () => post(url, LARGE));
  await full;
  const held = (await liveBytes()) - before;
  gate.emit("open");
  await Promise.all(requests);
  return held / HELD_REQUESTS / 1024;
}

for (const [name, listenerOf] of Object.entries(LISTENERS)) {
  const server = createServer(await listenerOf()).listen(0, "127.0.0.1");
  await once(server, "listening");
  const [plain, ...urls] = ["plain", "execute", "middleware"].map((path) => `http://127.0.0.1:${server.address().port}/${path}`);
  await medians(urls, WARM_UP_MS);
  const [direct, guarded] = await medians(urls, MEASURED_MS);
  const [unprotected, held] = [await heldKiB(plain), await heldKiB(urls[1])];
  const times = `execute ${direct.toFixed(2)} ms, middleware ${guarded.toFixed(2)} ms, adds ${(guarded - direct).toFixed(2)} ms`;
  console.log(`${name}: ${times}; holds ${Math.round(held - unprotected)} KiB for a body of ${LARGE_KIB} KiB`);
  server.close().closeAllConnections();
}
