/** What only Node has: types of results, a process that may end. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { copyFile, mkdtemp, rm } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { Client, HapaxError, InFlight, Mismatch, idempotent } from "hapax";

const client = new Client();

test("a function runs once per key", async () => {
  let ran = 0;
  const options = { key: (order) => order, request: (order, note) => ({ note: note ?? "" }) };
  const charge = idempotent("sdk.typescript", options, async (run, order, note) => ({ ran: ++ran, attempt: run.attempt, note }));
  const order = randomUUID();
  for (let i = 0; i < 3; i += 1) assert.deepEqual(await charge(order), { ran: 1, attempt: 1 });
  await assert.rejects(charge(order, "another"), Mismatch);
});

test("of many callers one runs", async () => {
  const [key, ran] = [randomUUID(), []];
  const calls = Array.from({ length: 20 }, () => client.execute("sdk.typescript", key, 1, (run) => ran.push(run.token)));
  assert.deepEqual(new Set((await Promise.all(calls)).map((done) => done.value)), new Set([1]));
  assert.equal(ran.length, 1);
});

test("a run that is over does not keep the process alive", async () => {
  const text = `const { Client } = await import("hapax");
    new Client().execute("sdk.typescript", "${randomUUID()}", 1, () => { console.log("works"); return new Promise(() => {}); });`;
  const begun = performance.now();
  const child = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", text], { cwd: import.meta.dirname });
  assert.equal(child.stdout, "works\n");
  assert.ok(performance.now() - begun < 10_000, "it ended with its work, and did not wait for the lease");
});

test("nothing goes in plain text to another machine", () => {
  for (const options of [
    { nodes: "http://10.0.0.1:7431" },
    { nodes: "http://127.0.0.1:7431", security: "payments" },
    { nodes: "http://127.example.com" },
  ]) {
    assert.throws(() => new Client(options), /https/);
  }
  new Client({ nodes: "http://10.0.0.1:7431,http://[::1]:7431,http://localhost:7431", open: true });
});

test("a certificate opens a secure node", async () => {
  const [node, user] = [process.env.HAPAX_SECURE_NODE, process.env.HAPAX_SECURE_USER];
  const [secure, key] = [new Client({ nodes: node, security: user }), randomUUID()];
  for (const replayed of [false, true]) {
    const done = await secure.execute("sdk.typescript", key, 1, () => "once");
    assert.deepEqual([done.value, done.replayed], ["once", replayed]);
  }
  const directory = await mkdtemp(join(tmpdir(), "hapax-"));
  await copyFile(join(user, "ca.crt"), join(directory, "ca.crt"));
  const stranger = new Client({ nodes: node, security: directory });
  await assert.rejects(stranger.execute("sdk.typescript", "k", 1, () => assert.fail()), { reply: "unauthenticated" });
  for (const ending of ["crt", "key"]) await copyFile(join(user, `own.${ending}`), join(directory, `tls.${ending}`));
  assert.ok((await new Client({ nodes: node, security: directory }).execute("sdk.typescript", key, 1, () => assert.fail())).replayed);
  await rm(directory, { recursive: true });
});

test("records are listed page by page", async () => {
  const [operation, keys, european] = [`sdk.${randomUUID()}`, ["a", "b", new Uint8Array([255])], new Client({ tenant: "acme/eu" })];
  for (const key of keys) await european.execute(operation, key, 1, () => key);
  const rows = [];
  for await (const row of european.records({ operation, limit: "1" })) rows.push(row.key);
  assert.deepEqual(new Set(rows), new Set(keys));
});

test("a request over the limit is refused at once", async () => {
  await assert.rejects(client.execute("sdk.typescript", "k", "x".repeat(1 << 20), () => assert.fail()), HapaxError);
});

test("errors say their class", () => {
  const error = new InFlight({ reply: "in_flight", title: "another caller is running it" });
  assert.equal(String(error), "InFlight: in_flight: another caller is running it");
});

test("a client for each call opens no connection for each", async (t) => {
  const server = createServer((request, response) => request.resume().on("end", () => response.end('{"reply":"state"}')));
  const connected = t.mock.fn();
  await once(server.on("connection", connected).listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  for (let n = 0; n < 20; n += 1) await new Client({ nodes: `http://127.0.0.1:${server.address().port}` }).call("get", "sdk.typescript", "k");
  assert.equal(connected.mock.callCount(), 1);
});
