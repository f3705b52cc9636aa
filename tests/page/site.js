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

test("a search finds the page of alternatives, and nothing comes from another host", async () => {
  const tab = await Tab.open(browser, `${base}index.html`);
  const isOpen = () => tab.page.$(">>> dialog[open] input");
  await until("the search to open", async () => (await isOpen()) ?? tab.page.click(".md-search"));
  await tab.page.type(">>> dialog[open] input", "Temporal");
  await tab.shows(">>> [role=option]", /Alternatives/);
  assert.deepEqual(tab.requests.filter((url) => !url.startsWith(base)), []);
});

test("every diagram is drawn", async () => {
  let total = 0;
  for (const name of (await readdir(site, { recursive: true })).filter((it) => it.endsWith(".html"))) {
    const count = (await readFile(join(site, name), "utf8")).split('<pre class="mermaid">').length - 1;
    if (count === 0) continue;

    // The theme replaces a diagram's text by a `div` once it has drawn it.
    const tab = await Tab.open(browser, base + name);
    const drawn = () => tab.page.$$eval("div.mermaid", (all) => all.filter((it) => it.clientHeight > 20).length);
    await until(`the diagrams of ${name}`, async () => (await drawn()) === count);
    assert.deepEqual(tab.complaints, [], name);
    await tab.page.close();
    total += count;
  }
  assert.ok(total >= 9, `only ${total} diagrams`);
});
