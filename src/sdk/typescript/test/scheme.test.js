/** A TLS port answers plain HTTP with an alert. If it closes with unread bytes, a reset follows, and a try may see only that. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "hapax";
import { withIdempotency } from "hapax/fetch";
import { ONE, Order, serve } from "../test-support/http.js";

const TLS_ALERT = Buffer.from([0x15, 3, 3, 0, 2, 2, 0x32]);

/** @param {import("node:test").TestContext} t @returns {Promise<string>} */
function alertOnceAndReset(t) {
  const alerts = [TLS_ALERT];
  return serve(t, ({ socket }) => (alerts.length > 0 ? socket.end(alerts.pop()) : socket.resetAndDestroy()));
}

/** @param {string} nodes @returns {Promise<void>} */
const assertHint = (nodes) => assert.rejects(new Client({ nodes, timeout_ms: 3000 }).call("get", "a", "b"), /use https in/);

test("a node with TLS has a hint", () => assertHint(process.env.HAPAX_SECURE_NODE.replace("https:", "http:")));

test("a reset does not hide an alert", async (t) => assertHint(await alertOnceAndReset(t)));

test("an alert is no outage", async (t) => {
  const client = new Client({ nodes: await alertOnceAndReset(t) });
  const route = withIdempotency({ ...ONE, client, unavailable: "pass" }, () => new Response("ran unprotected"));
  assert.equal((await route(new Order().request())).status, 503);
});
