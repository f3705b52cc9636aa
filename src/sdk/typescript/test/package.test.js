/** The package as its users meet it: its entries, the fixture, and the examples in the guide. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, readdirSync } from "node:fs";
import { createRequire } from "node:module";
import { test } from "node:test";
import { idempotent } from "hapax";
import { startNode } from "hapax/testing";

const require = createRequire(import.meta.url);
const ENTRIES = Object.keys(require("../package.json").exports).map((path) => path.replace(".", "hapax"));
const read = (path) => readFileSync(new URL(path, import.meta.url), "utf8");

test("import and require give the same objects, without any framework", async () => {
  for (const entry of ENTRIES) {
    const imported = await import(entry);
    for (const [name, value] of Object.entries(require(entry))) assert.equal(imported[name], value, `${name} of ${entry}`);
  }
  for (const [name, kind] of Object.entries(require("../errors.cjs"))) assert.equal(require("hapax")[name], kind);
});

test("require works where Node cannot require an ES module", () => {
  const flags = process.features.require_module ? ["--no-experimental-require-module"] : [];
  const script = `${JSON.stringify(ENTRIES)}.map((entry) => require(entry)).length`;
  assert.equal(Number(execFileSync(process.execPath, [...flags, "-p", script], { cwd: import.meta.dirname })), ENTRIES.length);
});

test("the package has the statements of all SDKs", () => {
  assert.equal(read("../flows/steps.json"), read("../../sql/steps.json"));
  assert.ok(require("../package.json").files.includes("/flows"));
});

test("the fixture gives each test its own keys", async (t) => {
  const node = await startNode();
  t.after(node.stop);
  let ran = 0;
  const charge = idempotent("charge", { key: () => "k", request: () => 1 }, () => (ran += 1));
  for (const expected of [1, 2]) {
    const client = node.useFreshTenant();
    assert.deepEqual([await charge(), await charge(), (await client.call("get", "charge", "k")).result], Array(3).fill(expected));
  }
  assert.equal((await node.client().call("get", "charge", "k")).state, "absent");
});

test("the fixture says why a node does not start", async () => {
  await assert.rejects(startNode({ program: `${import.meta.dirname}/missing` }), /set HAPAX_PROGRAM/);
  await assert.rejects(startNode({ program: "false" }), /ended before it was ready/);
});

test("the guide shows the first shop as it is, and links to the others", () => {
  const guide = read("../../../../docs/guides/typescript-frameworks.md");
  for (const name of readdirSync(new URL("../examples", import.meta.url))) {
    const shop = read(`../examples/${name}`);
    assert.ok(guide.includes(name === "express.js" ? shop : `examples/${name})`), name);
    assert.ok(shop.split("\n").length < 40, name);
  }
});
