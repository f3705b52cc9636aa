/** Servers and requests for the tests of middleware. */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, request } from "node:http";
import { buffer } from "node:stream/consumers";
import { client } from "./node.js";

export const ONE = { caller: "one" };
/** A webhook whose events an Order can send. */
export const HOOK = {
  ...ONE,
  webhook: "standard",
  verified_by_proxy: true,
  key_from: "header:idempotency-key",
  operation: "hooks",
  on_failure: "retry",
};
export const EVENTS = { "content-type": "text/event-stream" };

/** What an HTTP client throws for a response of another service. */
export const foreignError = (status) => Object.assign(new Error("the bank said so"), { status });

/** A promise with its `resolve`. */
export function signal() {
  let resolve;
  return Object.assign(new Promise((given) => (resolve = given)), { resolve });
}

/** Serves until the test ends, and returns the address. */
export async function serve(context, listener) {
  const server = createServer(listener).listen(0, "127.0.0.1");
  context.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  return `http://127.0.0.1:${server.address().port}`;
}

/** The texts of the warnings from now until the test ends. */
export function warningsOf(context) {
  const texts = [];
  context.mock.method(process, "emitWarning", (text) => void texts.push(text));
  return texts;
}

/** Requests with one key of their own. */
export class Order {
  key = randomUUID();
  headers = { "content-type": "application/json", "idempotency-key": this.key };

  constructor(url = "http://127.0.0.1/") {
    this.url = url;
  }

  start({ url = this.url, method = "POST", body = '{"amount":1}', headers } = {}) {
    return request(url, { method, headers: { ...this.headers, ...headers } }).end(body);
  }

  async post(options) {
    const [response] = await once(this.start(options), "response");
    const [{ statusCode: status, headers }, bytes] = [response, await buffer(response)];
    return { status, headers, bytes, text: String(bytes), replayed: "idempotent-replayed" in headers };
  }

  /** For a fetch handler. */
  request({ headers, ...init } = {}, Kind = Request) {
    return new Kind(this.url, { method: "POST", body: '{"amount":1}', headers: { ...this.headers, ...headers }, ...init });
  }

  /** The record, once no handler runs. */
  record = (members) => client.call("get", "http", this.key, { wait_ms: 30_000, ...members });
  state = async (members) => (await this.record(members)).state;
  /** The same for a delivery to `HOOK`. */
  delivery = (members) => client.call("get", HOOK.operation, this.key, { wait_ms: 30_000, ...members });
  event = async () => (await this.delivery()).state;

  /** The state, once a claim has come and ended. */
  async firstState() {
    for (;;) {
      const state = await this.state();
      if (state !== "absent") return state;
    }
  }
}
