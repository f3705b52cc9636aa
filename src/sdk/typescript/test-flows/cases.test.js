/** The cases of flows that all SDKs share. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { InDoubt, InFlight, NothingHappened, Reject, Rejected, flow } from "hapax";
import { BY_KEY, client, record } from "./support.js";

const { cases } = JSON.parse(readFileSync(new URL("../../flow-cases.json", import.meta.url), "utf8"));
const ERRORS = { reject: Reject, nothing_happened: NothingHappened, nothing: NothingHappened, fail: RangeError, unknown: RangeError };

function act(does, value) {
  if (does in ERRORS) throw new ERRORS[does](value);
  return value;
}

function outcomeOf(error) {
  if (error instanceof Rejected) return ["rejected", error.value];
  if (error instanceof InFlight || error instanceof InDoubt) return [error.reply, undefined];
  if (error instanceof RangeError) return ["own", undefined];
  throw error;
}

for (const { name: title, attempts } of cases) {
  test(title, async () => {
    const keys = new Map();
    let attempt, ran;

    function take(run, { name, kind = "step", does, value, lookup, repeat_within_ms }) {
      const noting = (key) => key && keys.set(name, new Set(keys.get(name)).add(key));
      const work = (key) => (noting(key), ran.push(name), act(does, value));
      if (lookup) return run.step(name, work, { lookup: (key) => (noting(key), act(lookup, "found")), lookup_after_ms: 0 });
      return run[kind](name, work, repeat_within_ms && { repeat_within_ms });
    }
    const pay = flow("pay", BY_KEY, async (run) => {
      const values = [];
      for (const step of attempt.steps) values.push(await take(run, step).catch((error) => (step.catch ? "caught" : Promise.reject(error))));
      return act(attempt.then, values);
    });

    for (attempt of attempts) {
      ran = [];
      const got = await pay("k").then((value) => ["success", value], outcomeOf);
      assert.deepEqual([got, ran], [[attempt.gets, attempt.result], attempt.ran]);
      const { flow: journal, token } = await record();
      assert.equal(journal?.blocked ?? false, attempt.blocked ?? false);
      if (attempt.verdict) await client.call("resolve", "pay", "k", { token, reason: "a test", ...attempt.verdict });
    }
    for (const ofStep of keys.values()) assert.equal(ofStep.size, 1);
  });
}
