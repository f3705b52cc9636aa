/** `hapax dev --demo` on free ports. */
import { spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:net";
import { join } from "node:path";
import { WAIT_TIMEOUT_MS, until } from "./browser.js";

/** The ports that a development cluster derives from its base. */
const BLOCK = 40;

function isFree(port) {
  return new Promise((resolve) => {
    const server = createServer().once("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}

/** A base above the ports of the other tests, and below those of outgoing connections. */
function freeBase() {
  return until("free ports", async () => {
    const base = 26_000 + randomInt(150) * BLOCK;
    const free = await Promise.all(Array.from({ length: BLOCK }, (_, i) => isFree(base + i)));
    return free.every(Boolean) && base;
  });
}

/** Starts the demo, or another kind of cluster, below `dir`. Returns the page's address, as the program has printed it, and `stop`. */
export async function startDemo(program, dir, kind = ["--demo"]) {
  const base = await freeBase();
  const flags = [...kind, "--dir", join(dir, "cluster"), "--base-port", String(base)];
  const child = spawn(program, ["dev", ...flags], { stdio: ["ignore", "ignore", "pipe"] });
  await once(child, "spawn");
  // The nodes end with it, however it ends.
  process.once("exit", () => child.kill("SIGKILL"));
  const closed = once(child, "close");
  let said = "";
  child.stderr.setEncoding("utf8").on("data", (text) => (said += text));

  /** Returns the exit status; `null` if it had to be killed. */
  async function stop() {
    child.kill("SIGINT");
    const late = setTimeout(() => child.kill("SIGKILL"), WAIT_TIMEOUT_MS);
    const [status] = await closed;
    clearTimeout(late);
    return status;
  }

  await until("the demo", () => said.includes(kind.includes("--demo") ? "\ndemo: " : "\ntry in") || child.exitCode !== null).catch(() => {});
  const url = /status page: (\S+)/.exec(said)?.[1];
  if (!url) {
    await stop();
    throw new Error(`the demo did not start:\n${said}`);
  }
  return { url, base, stop };
}
