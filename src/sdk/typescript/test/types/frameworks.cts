/** Compiled by `lint` as CommonJS against the declarations, never run. */
import express from "express";
import Fastify from "fastify";
import { Client, NothingHappened, idempotent, type Doubt, type Reconciled, type Run } from "hapax";
import * as forExpress from "hapax/express";
import * as forFastify from "hapax/fastify";
import { withIdempotency } from "hapax/fetch";
import * as forHono from "hapax/hono";
import { startNode } from "hapax/testing";
import { Hono } from "hono";

const app = express().use(express.json({ verify: forExpress.keepRawBody }));
app.use(forExpress.idempotency({ caller: (req) => req.get("x-merchant"), outcomes: { 404: "in_doubt" } }));
app.post("/:id", forExpress.idempotency({ caller: "one", key_from: "path:id" }), (req, res) => {
  const run: Run | undefined = forExpress.runOf(req);
  res.json([run?.token, req.params.id, forExpress.rawBodyOf(req).length]);
});
forExpress.idempotency({
  caller: async () => 7,
  strict: true,
  operation: "payments.charge",
  key_from: ["path:id", "json:/kind"],
  verify: (req, body) => req.get("x-signature") === String(body.length),
  refusal: (problem) => Response.json({ code: problem.reply }),
  recover_after_ms: 1,
  async recover(req, doubt) {
    if (doubt.attempt > 1) throw new NothingHappened();
    if (req.body) return Response.json({});
  },
});
forExpress.idempotency({ caller: "one", webhook: "stripe", operation: "hooks", secret: process.env.SECRET });
const common = { strict: true }; // TypeScript widens it to a boolean.
forExpress.idempotency({ caller: "one", ...common });
// @ts-expect-error The caller is required.
forExpress.idempotency({});
// @ts-expect-error It is an id.
forExpress.idempotency({ caller: (req) => req.headers });

const fastify = Fastify();
fastify.register(forFastify.idempotency, { caller: (request) => request.ip });
fastify.post("/", { config: { idempotency: { only: ["/amount"] } satisfies forFastify.RouteConfig } }, forFastify.rawBodyOf);

type Env = { Variables: { merchant: string } };
new Hono<Env>().use(forHono.idempotency<Env>({ caller: (c) => c.get("merchant") }));
new Hono<Env>().use(forHono.idempotency({ caller: (c) => c.get("merchant") }));

type AppRequest = Request & { user: string };
export const POST: (request: AppRequest, context: { id: number }) => Promise<Response> = withIdempotency(
  { caller: (request) => request.user },
  (request: AppRequest, context: { id: number }) => Response.json([request.user, context.id]),
);

const recovering = { key: (id: string) => id, request: (id: string) => id, recover_after_ms: 1 };
idempotent("a", { ...recovering, recover: (doubt, id) => id.length + doubt.attempt }, () => 1)("k");
export const counts: Promise<Reconciled> = new Client().reconcile("a", (doubt: Doubt) => doubt.key, { after_ms: 1 });
export const client: Promise<Client> = startNode().then((node) => node.useFreshTenant());
