/**
 * A private node for the tests of an application, under any test runner.
 *
 * Contract: the node has its own ports and directory, and neither it nor its clients take a cluster from the environment.
 */
"use strict";
const { spawn } = require("node:child_process");
const { randomInt, randomUUID } = require("node:crypto");
const { mkdtemp, rm } = require("node:fs/promises");
const { tmpdir } = require("node:os");
const { join } = require("node:path");
const { Client, setDefaultClient } = require("./client.cjs");
const { crashEverywhere } = require("./flows/crashes.cjs");

/** @typedef {import("./flows/crashes.cjs").Crash} Crash */

/**
 * @typedef {object} TestNode
 * @property {string} url Its HTTP API.
 * @property {() => Client} client Returns a client with a tenant of its own.
 * @property {() => Client} useFreshTenant As `client`. That also becomes the client of wrappers and middleware without one.
 * @property {() => Promise<void>} stop Ends the node, and deletes its data.
 */

const START_TIMEOUT_MS = 60_000;
const STOP_TIMEOUT_MS = 30_000;
const STARTS_MAX = 10;
/** `hapax dev` takes its ports from a block of this size. The blocks lie below the ports that the system gives to clients. */
const PORTS = { first: 10_000, blocks: 250, blockSize: 40, apiOffset: 31 };

/**
 * Starts `program`: by default that in HAPAX_PROGRAM, or else `hapax` on the PATH.
 * @param {{ program?: string }} [options] @returns {Promise<TestNode>}
 */
async function startNode({ program = process.env.HAPAX_PROGRAM || "hapax" } = {}) {
  for (let starts = 1; ; starts += 1) {
    try {
      return await startAt(program, PORTS.first + randomInt(PORTS.blocks) * PORTS.blockSize);
    } catch (error) {
      // Only binding a port shows that it is free: test files start their nodes at the same time.
      if (starts === STARTS_MAX || !/in use/i.test(String(error))) throw error;
    }
  }
}

/** @param {string} program @param {number} basePort @returns {Promise<TestNode>} */
async function startAt(program, basePort) {
  const directory = await mkdtemp(join(tmpdir(), "hapax-test-"));
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("HAPAX_")));
  const child = spawn(program, ["dev", "--nodes", "1", "--dir", join(directory, "data"), "--base-port", String(basePort)], { env });
  const closed = new Promise((resolve) => child.once("close", resolve));
  const interrupt = () => child.pid !== undefined && child.kill("SIGINT");
  process.once("exit", interrupt);

  async function stop() {
    process.off("exit", interrupt);
    interrupt();
    const timer = setTimeout(() => child.kill("SIGKILL"), STOP_TIMEOUT_MS);
    await closed;
    clearTimeout(timer);
    await rm(directory, { recursive: true, force: true });
  }

  try {
    await untilReady(child);
  } catch (error) {
    await stop();
    throw error;
  }
  const url = `http://127.0.0.1:${basePort + PORTS.apiOffset}`;
  const client = () => new Client({ nodes: url, tenant: `test-${randomUUID()}`, security: "" });
  function useFreshTenant() {
    const fresh = client();
    setDefaultClient(fresh); // Not undone by `stop`: a late call must not reach the cluster of the environment.
    return fresh;
  }
  return { url, client, useFreshTenant, stop };
}

/** @param {import("node:child_process").ChildProcessWithoutNullStreams} child @returns {Promise<void>} */
function untilReady(child) {
  return new Promise((resolve, reject) => {
    let output = "";
    const timer = setTimeout(() => fail(`is not ready after ${START_TIMEOUT_MS / 1000} s`), START_TIMEOUT_MS);
    /** @param {string} why */
    function fail(why) {
      clearTimeout(timer);
      reject(new Error(`${child.spawnfile} ${why}\n${output}`.trim()));
    }
    /** @param {Buffer} part */
    function collect(part) {
      output += part;
      if (!/^ready:/m.test(output)) return;
      for (const stream of [child.stdout, child.stderr]) stream.off("data", collect).resume();
      clearTimeout(timer);
      resolve();
    }
    for (const stream of [child.stdout, child.stderr]) stream.on("data", collect);
    child.on("error", (error) => fail(`cannot be started (${error.message}): put hapax on the PATH, or set HAPAX_PROGRAM`));
    child.once("close", () => fail("ended before it was ready"));
  });
}

module.exports = { crashEverywhere, startNode };
