/** The callers of one row in Node. Each executes a new key when its last one has returned, and checks the answer. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";

const load = JSON.parse(process.argv[2]);
const lines = Array.from({ length: load.lines }, (_, n) =>
  ({ sku: `sku-${String(n).padStart(5, "0")}`, title: `Article number ${n}`, quantity: 1 + (n % 5), cents: 199 + n, taxed: n % 3 > 0 }));
let runs = 0;

async function work(order) {
  runs += 1;
  return order;
}

async function inSteps(order, step) {
  for (let n = 0; n < load.steps; n++) await step(`step-${n}`, () => work(order));
  return order;
}

const STORES = {
  async Hapax() {
    const { Client, flow } = await import(`${load.sdk}/index.js`);
    const client = new Client({ nodes: load.address });
    if (load.steps) return flow("payments.charge", { key: (order) => order.order, client }, (run, order) => inSteps(order, run.step.bind(run)));
    return async (order) => (await client.execute("payments.charge", order.order, order, () => work(order))).value;
  },

  /** It does not compare the request. */
  async DBOS() {
    const { DBOS } = await import("@dbos-inc/dbos-sdk");
    DBOS.setConfig({ name: "shop", systemDatabaseUrl: load.address, systemDatabaseSchemaName: "of_node", runAdminServer: false, logLevel: "error" });
    const place = DBOS.registerWorkflow((order) => inSteps(order, (name, step) => DBOS.runStep(step, { name })), { name: "place" });
    await DBOS.launch();
    return (order) => DBOS.withNextWorkflowID(order.order, () => place(order));
  },

  /** It does not compare the request: with `payloadValidationJmesPath`, its cache refuses every replay. */
  async Powertools() {
    const { IdempotencyConfig, makeIdempotent } = await import("@aws-lambda-powertools/idempotency");
    const { CachePersistenceLayer } = await import("@aws-lambda-powertools/idempotency/cache");
    const { createClient } = await import("@redis/client");
    const persistenceStore = new CachePersistenceLayer({ client: await createClient({ url: load.address }).connect() });
    const config = new IdempotencyConfig({ eventKeyJmesPath: "order" });
    config.registerLambdaContext({ getRemainingTimeInMillis: () => 30_000 });
    return makeIdempotent(work, { persistenceStore, config });
  },
};

const execute = await STORES[load.store]();
const from = performance.now() + 1000 * load.warm_up;
let [made, counted, first, began] = [0, 0];

async function call(order) {
  const result = await execute(order);
  assert.ok(result.order === order.order && result.lines.length === lines.length, `${order.order} got another result`);
}

await Promise.all(Array.from({ length: load.callers }, async () => {
  while (performance.now() < from + 1000 * load.seconds) {
    const order = { order: randomUUID(), amount: 1234, currency: "EUR", lines };
    await call(order);
    [made, first] = [made + 1, first ?? order];
    if (began) counted += 1;
    else if (performance.now() >= from) began = { at: performance.now(), used: process.cpuUsage() };
  }
}));
const [{ user, system }, ms] = [process.cpuUsage(began.used), performance.now() - began.at];

await call(first);
assert.equal(runs, made * Math.max(load.steps, 1), "the runs of the work, and the keys");
process.stdout.write(`${JSON.stringify({ rate: 1000 * counted / ms, processor_us: (user + system) / counted })}\n`, () => process.exit());
