// A payment service as a user of release 946a75a wrote it, against the node in HAPAX_NODES.
import assert from "node:assert/strict";
import { Client, HapaxError, InDoubt, InFlight, LostLease, Mismatch, NothingHappened, Reject, Rejected, Run, Spent } from "hapax";
import { TryAgain, Unavailable, Unrecorded, idempotent } from "hapax";
import type { Answer, Executed, Key, Options, Verb } from "hapax";

type Receipt = { receipt: number; lines: (number | null)[] };
class CardDeclined extends Error {}

const OP = "payments.typescript";
const client = new Client({ nodes: [process.env.HAPAX_NODES!], tenant: "acme", timeout_ms: 30_000, open: false });
const receipt: Receipt = { receipt: 7, lines: [1, 2.5, null] };
let runs = 0;

async function charge(run: Run): Promise<Receipt> {
  const [token, attempt, priorMark, signal]: [string, number, boolean, AbortSignal] = [run.token, run.attempt, run.priorMark, run.signal];
  assert.ok(run instanceof Run && BigInt(token) > 0n && attempt >= 1 && typeof priorMark === "boolean" && !signal.aborted);
  runs += 1;
  return receipt;
}

const failing = (error: Error) => async () => {
  throw error;
};

async function thrown<E extends Error>(kind: new (...args: any[]) => E, promise: Promise<unknown>): Promise<E> {
  const error = await promise.then(() => undefined, (error: unknown) => error);
  assert.ok(error instanceof kind, `${error} is no ${kind.name}`);
  return error;
}

const options: Options = { wait_ms: 0, mark: true, retention_ms: 60_000, lease_ms: 60_000, label: "first" };
const first: Executed<Receipt> = await client.execute(OP, "1", { amount: 1, note: undefined }, charge, options);
const again = await client.execute<Receipt>(OP, "1", { amount: 1 }, charge);
assert.deepEqual([first.value, first.replayed, again.value.receipt, again.replayed, runs], [receipt, false, 7, true, 1]);
const mismatch: HapaxError = await thrown(Mismatch, client.execute(OP, "1", { amount: 2 }, charge));
assert.deepEqual([mismatch.name, mismatch.reply, mismatch.answer.status], ["Mismatch", "mismatch", 422]);

for (let round = 0; round < 2; round++) {
  const key: Key = new Uint8Array([255]);
  const bytes: Uint8Array = (await client.execute(OP, key, new Uint8Array([0]), () => new Uint8Array([254]))).value;
  assert.ok(bytes instanceof Uint8Array && bytes.length === 1 && bytes[0] === 254);
  assert.equal((await client.execute(OP, "none", null, () => undefined)).value, null);
  assert.equal((await client.execute(OP, "date", new Date(0), () => new Date(0))).value, "1970-01-01T00:00:00.000Z");
  const declined = await thrown(Rejected, client.execute(OP, "2", 1, failing(new CardDeclined("no funds")), { rejected: [CardDeclined] }));
  assert.deepEqual(declined.value, { error: "CardDeclined", message: "no funds" });
  assert.deepEqual((await thrown(Rejected, client.execute(OP, "3", 1, failing(new Reject({ code: 51 }))))).value, { code: 51 });
}

await thrown(TryAgain, client.execute(OP, "4", 1, failing(new NothingHappened("busy"))));
assert.equal((await client.execute(OP, "4", 1, charge)).replayed, false);

await thrown(RangeError, client.execute(OP, "5", 1, failing(new RangeError())));
const { token } = (await thrown(InDoubt, client.execute(OP, "5", 1, charge))).answer;
const doubts: Answer[] = [];
for await (const row of client.records({ operation: OP, state: "in_doubt" })) doubts.push(row);
assert.deepEqual(doubts.map((row) => row.key), ["5"]);
const verb: Verb = "resolve";
await client.call(verb, OP, "5", { token, verdict: "complete", outcome: "success", result: [5], reason: "in the ledger" });
assert.deepEqual((await client.execute(OP, "5", 1, charge)).value, [5]);

const firstHalf = async (run: Run) => {
  await run.checkpoint({ step: 1 });
  throw new RangeError();
};
await thrown(RangeError, client.execute(OP, "6", 1, firstHalf, { mark: false }));
const secondHalf = (run: Run) => run.mark().then(() => [run.attempt, run.priorMark, run.lastCheckpoint]);
assert.deepEqual((await client.execute(OP, "6", 1, secondHalf, { mark: false })).value, [2, false, { step: 1 }]);

assert.equal((await client.call("claim", OP, "7", { request: 1 })).reply, "granted");
await thrown(InFlight, client.execute(OP, "7", 1, charge, { wait_ms: 0 }));
await client.execute(OP, "8", 1, () => "x".repeat(300_000));
await thrown(Spent, client.execute(OP, "8", 1, charge));
await thrown(Unavailable, new Client({ nodes: "http://127.0.0.1:1", timeout_ms: 100 }).execute(OP, "9", 1, charge));
assert.ok(new LostLease({ reply: "fenced" }) instanceof HapaxError && new Unrecorded({ reply: "unrecorded" }, 1).value === 1);

const pay: (order: string, amount: number) => Promise<string[]> = idempotent(
  OP,
  { key: (order: string, _amount: number) => order, request: (_order: string, amount: number) => ({ amount }), client, wait_ms: 0 },
  async (run, order, _amount) => [order, run.token],
);
assert.deepEqual(await pay("10", 5), await pay("10", 5));
