/** The options that all middleware shares, and its warnings. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { Client } from "hapax";
import { withIdempotency } from "hapax/fetch";
import { HOOK, ONE, Order, signal, warningsOf } from "../test-support/http.js";
import { never } from "../test-support/node.js";
import { startProxy } from "../test-support/proxy.js";

const paid = () => new Response("paid");
const matching = (texts, pattern) => texts.filter((text) => pattern.test(text));

test("verify also checks a request without a key, and may throw", async () => {
  const verify = (_request, body) => String(body) === "signed" || assert.fail("forged");
  const route = withIdempotency({ ...ONE, required: false, verify }, async (request) => new Response(await request.text()));
  const post = (body) => route(new Request("http://127.0.0.1/", { method: "POST", body }));
  assert.deepEqual([await (await post("signed")).text(), (await (await post("other")).json()).field], ["signed", "signature"]);
});

test("a request that calls itself gRPC does not evade verify", async () => {
  const request = new Request("http://127.0.0.1/", { method: "POST", headers: { "content-type": "application/grpc", te: "trailers" } });
  assert.equal((await withIdempotency({ ...HOOK, verify: () => false }, never)(request)).status, 400);
});

test("an optional key's header is reported if the first request lacks it", async (t) => {
  const warnings = warningsOf(t);
  for (const name of ["x-misspelt", "x-id", "idempotency-key"]) {
    const route = withIdempotency({ ...ONE, required: false, key_from: `header:${name}` }, paid);
    for (const headers of [{ "x-id": new Order().key }, {}, {}]) await route(new Request("http://127.0.0.1/", { method: "POST", headers }));
  }
  assert.deepEqual(warnings.flatMap((text) => text.match(/(?<=has had the header )\S+/) ?? []), ["x-misspelt"]);
});

test("a node's warning is logged once", async (t) => {
  const warnings = warningsOf(t);
  const route = withIdempotency({ ...ONE, only: ["/ammount", "/amount"], operation: `sdk.${new Order().key}` }, paid);
  await route(new Order().request());
  assert.equal(matching(warnings, /ammount/).length, 1);

  const { url } = await startProxy(t, () => ({ status: 200, answer: { reply: "without_key", warnings: ["again"] } }));
  const repeating = withIdempotency({ ...ONE, client: new Client({ nodes: url }) }, paid);
  for (let tries = 0; tries < 2; tries += 1) await repeating(new Order().request());
  assert.equal(matching(warnings, /again/).length, 1);
});

test("a caller that holds the text of an object is refused", async () => {
  for (const name of [`shop:${{}}`, `${Promise.resolve()}`]) {
    assert.equal((await withIdempotency({ caller: () => name }, paid)(new Order().request())).status, 400);
  }
});

test("a formatted refusal keeps its headers, and never becomes a success", async () => {
  for (const [refusal, status, type] of [
    [({ reply }) => Response.json({ reply }), 409, "application/json"],
    [({ reply }) => Response.json({ reply }, { status: 423 }), 423, "application/json"],
    [() => assert.fail(), 409, "application/problem+json"],
    [() => "no response", 409, "application/problem+json"],
  ]) {
    const [order, running, done] = [new Order(), signal(), signal()];
    const route = withIdempotency({ ...ONE, wait_ms: 0, refusal }, () => running.resolve() ?? done);
    const first = route(order.request());
    await running;
    const refused = await route(order.request());
    done.resolve(paid());
    await first;
    const { headers } = refused;
    assert.deepEqual([refused.status, headers.get("content-type"), headers.has("retry-after")], [status, type, true]);
    assert.equal((await refused.json()).reply, "in_flight");
  }
});

test("a node gets no body of a delivery, and the digest of a large one", async (t) => {
  const proxy = await startProxy(t);
  const common = { client: new Client({ nodes: proxy.url }), request_bytes: 2 ** 20 + 100 };
  const filler = "x".repeat(2 ** 20);
  const headers = { "content-type": 'multipart/form-data; charset=utf-8; Boundary="b 1"' };
  for (const options of [HOOK, ONE]) {
    await withIdempotency({ ...options, ...common }, paid)(new Order().request({ headers, body: `--b 1\r\n${filler}--b 1--` }));
  }
  const sent = proxy.requests.filter(({ verb }) => verb === "http/claim").map(({ body: { http } }) => [http.body, http.body_sha256]);
  assert.deepEqual(sent, [["", undefined], ["", createHash("sha256").update(`--\r\n${filler}----`).digest("hex")]]);

  const refused = await withIdempotency({ ...ONE, request_bytes: 5 }, never)(new Order().request());
  assert.match((await refused.json()).title, /exceeds 5 bytes/);
});
