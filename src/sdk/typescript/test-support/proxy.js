/** A proxy before the node, whose treatment of each request a test decides. */
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";

/** The status and the answer of the node. */
export async function forward({ verb, body }) {
  const request = { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) };
  const response = await fetch(`${process.env.HAPAX_NODES}/v1/${verb}`, request);
  return { status: response.status, answer: await response.json() };
}

export const problem = (status, reply, members) => ({ status, answer: { reply, status, definite: true, ...members } });

/** A promise with a method that resolves it. */
export function gate() {
  let open;
  return Object.assign(new Promise((resolve) => (open = resolve)), { open });
}

/** `treat` gets each request and its number. It returns a status, an answer and perhaps headers, or nothing to cut the connection. */
export async function startProxy(context, treat = forward) {
  const requests = [];
  const server = createServer(async (incoming, response) => {
    const body = await json(incoming).catch(() => undefined);
    const request = { verb: incoming.url.slice("/v1/".length), body, traceparent: incoming.headers.traceparent };
    const treated = body && (await treat(request, requests.push(request) - 1));
    if (treated) response.writeHead(treated.status, treated.headers).end(JSON.stringify(treated.answer));
    else response.destroy();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  context.after(() => server.close().closeAllConnections());
  const address = `127.0.0.1:${server.address().port}`;
  return { address, url: `http://${address}`, requests, verbs: () => requests.map(({ verb, body }) => (verb === "claim" && body.mark ? "marking" : verb)) };
}
