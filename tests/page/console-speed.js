/** Times a new console's first screen and its whole list, with 100,000 doubts: `node console-speed.js PROGRAM`. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Tab } from "./browser.js";
import { withDesk } from "./desk.js";

await withDesk(process.argv[2], async (desk, browser) => {
  const file = join(desk.dir, "doubts.csv");
  await writeFile(file, ["key,shop", ...Array.from({ length: 100_000 }, (_, n) => `order-${n},${n % 200}`)].join("\n"));
  await desk.run("import", file, "--tenant", "shop/{shop}", "--operation", "pay", "--key", "key", "--state", "in_doubt", "--rate", "100000");

  for (let round = 0; round < 5; round++) {
    const { page } = await Tab.open(browser, await desk.linkOf("dev"));
    const has = (text) => document.querySelector("#inbox")?.textContent.includes(text) && Math.round(performance.now());
    const msUntil = async (text) => (await page.waitForFunction(has, { polling: "mutation" }, text)).jsonValue();
    console.log(`first screen after ${await msUntil("1 to 50")} ms, all after ${await msUntil("of 100,000")} ms`);
    await page.close();
  }
});
