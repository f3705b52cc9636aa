/** A headless chromium that reaches nothing but 127.0.0.1, and tabs that record what goes wrong in them. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import axe from "axe-core";
import puppeteer from "puppeteer-core";

/** Long enough for a loaded machine; nothing is judged by how long it took. */
export const WAIT_TIMEOUT_MS = 120_000;

/** Waits until `look` returns something truthy, and returns that. What it threw last is part of the error. */
export async function until(what, look, timeoutMs = WAIT_TIMEOUT_MS) {
  const deadline = Date.now() + timeoutMs;
  for (let cause; ; await sleep(100)) {
    try {
      const found = await look();
      if (found) return found;
    } catch (error) {
      cause = error;
    }
    if (Date.now() > deadline) throw new Error(`waited in vain for ${what}`, { cause });
  }
}

/** Starts chromium with its profile below `dir`. */
export function launch(dir) {
  const args = [
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    "--no-proxy-server",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-domain-reliability",
    "--no-pings",
    "--disable-gpu",
    "--disable-lcd-text",
    "--font-render-hinting=none",
  ];
  // Chromium does not start as root with its sandbox.
  if (process.getuid() === 0) args.push("--no-sandbox");
  const executablePath = process.env.CHROMIUM ?? execFileSync("sh", ["-c", "command -v chromium"]).toString().trim();
  const env = { ...process.env, XDG_CONFIG_HOME: dir, XDG_CACHE_HOME: dir };
  return puppeteer.launch({ executablePath, args, env, pipe: true, userDataDir: join(dir, "profile"), timeout: WAIT_TIMEOUT_MS });
}

/** One tab with the status page. */
export class Tab {
  /** The URL of each request, but for `data:`. */
  requests = [];
  /** Errors and warnings of the console, which include breaches of the content policy; exceptions; dialogs. */
  complaints = [];

  static async open(browser, url, viewport = { width: 1200, height: 900 }) {
    const tab = new Tab();
    const page = (tab.page = await browser.newPage());
    page.setDefaultTimeout(WAIT_TIMEOUT_MS);
    page.on("request", (request) => request.url().startsWith("data:") || tab.requests.push(request.url()));
    page.on("console", (line) => ["error", "warn"].includes(line.type()) && tab.complaints.push(line.text()));
    page.on("pageerror", (error) => tab.complaints.push(String(error)));
    page.on("dialog", (dialog) => tab.complaints.push(`dialog: ${dialog.message()}`) && dialog.dismiss());
    await page.setViewport(viewport);
    await page.goto(url);
    return tab;
  }

  /** The text of each element that matches. */
  texts(selector) {
    return this.page.$$eval(selector, (all) => all.map((it) => it.textContent));
  }

  async text(selector) {
    return (await this.texts(selector)).join("\n");
  }

  /** Waits until the text of the elements matches. */
  shows(selector, pattern, timeoutMs) {
    const look = async () => assert.match(await this.text(selector), pattern) ?? true;
    return until(`${pattern} in ${selector}`, look, timeoutMs);
  }

  setScheme(value) {
    return this.page.emulateMediaFeatures([{ name: "prefers-color-scheme", value }]);
  }

  /** Asserts that axe finds nothing, in light and in dark, and that it could judge the contrast. */
  async assertAccessible() {
    await this.page.evaluate(axe.source);
    for (const scheme of ["light", "dark"]) {
      await this.setScheme(scheme);
      const { violations, passes } = await this.page.evaluate(() => {
        scrollTo(0, 0);
        return window.axe.run({ preload: false, resultTypes: ["violations"] });
      });
      const found = violations.flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html}: ${node.failureSummary}`));
      assert.deepEqual(found, [], `in ${scheme}: ${found.join("\n")}`);
      assert.ok(passes.some(({ id }) => id === "color-contrast"));
    }
  }

  /** Asserts that nothing is wider than the window; a table may scroll within its frame. */
  async assertFits(width) {
    await this.page.setViewport({ width, height: 800 });
    const excess = await this.page.$eval("html", (html) => html.scrollWidth - html.clientWidth);
    assert.equal(excess, 0, `too wide for ${width} pixels`);
  }
}
