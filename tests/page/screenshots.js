/** Photographs the page of a real demo, in light and dark: `node screenshots.js PROGRAM DIRECTORY`. */
import assert from "node:assert/strict";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Tab, launch } from "./browser.js";
import { startDemo } from "./demo.js";

const BYTES_MAX = 250_000;
const WIDTH = 1120;
const DEMO_TIMEOUT_MS = 900_000;

const [program, target] = process.argv.slice(2);
const dir = await mkdtemp(fileURLToPath(new URL("run-", import.meta.url)));
let browser, demo;
try {
  demo = await startDemo(program, dir);
  browser = await launch(dir);
  const tab = await Tab.open(browser, demo.url, { width: WIDTH, height: 1400 });
  // The alarm of the demo's second cycle: by then the sparklines show the storm of the first.
  await tab.shows(".figure:first-child dt", /in ([5-9]|\d\d)m/, DEMO_TIMEOUT_MS);
  await tab.shows("#alarms summary", /hot key/, DEMO_TIMEOUT_MS);
  await tab.page.click("#alarms summary");
  await mkdir(target, { recursive: true });
  for (const scheme of ["light", "dark"]) {
    await tab.setScheme(scheme);
    const height = await tab.page.$eval("#nodes", (it) => Math.round(it.getBoundingClientRect().bottom) + 20);
    const picture = await tab.page.screenshot({ clip: { x: 0, y: 0, width: WIDTH, height }, captureBeyondViewport: false });
    assert.ok(picture.length < BYTES_MAX, `the ${scheme} picture has ${picture.length} bytes`);
    await writeFile(join(target, `page-${scheme}.png`), picture);
    console.log(`page-${scheme}.png: ${picture.length} bytes`);
  }
} finally {
  await browser?.close();
  await demo?.stop();
  await rm(dir, { recursive: true, force: true, maxRetries: 3 });
}
