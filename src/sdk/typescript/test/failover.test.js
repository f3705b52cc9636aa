/** The order in which calls ask nodes. The nodes here are functions. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Unavailable } from "hapax";
import { Failover } from "../failover.cjs";

const ANSWERED = { status: 200, answer: { reply: "state" } };
const answers = async () => ANSWERED;
const refuses = async () => ({ status: 503, answer: { reply: "unavailable", detail: "no leader" } });
const isGone = () => Promise.reject(new Error("connection refused"));
const isFrozen = (stop) => new Promise((resolve) => (stop.listener = resolve)).then(isGone);

/** The nodes that one call asked. */
async function route(failover, nodes, timeout = 60_000) {
  const asked = [];
  await failover.ask((node, holdLeft, stop) => (asked.push(node), nodes[node](stop)), timeout, 0);
  return asked;
}

test("concurrent failures move the shared choice once", async () => {
  const [failover, nodes] = [new Failover(3), [isGone, answers, answers]];
  for (const asked of await Promise.all(Array.from({ length: 30 }, () => route(failover, nodes)))) assert.deepEqual(asked, [0, 1]);
  assert.deepEqual(await route(failover, nodes), [1]);
});

test("a call tries every other node before it returns to one", async () => {
  const failover = new Failover(3);
  const routes = Array.from({ length: 30 }, () => {
    let refusals = 3;
    return route(failover, Array(3).fill(() => (refusals-- > 0 ? refuses() : answers())));
  });
  for (const asked of await Promise.all(routes)) assert.deepEqual(asked.slice(0, 3).sort(), [0, 1, 2]);
});

test("a frozen node takes only its share of a short timeout, also with more calls than turns", async () => {
  const [failover, stops] = [new Failover(3), []];
  const nodes = [(stop) => (stops.push(stop), isFrozen(stop)), answers, answers];
  for (const asked of await Promise.all(Array.from({ length: 500 }, () => route(failover, nodes, 3000)))) assert.ok(asked.some((node) => node > 0));
  assert.ok(stops.length >= 200 && stops.every((stop) => stop.reason), "no request stays open");
  assert.notEqual((await route(failover, nodes))[0], 0, "later calls begin elsewhere");
});

test("a slow node's answer still counts after the next one was asked", async () => {
  let answer;
  const slow = () => new Promise((resolve) => (answer = resolve));
  const next = (stop) => (answer(ANSWERED), isFrozen(stop));
  const failover = new Failover(3);
  assert.deepEqual(await route(failover, [slow, next, isFrozen], 3000), [0, 1]);
  assert.deepEqual(await route(failover, [answers, isFrozen, isFrozen]), [0], "the node that answered stays the first");
});

test("refusals during an election do not lead back to the frozen node", async () => {
  const failover = new Failover(3);
  let refusals = 3;
  const electing = () => (refusals-- > 0 ? refuses() : answers());
  assert.deepEqual(await route(failover, [isFrozen, electing, electing], 6000), [0, 1, 2, 1, 2]);
  assert.deepEqual(await route(failover, [isFrozen, answers, answers]), [2]);
});

test("the next node waits only for what is left", async () => {
  const holds = [];
  await new Failover(3).ask((node, holdLeft, stop) => (holds.push(holdLeft), node === 0 ? isFrozen(stop) : answers()), 3000, 100);
  assert.equal(holds[1], 0);
});

test("without an answer the call ends, and says why", async () => {
  await assert.rejects(route(new Failover(1), [refuses], 200), (error) => error instanceof Unavailable && /no leader/.test(error.message));
  await assert.rejects(route(new Failover(2), [isFrozen, isFrozen], 200), Unavailable);
});

const names = (leader) => async () => ({ ...ANSWERED, leader });

test("later calls follow a hint, but not back and forth", async () => {
  const [failover, nodes, routes] = [new Failover(3), [names(2), answers, names(0)], []];
  for (let call = 0; call < 3; call += 1) routes.push(await route(failover, nodes));
  assert.deepEqual(routes, [[0], [2], [2]]);
});

test("a hint leads back to a node that failed only after a while", async (context) => {
  const [failover, nodes, clock] = [new Failover(2), [isGone, names(0)], performance.now.bind(performance)];
  assert.deepEqual([await route(failover, nodes), await route(failover, nodes)], [[0, 1], [1]]);
  context.mock.method(performance, "now", () => clock() + 11_000);
  assert.deepEqual([await route(failover, nodes), await route(failover, [answers])], [[1], [0]]);
});
