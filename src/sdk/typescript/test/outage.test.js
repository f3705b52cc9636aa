/** With `unavailable: "pass"`, an outage lets a request run unprotected, and a mistake in the setup does not. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { Client } from "hapax";
import { withIdempotency } from "hapax/fetch";
import { ONE, Order, serve } from "../test-support/http.js";

const { HAPAX_NODES, HAPAX_SECURE_NODE, HAPAX_SECURE_USER } = process.env;
const WITHOUT_AUTHORITY = fileURLToPath(new URL(".", import.meta.url));

const reset = ({ socket }) => socket.resetAndDestroy();
const raw = (text) => (request) => request.resume().on("end", () => request.socket.end(text));
const page = (status, body = "<html>") => (_, response) => response.writeHead(status, { location: "/" }).end(body);

const WRONG_SETTINGS = {
  "no security directory": { nodes: HAPAX_SECURE_NODE },
  "an unknown authority": { nodes: HAPAX_SECURE_NODE, security: WITHOUT_AUTHORITY },
  "https to a plain port": { nodes: HAPAX_NODES.replace("http:", "https:"), security: HAPAX_SECURE_USER },
};
const STRANGERS = {
  "a page": page(200),
  "a redirect": page(302),
  "other JSON": page(404, "{}"),
  "broken JSON": page(200, "{"),
  "status 500": page(500),
  "another protocol": raw("-ERR unknown command\r\n"),
};
const OUTAGES = {
  "status 502": page(502),
  "status 503": page(503, "{}"),
  "status 504": page(504),
  "silence": () => {},
  "a reset": reset,
  "a close": raw(""),
  "half a body": raw("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n{"),
  "half a last body": raw("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 9\r\n\r\n{"),
};

async function assertStatus(settings, status) {
  const route = withIdempotency({ ...ONE, client: new Client(settings), unavailable: "pass" }, () => new Response("ran unprotected"));
  assert.equal((await route(new Order().request())).status, status);
}

test("only an outage lets a request pass", { concurrency: true }, (all) => Promise.all([
  ...Object.entries(WRONG_SETTINGS).map(([name, settings]) => all.test(`${name} is no outage`, () => assertStatus(settings, 503))),
  ...Object.entries(STRANGERS).map(([name, listener]) => all.test(`${name} is no outage, though resets follow`, async (t) => {
    const first = [listener];
    await assertStatus({ nodes: await serve(t, (request, response) => (first.pop() ?? reset)(request, response)) }, 503);
  })),
  ...Object.entries(OUTAGES).map(([name, listener]) => all.test(`${name} is an outage`, async (t) => {
    await assertStatus({ nodes: await serve(t, listener) }, 200);
  })),
]));
