import Fastify from "fastify";
import { NothingHappened } from "hapax";
import { idempotency } from "hapax/fastify";

const { BANK = "http://127.0.0.1:9000", PORT = 8000, RECOVER_AFTER_MS = 15 * 60_000 } = process.env;
const merchants = new Map([["Bearer sk_test_1", "m-1"]]);

async function askBank(request) {
  const found = await fetch(`${BANK}/charges/${encodeURIComponent(request.body.order)}`);
  if (found.status === 404) throw new NothingHappened();
  if (found.ok) return Response.json(await found.json(), { status: 201 });
}

const app = Fastify();
app.decorateRequest("merchant");
app.addHook("onRequest", async (request, reply) => {
  request.merchant = merchants.get(request.headers.authorization);
  if (!request.merchant) return reply.code(401).send({ error: { message: "unknown API key" } });
});
await app.register(idempotency, { caller: (request) => request.merchant });

const charging = { operation: "payments.charge", recover: askBank, recover_after_ms: Number(RECOVER_AFTER_MS) };
app.post("/v1/charges", { config: { idempotency: charging } }, async (request, reply) => {
  const body = JSON.stringify(request.body);
  const charged = await fetch(`${BANK}/charges`, { method: "POST", headers: { "Content-Type": "application/json" }, body });
  if (!charged.ok) throw new Error(`the bank answered ${charged.status}`);
  return reply.code(201).send(await charged.json());
});
await app.listen({ port: Number(PORT), host: "127.0.0.1" });
process.once("SIGTERM", () => app.close());
