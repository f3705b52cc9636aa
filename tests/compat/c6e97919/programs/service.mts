// Like service.py, in TypeScript.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { appendFileSync } from "node:fs";
import type { AddressInfo, Server } from "node:net";
import { serve } from "@hono/node-server";
import express from "express";
import Fastify from "fastify";
import * as hapax from "hapax";
import * as forExpress from "hapax/express";
import * as forFastify from "hapax/fastify";
import { withIdempotency } from "hapax/fetch";
import * as forHono from "hapax/hono";
import { Hono } from "hono";

type Order = { id: string; amount: number };

class Debit {
  constructor(readonly amount: number, readonly at: Date, readonly note?: string) {}
}

const CONTAINERS = { map: new Map<unknown, unknown>([["b", 1], [2, null]]), set: new Set(["b", "a"]), $set: "é😀" };
const REQUESTS = {
  class: new Debit(5, new Date(0)),
  nested: { items: [new Debit(5, new Date(0), "a")], absent: undefined },
  containers: CONTAINERS,
  numbers: [2n ** 64n + 1n, 1e21, 0.1],
  buffers: [Uint8Array.of(255).buffer, new Blob(["a"], { type: "text/plain" })],
  web: [new URLSearchParams("b=2&a=1"), new Headers({ B: "2", a: "1" })],
};
const RESULTS = { class: REQUESTS.class, containers: CONTAINERS, numbers: REQUESTS.numbers, buffer: Buffer.of(255, 0), bytes: Uint8Array.of(255), none: undefined };
const headers = { Location: "/charges/7" };
const hostname = "127.0.0.1";
const common = { strict: true, outcomes: { 403: "release" as const }, ignore: ["/sent"] };
const receipt = () => ({ receipt: randomUUID() });

function pay(header: (name: string) => unknown): 201 {
  if (header("x-status") !== "403") appendFileSync(process.env.LEDGER!, `${header("idempotency-key")}\n`);
  return Number(header("x-status") ?? 201) as 201;
}

async function checkEndings(): Promise<void> {
  const client = new hapax.Client({ tenant: randomUUID(), timeout_ms: 60_000 });
  const failing = (key: string, error: unknown) => client.execute("pay", key, 1, () => Promise.reject(error));
  const charge = hapax.idempotent("pay", { client, key: (order: Order) => order.id, request: (order) => order }, () => randomUUID());
  assert.equal(await charge({ id: "a", amount: 1 }), await charge({ amount: 1, id: "a" }));
  await assert.rejects(charge({ id: "a", amount: 2 }), hapax.Mismatch);
  await assert.rejects(failing("b", new hapax.Reject("declined")), hapax.Rejected);
  await assert.rejects(failing("c", new hapax.NothingHappened()), hapax.TryAgain);
  await assert.rejects(failing("c", new RangeError()), RangeError);
  await assert.rejects(failing("c", new RangeError()), hapax.InDoubt);
  assert.equal((await client.execute("pay", "c", 1, () => 1, { recover: () => 7, recover_after_ms: 0 })).value, 7);
  await assert.rejects(client.execute("pay", "old", 1, () => 1, { first_sent: new Date("2002-01-01") }), hapax.Spent);

  const sync = (revision: bigint, expect?: bigint) => client.execute("sync", "e", 1, (run) => String(run.previous), { revision, expect });
  await sync(7n);
  await assert.rejects(sync(6n), hapax.Superseded);
  await assert.rejects(sync(9n, 8n), hapax.RevisionConflict);
  assert.equal((await sync(8n, 7n)).value, "7");
}

/** The type and the content of a value. */
function describe(value: unknown): string {
  if (typeof value !== "object" || value === null) return `${typeof value} ${value}`;
  const parts = Symbol.iterator in value ? [...(value as Iterable<unknown>)] : Object.entries(value);
  return `${value.constructor.name}(${parts.map(describe)})`;
}

async function answersOf(prefix: string): Promise<object> {
  const client = new hapax.Client({ timeout_ms: 60_000 });
  const found: Record<string, object> = {};
  async function execute(name: string, request: unknown, result: unknown): Promise<void> {
    const call = (): Promise<hapax.Executed<unknown>> => client.execute("typescript", `${prefix}-${name}`, request, () => result);
    found[name] = { reply: (await call()).replayed ? "replayed" : "fresh", value: describe((await call()).value) };
  }
  for (const [name, request] of Object.entries(REQUESTS)) await execute(`request-${name}`, request, randomUUID());
  for (const [name, result] of Object.entries(RESULTS)) await execute(`result-${name}`, 1, result);
  return found;
}

async function portOf(server: Server): Promise<number> {
  if (!server.listening) await once(server, "listening");
  return (server.address() as AddressInfo).port;
}

const expressApp = express().use(express.json({ verify: forExpress.keepRawBody }));
expressApp.use(forExpress.idempotency({ caller: (req) => req.get("x-merchant"), ...common }), (req, res) => {
  assert.ok(forExpress.runOf(req)?.token);
  res.status(pay((name) => req.get(name))).set(headers).json(receipt());
});

const fastify = Fastify();
fastify.addContentTypeParser("*", { parseAs: "buffer" }, (_request, body, done) => done(null, body));
await fastify.register(forFastify.idempotency, { caller: (request) => String(request.headers["x-merchant"]) });
fastify.all("/*", { config: { idempotency: common } }, (request, reply) =>
  reply.code(pay((name) => request.headers[name])).headers(headers).send(receipt()),
);
await fastify.listen({ port: 0, host: hostname });

const hono = new Hono();
hono.all("*", forHono.idempotency({ caller: (c) => c.req.header("x-merchant"), ...common }), (c) =>
  c.json(receipt(), pay((name) => c.req.header(name)), headers),
);

const handler = withIdempotency({ caller: (request) => request.headers.get("x-merchant"), ...common }, (request) =>
  Response.json(receipt(), { status: pay((name) => request.headers.get(name)), headers }),
);

const hook = withIdempotency(
  { strict: true, caller: "one", operation: "hooks.typescript", webhook: "stripe", on_failure: "in_doubt", verify: () => true },
  () => Response.json(receipt(), { status: 201 }),
);

await checkEndings();
const answers: Record<string, object> = {};
for (const prefix of process.argv.slice(2)) answers[prefix] = await answersOf(prefix);
const ports = {
  express: await portOf(expressApp.listen(0, hostname)),
  fastify: await portOf(fastify.server),
  hono: await portOf(serve({ fetch: hono.fetch, port: 0, hostname })),
  hook: await portOf(serve({ fetch: hook, port: 0, hostname })),
  fetch: await portOf(serve({ fetch: handler, port: 0, hostname })),
};
console.log(JSON.stringify({ answers, ports }));
process.stdin.resume().on("end", () => process.exit());
