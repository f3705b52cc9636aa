/** Properties of requests, results and numbers over seeded values. They need no node. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { bodyOf } from "../bodies.cjs";
import { parse } from "../json.cjs";
import { checkpointOf, packCheckpoint, packResult, resultOf, unpackResult } from "../results.cjs";
import { Values, contentOf } from "../test-support/values.js";

const sent = async (verb, members) => (await bodyOf(verb, members)).text(0);

/** As a node answers a claim after this `complete`. */
function replayOf(body) {
  const { result, metadata = { content_type: "application/json" } } = parse(body);
  return resultOf({ result, result_encoding: "json", metadata });
}

test("a request or result that JSON keeps is sent as exactly that JSON", async () => {
  const values = new Values(1);
  for (let round = 0; round < 1500; round += 1) {
    const value = values.json();
    assert.equal(await sent("get", { request: value }), JSON.stringify({ request: value }));
    assert.equal(await sent("complete", { result: value }), JSON.stringify({ result: value }));
    assert.equal(packCheckpoint(value), JSON.stringify(value));
    assert.deepEqual(unpackResult(await packResult(value)), JSON.parse(JSON.stringify(value)));
  }
});

test("different requests never share a form, and equal containers do", async () => {
  const [values, byForm, byContent] = [new Values(2), new Map(), new Map()];
  for (let round = 0; round < 4000; round += 1) {
    const request = values.any(1 + (round % 3));
    const [form, content] = [await sent("get", { request }), await contentOf(request, true)];
    assert.equal(byForm.get(form) ?? content, content, form);
    // A node sorts the members of JSON requests; the others must arrive sorted.
    if (form.startsWith('{"fingerprint"')) assert.equal(byContent.get(content) ?? form, form, content);
    byForm.set(form, content);
    byContent.set(content, form);
  }
  assert.ok(byForm.size > 1000 && byForm.size < 3500, `${byForm.size} forms: many differ, and many repeat`);
});

test("the first answer and a replay have all of the result", async () => {
  const values = new Values(3);
  for (let round = 0; round < 1000; round += 1) {
    const result = values.any();
    const content = await contentOf(result);
    assert.equal(await contentOf(unpackResult(await packResult(result))), content);
    assert.equal(await contentOf(replayOf(await sent("complete", { result }))), content);
    if (/Blob|File/.test(content)) continue;
    assert.equal(await contentOf(checkpointOf({ checkpoint: packCheckpoint(result), checkpoint_encoding: "utf-8" })), content);
  }
});

test("a part without a form is never emptied, wherever it is", async () => {
  class Secret {
    #amount = 10;
    get amount() {
      return this.#amount;
    }
  }
  const values = new Values(4);
  const parts = [new Secret(), new WeakMap(), /a/, new Error("a"), Symbol("a"), new Date(NaN), { [Symbol("a")]: 1 }, { run() {} }];
  const parents = [(part) => [1, part], (part) => ({ a: 1, part }), (part) => new Map([[part, 1]]), (part) => new Set([part])];
  for (let round = 0; round < 300; round += 1) {
    const inner = values.pick(parts);
    const value = values.some(() => values.pick(parents)).reduce((part, parent) => parent(part), inner);
    await assert.rejects(sent("claim", { request: value }), TypeError);
    if (typeof inner !== "symbol" && !(inner instanceof Date)) await assert.rejects(packResult(value), TypeError);
  }
});

test("numbers that other languages wrote are not rounded", () => {
  /** The value times 10^500, exactly. */
  const scaled = (text) => {
    const [, whole, fraction = "", exponent = 0] = /^(-?\d+)(?:\.(\d+))?(?:e([+-]?\d+))?$/i.exec(text);
    return BigInt(whole + fraction) * 10n ** BigInt(500 + Number(exponent) - fraction.length);
  };
  const values = new Values(5);
  for (let round = 0; round < 5000; round += 1) {
    const digits = () => values.digits(1 + values.below(22));
    const fraction = values.pick(["", "", `.${digits()}`, `.000${digits()}`, ".0"]);
    const exponent = values.pick(["", "", `e${values.below(420)}`, `E-${values.below(420)}`]);
    const literal = `${values.pick(["", "-"])}${digits()}${fraction}${exponent}`;
    const [text, { number }] = parse(`["\\\\\\" ${literal}",{"number":${literal}}]`);
    assert.equal(text, `\\" ${literal}`);
    assert.equal(scaled(String(number)), scaled(literal), literal);
    const isExact = Number.isFinite(Number(literal)) && scaled(String(Number(literal))) === scaled(literal);
    assert.equal(typeof number, isExact ? "number" : fraction || exponent ? "string" : "bigint", literal);
  }
});

test("every double that JavaScript wrote comes back as that double", () => {
  const [values, bits] = [new Values(6), new DataView(new ArrayBuffer(8))];
  for (let round = 0; round < 5000; round += 1) {
    bits.setUint32(0, values.below(0x7ff0_0000));
    bits.setUint32(4, values.below(2 ** 32));
    const numbers = [bits.getFloat64(0), values.below(2 ** 32) * 2 ** values.below(40) + 1];
    assert.deepEqual(parse(JSON.stringify(numbers)), numbers);
  }
});

test("stored forms never change", async () => {
  const value = { $a: new Map([["b", new Set([2n, "x"])], ["a", Uint8Array.of(1).buffer]]) };
  const stored = '{"$$a":{"$map":[["b",{"$set":[{"$bigint":"2"},"x"]}],["a",{"$array_buffer":"AQ=="}]]}}';
  assert.equal(await sent("complete", { result: value }), `{"result":${stored},"metadata":{"content_type":"application/vnd.hapax.js+json"}}`);
  const request = [value, new URLSearchParams("b=1&a=2"), new Headers({ a: "1" }), new FormData(), new File(["a"], "b")];
  assert.equal(await sent("get", { request }), '{"fingerprint":"opaque:33c20a3f8ea6033da76767157230cf4565538662869a6ffbc5cdfc51c22d8634"}');
});

test("seeded values keep the forms that stored records hold", async () => {
  const [values, digests] = [new Values(7), []];
  const attempt = (verb, members) => sent(verb, members).catch((error) => error.message);
  for (let block = 0; block < 8; block += 1) {
    const digest = createHash("sha256");
    for (let round = 0; round < 400; round += 1) {
      const [value, fields] = [values.mixed(), values.pick([undefined, undefined, { one: "/a", other: "/0" }])];
      digest.update(await attempt("claim", { request: value, fields, nonce: "1", holder: "a" }));
      digest.update(await attempt("complete", { result: value }));
    }
    digests.push(digest.digest("hex").slice(0, 12));
  }
  assert.deepEqual(digests, [
    "2be8d0d47e5b", "eb88f32b1378", "50d1839c4ab6", "85b81cdb88b9", "15ac7506c0c7", "327e61c9c183", "252a0b5ffef0", "d436bf52cfd0",
  ]);
});
