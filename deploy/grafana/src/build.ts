/** Writes the dashboards as JSON: `node build.js DIRECTORY`. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { adoption } from "./adoption.js";
import { nodes } from "./nodes.js";
import { operation } from "./operation.js";
import { payments } from "./payments.js";
import { regions } from "./regions.js";

const directory = process.argv[2];
if (directory === undefined) {
  throw new Error("usage: node build.js DIRECTORY");
}
mkdirSync(directory, { recursive: true });
for (const [name, dashboard] of Object.entries({ payments, operation, nodes, adoption, regions })) {
  writeFileSync(join(directory, `${name}.json`), `${JSON.stringify(dashboard, null, 2)}\n`);
}
