// Like awkward_http.py, through the TypeScript SDK.
import { randomUUID } from "node:crypto";
import { Client, HapaxError } from "hapax";

class Order {
  amount = 12.5;
}
const REQUESTS = {
  plain: [{ currency: "EUR", amount: 12.5 }],
  floats: [[0.1 + 0.2, 1.5e-7, -0, 1e15]],
  exponent: [{ amount: 1e16 }],
  "large-exponent": [{ amount: 1e21 }],
  "to-json": [{ at: new Date(0), link: new URL("https://shop.example/a?b=2&a=1"), own: { toJSON: () => "own" } }],
  undefined: [{ amount: 1, note: undefined, list: [undefined] }],
  instance: [new Order()],
  "nested-buffer": [{ signature: Buffer.from([1, 2]) }],
  unicode: [{ "\uff5e": "\ufeffé", "😀": "\u2028" }],
  null: [null],
  "bom-bytes": [Buffer.from('\ufeff{"amount":1.000000000000000001}')],
  "form-bytes": [new TextEncoder().encode("b=2&a=1")],
  fields: [{ amount: 0.1, sent: 1 }, { fields: { amount: "/amount" } }],
};
const client = new Client({ tenant: "awkward", timeout_ms: 60_000 });

async function execute(key, request, options) {
  try {
    const done = await client.execute("typescript", key, request, () => [randomUUID(), 1e16, 0.1, "\ufeff", new Date(0)], options);
    return { reply: done.replayed ? "replayed" : "fresh", value: JSON.stringify(done.value) };
  } catch (error) {
    if (!(error instanceof HapaxError)) throw error;
    return { reply: error.reply, value: null };
  }
}

const found = {};
for (const prefix of process.argv.slice(2)) {
  found[prefix] = {};
  for (const [name, it] of Object.entries(REQUESTS)) found[prefix][`typescript-${name}`] = await execute(`${prefix}-${name}`, ...it);
}
console.log(JSON.stringify(found));
