/** Tests the manual's site in chromium: `node site.js SITE_DIR`. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, readFile, readdir, rm } from "node:fs/promises";
import { createServer } from "node:http";
import { extname, join } from "node:path";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { Tab, launch, until } from "./browser.js";

const TYPES = { ".html": "text/html", ".js": "text/javascript", ".css": "text/css", ".svg": "image/svg+xml" };
const site = process.argv[2];

const server = createServer(async (request, response) => {
  const path = new URL(request.url, "http://site").pathname;
  const body = await readFile(join(site, path)).catch(() => undefined);
  response.writeHead(body ? 200 : 404, { "content-type": TYPES[extname(path)] ?? "application/octet-stream" }).end(body);
}).listen(0, "127.0.0.1");
await once(server, "listening");
const base = `http://127.0.0.1:${server.address().port}/`;

const dir = await mkdtemp(fileURLToPath(new URL("run-", import.meta.url)));
const browser = await launch(dir);
after(async () => {
  await browser.close();
  server.close();
  await rm(dir, { recursive: true, force: true, maxRetries: 3 });
});

const QUESTIONS = {
  "how to restore a backup": "operating/backup",
  "protect FastAPI endpoint": "guides/python-frameworks",
  "when not to use Hapax": "concepts/alternatives",
  "what happens if my process dies": "concepts/claims",
  "how long is a key remembered": "concepts/claims",
  "upgrade a running cluster": "operating/upgrade",
  "add a node": "operating/cluster",
  "Stripe webhook": "guides/webhooks",
  "Kafka consumer": "guides/consumers",
  "disk is full": "runbooks/disk-full",
};

for (const [question, page] of Object.entries(QUESTIONS)) {
  test(`a search for "${question}" has ${page} among its first three results, and asks no other host`, async () => {
    const tab = await Tab.open(browser, `${base}index.html`);
    const isOpen = () => tab.page.$(">>> dialog[open] input");
    await until("the search to open", async () => (await isOpen()) ?? tab.page.click(".md-search"));
    await tab.page.keyboard.sendCharacter(question);

    const links = () => tab.page.$$eval(">>> dialog[open] a[href]", (all) => all.map((it) => it.href));
    const first = await until("results", async () => (await links()).length > 0 && (await links()).slice(0, 3));
    assert.ok(first.some((it) => it.startsWith(`${base}${page}.html`)), first.join("\n"));
    assert.deepEqual(tab.requests.filter((url) => !url.startsWith(base)), []);
    await tab.page.close();
  });
}

test("every diagram is drawn, and can be read on a phone", async () => {
  let total = 0;
  for (const name of (await readdir(site, { recursive: true })).filter((it) => it.endsWith(".html"))) {
    const count = (await readFile(join(site, name), "utf8")).split('<pre class="mermaid">').length - 1;
    if (count === 0) continue;

    // The theme replaces a diagram's text by a `div` once it has drawn it.
    const tab = await Tab.open(browser, base + name);
    await tab.page.setViewport({ width: 390, height: 800 });
    const drawn = () => tab.page.$$eval("div.mermaid", (all) => all.filter((it) => it.clientHeight > 50).length);
    await until(`the diagrams of ${name}`, async () => (await drawn()) === count);
    assert.deepEqual(tab.complaints, [], name);
    await tab.page.close();
    total += count;
  }
  assert.ok(total >= 5, `only ${total} diagrams`);
});
