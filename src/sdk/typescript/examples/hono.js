import { serve } from "@hono/node-server";
import { NothingHappened } from "hapax";
import { idempotency } from "hapax/hono";
import { Hono } from "hono";

const { BANK = "http://127.0.0.1:9000", PORT = 8000, RECOVER_AFTER_MS = 15 * 60_000 } = process.env;
const merchants = new Map([["Bearer sk_test_1", "m-1"]]);

async function askBank(c) {
  const found = await fetch(`${BANK}/charges/${encodeURIComponent((await c.req.json()).order)}`);
  if (found.status === 404) throw new NothingHappened();
  if (found.ok) return Response.json(await found.json(), { status: 201 });
}

const app = new Hono();
app.use(async (c, next) => {
  c.set("merchant", merchants.get(c.req.header("Authorization")));
  if (!c.get("merchant")) return c.json({ error: { message: "unknown API key" } }, 401);
  await next();
});

const charging = { operation: "payments.charge", recover: askBank, recover_after_ms: Number(RECOVER_AFTER_MS) };
app.post("/v1/charges", idempotency({ caller: (c) => c.get("merchant"), ...charging }), async (c) => {
  const body = JSON.stringify(await c.req.json());
  const charged = await fetch(`${BANK}/charges`, { method: "POST", headers: { "Content-Type": "application/json" }, body });
  if (!charged.ok) throw new Error(`the bank answered ${charged.status}`);
  return c.json(await charged.json(), 201);
});
const server = serve({ fetch: app.fetch, port: Number(PORT), hostname: "127.0.0.1" });
process.once("SIGTERM", () => server.close());
