/** The cases of every SDK, against the node that `src/sdk/check` starts. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:net";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import * as hapax from "hapax";

const [NODE, PROXY] = [process.env.HAPAX_NODES, process.env.HAPAX_FAULTY_PROXY];
const CASES = JSON.parse(readFileSync(new URL("../../cases.json", import.meta.url), "utf8"));
const OPERATION = "sdk.typescript";

class Declined extends Error {}
class Broken extends Error {}

const ERRORS = {
  Declined: () => new Declined("no money"),
  Broken: () => new Broken(),
  NothingHappened: () => new hapax.NothingHappened("the bank is closed"),
  Mismatch: () => new hapax.Mismatch({ reply: "mismatch" }),
  Reject: (result) => new hapax.Reject(result),
};
const VALUES = {
  "something without a JSON form": new WeakMap(),
  "300000 characters": "x".repeat(300_000),
  "500 lists, one in another": JSON.parse("[".repeat(500) + "]".repeat(500)),
};

/** A value of the table: `{"$bytes": …}` is bytes. */
const plain = (value) => (value?.$bytes === undefined ? value : Buffer.from(value.$bytes, "base64"));

/** A revision as the table writes it. Adding a BigInt throws unless it is one. */
const digits = (revision) => (revision === undefined ? null : String(revision + 0n));
function found(doubt) {
  if (doubt.revision == null) throw new hapax.NothingHappened();
  return `found ${digits(doubt.revision)}`;
}

/** One case, with a key of its own. */
class Case {
  key = randomUUID().replaceAll("-", "");
  client = new hapax.Client();
  saved = {};

  async run({ steps, key_age_ms }) {
    if (key_age_ms !== undefined) this.key = `${(Date.now() - key_age_ms).toString(16).padStart(12, "0")}7${this.key.slice(13)}`;
    for (const step of steps) {
      const meanwhile = step.meanwhile && sleep(step.meanwhile.after_ms).then(() => this.call(step.meanwhile));
      if (step.stopped) await this.stopAtWork(step.stopped);
      else if (step.execute) await this.execute(step);
      else if (step.listed) assert.deepEqual((await this.row()).revisions, step.listed);
      else if (step.reconcile) await this.client.reconcile(OPERATION, (it) => it.key === this.key && found(it), { after_ms: 0 });
      else await this.call(step);
      await meanwhile;
    }
  }

  async row() {
    for await (const row of this.client.records({ operation: OPERATION })) if (row.key === this.key) return row;
    return assert.fail("the key is not listed");
  }

  async call({ call, members = {}, faults, reply, answer = {}, save }) {
    const client = faults ? new hapax.Client({ nodes: `${PROXY}/${randomUUID()}/${faults}` }) : this.client;
    const entries = Object.entries(members).map(([name, value]) => [name, this.saved[value] ?? value]);
    const asked = client.call(call, OPERATION, this.key, Object.fromEntries(entries));
    const given = await asked.catch((error) => error.answer);
    for (const [name, value] of Object.entries({ reply, ...answer })) assert.deepEqual(given[name], value, name);
    if (save) this.saved["$" + save] = given[save];
  }

  async execute(step) {
    const { work, request, faults, nodes = ["answers"], within_ms, ...options } = step.execute;
    for (const name of ["revision", "expect"]) if (name in options) options[name] = BigInt(options[name]);
    if (options.recover) Object.assign(options, { recover: found, recover_after_ms: 0 });
    const free = createServer().listen(0, "127.0.0.1");
    await once(free, "listening");
    const places = {
      answers: NODE,
      gone: `http://127.0.0.1:${free.address().port}`,
      hangs: `${PROXY}/${randomUUID()}/claim:hang*`,
    };
    free.close();
    const client = new hapax.Client({
      nodes: faults ? [`${PROXY}/${randomUUID()}/${faults}`] : nodes.map((node) => places[node]),
      timeout_ms: within_ms,
    });
    const [begun, ran] = [performance.now(), []];
    let got;
    try {
      const doWork = (run) => this.work(work, run, begun, ran);
      got = await client.execute(OPERATION, this.key, plain(request), doWork, { rejected: [Declined], ...options });
    } catch (error) {
      const kind = error instanceof TypeError ? "BadValue" : error.constructor.name;
      got = { error: kind, value: error.value, said: error.message, current: digits(error.current), revision: digits(error.revision) };
    }
    for (const name of ["value", "error", "replayed", "current", "revision"]) {
      if (name in step) assert.deepEqual(got[name], plain(step[name]), `${name}: ${got.error} ${got.said}`);
    }
    assert.equal(ran.length, work.return === 8 ? 0 : 1, "how often the work ran");
  }

  async work(work, run, begun, ran) {
    ran.push(1);
    const at = performance.now();
    if ("checkpoint" in work) await run.checkpoint(work.checkpoint);
    if (work.mark) await run.mark();
    if (work.mark_and_checkpoint) await Promise.all([run.mark(), run.checkpoint(work.mark_and_checkpoint)]);
    if (work.takes_ms) await sleep(work.takes_ms, undefined, { signal: run.signal });
    if (work.until_lost_ms) {
      await once(run.signal, "abort", { signal: AbortSignal.timeout(10_000) });
      const [late, early] = [at, begun].map((since) => performance.now() - since - work.until_lost_ms);
      assert.ok(late < 300 && early >= 0, `reported ${late} ms late`);
    }
    for (const step of work.calls ?? []) await this.call(step);
    if (work.lost_within_ms && !run.signal.aborted) await once(run.signal, "abort", { signal: AbortSignal.timeout(work.lost_within_ms) });
    if (work.raise) throw ERRORS[work.raise](work.with);
    if (work.return === "last_checkpoint") return run.lastCheckpoint;
    if (work.return === "revisions") return `${digits(run.revision)} after ${digits(run.previous) ?? "none"}`;
    return VALUES[work.return] ?? plain(work.return);
  }

  async stopAtWork({ request, ...options }) {
    const text = `import("hapax").then(({ Client }) => new Client().execute("${OPERATION}", "${this.key}", ${request},
      () => { console.log("works"); return new Promise(() => setInterval(() => {}, 1000)); }, ${JSON.stringify(options)}))`;
    const child = spawn(process.execPath, ["-e", text], { stdio: ["ignore", "pipe", "inherit"], cwd: import.meta.dirname });
    await once(child.stdout, "data");
    child.kill("SIGTERM");
    await once(child, "exit");
  }
}

test("cases", { concurrency: CASES.length }, async (all) => {
  const run = (it) => all.test(it.name, () => new Case().run(it));
  // `fetch` has one pool for the process: a connection that is closed without a word would be a fault of some other case.
  const spoilsPool = (it) => it.steps.some((step) => (step.execute ?? step).faults?.includes("stale"));
  await Promise.all(CASES.filter((it) => !spoilsPool(it)).map(run));
  for (const it of CASES.filter(spoilsPool)) await run(it);
});
