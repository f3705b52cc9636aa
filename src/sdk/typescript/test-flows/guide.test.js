/** The examples of the guide form one module, which runs as the page says. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import express from "express";
import { DATABASES, until } from "./support.js";

class Declined extends Error {}

async function runPage(t, shop) {
  const directory = mkdtempSync(`${import.meta.dirname}/guide-`);
  t.after(() => rmSync(directory, { recursive: true }));
  const page = readFileSync(new URL("../../typescript.md", import.meta.url), "utf8");
  const blocks = Array.from(page.matchAll(/^```js\n(.*?)^```$/gms), ([, code]) => code);
  writeFileSync(`${directory}/page.js`, [...blocks, "export { server };"].join("\n"));
  writeFileSync(`${directory}/shop.js`, `export const { ${Object.keys(shop)} } = globalThis.shop;`);

  globalThis.shop = shop;
  const listen = shop.app.listen.bind(shop.app);
  shop.app.listen = () => listen(0, "127.0.0.1");
  const module = await import(`${directory}/page.js`);
  t.after(() => process.emit("SIGTERM"));
  return module;
}

test("each effect of the page happens once, and its handler answers each case", async (t) => {
  const { database: pool, sql } = await DATABASES.pool(t);
  await sql("CREATE TABLE ledger (id TEXT, cents INT); CREATE TABLE orders (id TEXT, cents INT)");
  const [transfer, send] = [t.mock.fn(() => 7), t.mock.fn()];
  const charge = t.mock.fn(async ({ cents }) => (cents > 50 ? Promise.reject(new Declined("over the limit")) : { receipt: 8 }));
  const app = express().use(express.json(), (req, _, next) => ((req.customer = req.get("Customer")), next()));
  const { sendPayout, book, server } = await runPage(t, { Declined, app, pool, bank: { transfer }, mailer: { send }, provider: { charge } });

  const { port } = await until(() => server.address());
  const put = async (id, cents, customer = "c-1") => {
    const headers = { "Content-Type": "application/json", Customer: customer, Connection: "close" };
    return (await fetch(`http://127.0.0.1:${port}/orders/${id}`, { method: "PUT", headers, body: JSON.stringify({ cents }) })).status;
  };
  for (let time = 0; time < 2; time += 1) {
    await book({ id: "e-1", cents: 5 });
    assert.deepEqual([await sendPayout({ id: "p-1" }), await put("o-1", 12), await put("o-1", 12, "c-2"), await put("o-2", 99)], [7, 200, 422, 402]);
  }
  assert.deepEqual([transfer, charge, send].map((it) => it.mock.callCount()), [1, 2, 1]);
  assert.deepEqual([(await sql("SELECT * FROM ledger")).length, (await sql("SELECT * FROM orders")).length], [1, 2]);

  assert.equal(await put("o-4", 2 ** 40), 402);
  t.mock.method(console, "error", () => {});
  send.mock.mockImplementation(() => Promise.reject(new Error("timed out")));
  assert.deepEqual([await put("o-3", 12), await put("o-3", 12), send.mock.callCount()], [503, 503, 2]);
});
