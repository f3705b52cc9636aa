/** Jest, Vitest and esbuild, unconfigured, in a project that has installed the tarball. `tasks test-slow` sets RUNNERS. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { startNode } from "hapax/testing";

const { RUNNERS } = process.env;

function project(t) {
  const cwd = mkdtempSync(join(RUNNERS, "project-"));
  t.after(() => rmSync(cwd, { recursive: true }));
  const run = (program, ...rest) => execFileSync(program, rest, { cwd, encoding: "utf8" }).trim();
  writeFileSync(join(cwd, "package.json"), "{}");
  const tarball = run("npm", "pack", "--loglevel=error", join(import.meta.dirname, ".."));
  run("npm", "install", "--prefer-offline", "--no-audit", "--no-fund", `./${tarball}`);
  return { cwd, run };
}

test("a bundle of esbuild runs by itself, in either format", async (t) => {
  const [{ cwd, run }, node] = [project(t), await startNode()];
  t.after(node.stop);
  copyFileSync(join(import.meta.dirname, "bundled.js"), join(cwd, "shop.js"));
  const [esbuild, bundles] = [join(RUNNERS, "node_modules/.bin/esbuild"), { esm: "bundle.mjs", cjs: "bundle.cjs" }];
  for (const [format, file] of Object.entries(bundles)) {
    run(esbuild, "shop.js", "--bundle", "--platform=node", `--format=${format}`, `--outfile=${file}`);
  }
  rmSync(join(cwd, "node_modules"), { recursive: true });
  for (const file of Object.values(bundles)) {
    const env = { HAPAX_NODES: node.url, HAPAX_TENANT: file };
    assert.equal(execFileSync(process.execPath, [file], { cwd, env, encoding: "utf8" }), "[1,1]\n");
  }
});

for (const [runner, file, args] of [
  ["jest", "jest.cjs", ["--json", "--cacheDirectory=cache"]],
  ["vitest", "vitest.js", ["run", "--reporter=json"]],
]) {
  test(`${runner} imports the packed package`, (t) => {
    const { cwd, run } = project(t);
    copyFileSync(join(import.meta.dirname, file), join(cwd, "shop.test.js"));
    run(join(RUNNERS, "node_modules/.bin", runner), ...args, "--outputFile=report.json");
    const { numPassedTests, success } = JSON.parse(readFileSync(join(cwd, "report.json"), "utf8"));
    assert.deepEqual([numPassedTests, success], [1, true]);
  });
}
