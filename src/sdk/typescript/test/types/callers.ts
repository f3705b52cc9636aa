/** Compiled by `lint` against the declarations, never run. */
import { Client, Superseded, idempotent, type Executed, type Options, type Run } from "hapax";

type Order = { id: string; merchant: string; amount: number };
type Receipt = { receipt: number };
class Declined extends Error {}
const client = new Client();
declare const order: Order;
declare const anything: unknown;

// As written for version 0.1.0.
const shared: Options = { wait_ms: 0, mark: false, rejected: [Declined], tenant: anything, lease_ms: 1000 };
const plain = idempotent<[Order], Receipt>("a", { ...shared, key: (o) => o.id, request: (o) => o }, async () => ({ receipt: 7 }));
export const receipt: Promise<Receipt> = plain(order);
export const detached: (order: Order) => Promise<Receipt> = plain;
export const done: Promise<Executed<number>> = client.execute("a", new Uint8Array(1), null, (run: Run) => run.attempt, shared);
export const wrap = (options: Options & { key: (o: Order) => string; request: (o: Order) => unknown }) => idempotent("a", options, () => 1);
idempotent("a", { key: (id: string) => id, request: () => 1, tenant: anything, value: null, trace: "t", label: 5 }, () => 1);

// Options from the arguments, `this`, and the new options.
export class Shop {
  name = "shop";
  charge = idempotent(
    "a",
    {
      key: (o: Order) => o.id,
      request: (o) => new Map([["amount", o.amount]]),
      tenant: (o) => o.merchant,
      value: (o) => `${o.amount.toFixed(2)}EUR`,
      retryable: [Declined, (error) => error.status === 429],
    },
    function (this: Shop, _run, o) {
      return `${this.name} ${o.id}`;
    },
  );
}
export const text: Promise<string> = new Shop().charge(order);
// @ts-expect-error The arguments keep their types.
new Shop().charge(7);
// @ts-expect-error So do those of an option.
idempotent("a", { key: (o: Order) => o.id, request: (o) => o, tenant: (o) => o.missing }, () => 1);
client.execute("a", "k", 1, () => new Date(), { retryable: Declined, encode: (date) => date.getTime(), decode: (ms) => new Date(ms) });
export const items: Promise<Executed<Generator<number>>> = client.execute("a", "k", 1, function* () {
  yield 1;
});

// Without `request`, all arguments are compared.
export const whole: Promise<number> = idempotent("a", { key: (o: Order) => o.id, queued_at: (o) => o.id }, (_run, o) => o.amount)(order);

// Revisions.
const ordered = { key: (o: Order) => o.id, request: (o: Order) => o };
export const previous: Promise<bigint | undefined> = idempotent(
  "a",
  { ...ordered, revision: (o) => o.amount, expect: (o) => (o.amount ? o.amount - 1 : null) },
  (run) => run.previous,
)(order);
export const current: bigint | undefined = anything instanceof Superseded ? anything.current : undefined;
client.execute("a", "k", 1, () => 1, { revision: 8n, expect: "7" });
// @ts-expect-error A revision cannot be missing.
idempotent("a", { ...ordered, revision: (o: Order) => (o.amount ? o.amount : undefined) }, () => 1);
