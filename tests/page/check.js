/** Runs all tests of the page, one at a time in one browser: `node check.js PROGRAM`. */
import { mkdtemp, rm } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { Tab, launch } from "./browser.js";
import { startDemo } from "./demo.js";
import { startDesk } from "./desk.js";
import { startMock } from "./mock.js";
import { tests as withConsole } from "./with-console.js";
import { tests as withDemo } from "./with-demo.js";
import { tests as withMock } from "./with-mock.js";

let [passed, failed] = [0, 0];

async function run(name, test) {
  try {
    await test();
    passed++;
    console.log(`test ${name} ... ok`);
  } catch (error) {
    failed++;
    console.log(`test ${name} ... FAILED`, error);
  }
}

/** Returns the page and its policy as the node serves them, for the mock to serve the same. */
async function checkWithDemo(browser, dir) {
  const demo = await startDemo(process.argv[2], dir);
  try {
    const response = await fetch(demo.url);
    const served = { html: await response.text(), policy: response.headers.get("content-security-policy") };
    const tab = await Tab.open(browser, demo.url);
    for (const [name, test] of Object.entries(withDemo)) await run(name, () => test({ tab, demo }));
    await tab.page.close();
    return served;
  } finally {
    await demo.stop();
  }
}

async function checkWithMock(browser, served) {
  for (const [name, test] of Object.entries(withMock)) {
    let mock, tab;
    await run(name, () => test(async (answer) => {
      mock = await startMock(served, answer);
      tab = await Tab.open(browser, mock.url);
      return { tab, mock };
    }));
    await tab?.page.close();
    mock?.stop();
  }
}

async function checkConsole(browser, dir) {
  const desk = await startDesk(process.argv[2], dir);
  try {
    const tab = await Tab.open(browser, await desk.linkOf("dev"));
    for (const [name, test] of Object.entries(withConsole)) await run(name, () => test({ tab, desk }));
    await tab.page.close();
  } finally {
    await desk.stop();
  }
}

const dir = await mkdtemp(fileURLToPath(new URL("run-", import.meta.url)));
let browser;
try {
  browser = await launch(dir);
  await checkConsole(browser, dir);
  await checkWithMock(browser, await checkWithDemo(browser, dir));
} catch (error) {
  failed++;
  console.log("the tests could not go on:", error);
} finally {
  await browser?.close();
  await rm(dir, { recursive: true, force: true, maxRetries: 3 });
}
console.log(`test result: ${failed === 0 ? "ok" : "FAILED"}. ${passed} passed; ${failed} failed; 0 ignored`);
process.exitCode = failed === 0 ? 0 : 1;
