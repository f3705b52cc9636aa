/** Photographs the inbox of a real console: `node console-screenshot.js PROGRAM DIRECTORY`. */
import { join } from "node:path";
import { Tab } from "./browser.js";
import { withDesk } from "./desk.js";

const DOUBTS = [
  ["shop/berlin", "order-48113", "129.90EUR", "Web checkout"],
  ["shop/osaka", "order-48160", "15400JPY", "App checkout"],
  ["shop/berlin", "order-48207", "1249.00EUR", "Yearly plan"],
  ["shop/austin", "order-48251", "64.50USD", "Web checkout"],
];

await withDesk(process.argv[2], async (desk, browser) => {
  for (const doubt of DOUBTS) await desk.doubt(...doubt);
  const tab = await Tab.open(browser, await desk.linkOf("dev"), { width: 1120, height: 800 });
  await tab.shows(".inbox", /sent to the bank/);
  await tab.page.click(".inbox tbody input");
  await tab.page.screenshot({ path: join(process.argv[3], "console.png") });
});
