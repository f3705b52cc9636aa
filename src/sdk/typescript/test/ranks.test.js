/** The header `Hapax-Rank`, which keeps a client from a cluster that a restore has replaced. The nodes are scripted. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { Client } from "hapax";

const rank = (cluster, number) => `${cluster.toString(16).padStart(32, "0")}.${number.toString(16).padStart(16, "0")}`;
const joined = (first, clusters) => Array.from({ length: clusters }, (_, index) => rank(index + 1, index === 0 ? first : 1)).join(",");

const MALFORMED = [`${rank(1, 9)}0`, `0${rank(1, 9)}`, rank(1, 15).toUpperCase(), rank(1, 9).replace(".", "-"), joined(9, 2)];

/** For each request: the node that gets it and its header, then the status and the header of the answer. */
const SCRIPT = [
  ["old", undefined, 200],
  ["old", undefined, 503],
  ["new", undefined, 200, rank(1, 2)],
  ...[rank(1, 1), undefined, ...MALFORMED].map((ignored) => ["new", rank(1, 2), 200, ignored]),
  // A refusal has a rank too. The old cluster learns of it, and is passed over.
  ["new", rank(1, 2), 503, rank(1, 3)],
  ["old", rank(1, 3), 503],
  // The ninth cluster is ignored, and the first still rises.
  ...[1, 2, 3, 4, 5, 6, 7, 8].map((known) => ["new", joined(3, known), 200, rank(known + 1, 1)]),
  ["new", joined(3, 8), 200, rank(1, 4)],
  ["new", joined(4, 8), 200],
];

async function serve(context, name, requests) {
  const server = createServer((request, response) => {
    const [, , status, header] = SCRIPT[requests.length];
    requests.push([name, request.headers["hapax-rank"]]);

    response.writeHead(status, header ? { "Hapax-Rank": header } : {});
    response.end(JSON.stringify(status === 200 ? { reply: "state" } : { reply: "unavailable", definite: true }));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  context.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${server.address().port}`;
}

test("requests echo the greatest rank of each cluster", async (context) => {
  const requests = [];
  const client = new Client({ nodes: [await serve(context, "old", requests), await serve(context, "new", requests)] });
  while (requests.length < SCRIPT.length) assert.deepEqual(await client.call("get", "a", "b"), { reply: "state" });
  assert.deepEqual(requests, SCRIPT.map((step) => step.slice(0, 2)));
});
