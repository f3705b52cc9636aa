import express from "express";
import { NothingHappened } from "hapax";
import { idempotency, keepRawBody } from "hapax/express";

const { BANK = "http://127.0.0.1:9000", PORT = 8000, RECOVER_AFTER_MS = 15 * 60_000 } = process.env;
const merchants = new Map([["Bearer sk_test_1", "m-1"]]);

async function askBank(req) {
  const found = await fetch(`${BANK}/charges/${encodeURIComponent(req.body.order)}`);
  if (found.status === 404) throw new NothingHappened();
  if (found.ok) return Response.json(await found.json(), { status: 201 });
}

const app = express();
app.use((req, res, next) => {
  req.merchant = merchants.get(req.get("Authorization"));
  if (req.merchant) next();
  else res.status(401).json({ error: { message: "unknown API key" } });
});
app.use(express.json({ verify: keepRawBody }), express.urlencoded({ verify: keepRawBody }));

const charging = { operation: "payments.charge", recover: askBank, recover_after_ms: Number(RECOVER_AFTER_MS) };
app.post("/v1/charges", idempotency({ caller: (req) => req.merchant, ...charging }), async (req, res) => {
  const body = JSON.stringify({ order: req.body.order, amount: Number(req.body.amount) });
  const charged = await fetch(`${BANK}/charges`, { method: "POST", headers: { "Content-Type": "application/json" }, body });
  if (!charged.ok) throw new Error(`the bank answered ${charged.status}`);
  res.status(201).json(await charged.json());
});
const server = app.listen(Number(PORT), "127.0.0.1");
process.once("SIGTERM", () => server.close());
