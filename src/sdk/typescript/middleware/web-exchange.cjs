/**
 * A Request and its Response: what the fetch wrapper and Hono share.
 *
 * Contract: steps 7 to 9 of the middleware protocol. A protected handler gets a copy of the request, whose body is unread and
 * whose signal does not follow the client.
 */
"use strict";
const { demand } = require("../options.cjs");
const { readRequest } = require("./request-body.cjs");
const { OUTCOME_HEADER, buffer, discard, isCorsHeader, isResponse } = require("./responses.cjs");
const { followStream } = require("./web-stream.cjs");

/** @import { Attempt, Failure } from "./attempt.cjs" */
/** @import { View } from "./guard.cjs" */
/** @import { Body } from "./request-body.cjs" */
/** @import { Message } from "./responses.cjs" */
/** @typedef {{ response: Response, failure?: Failure, routing?: import("./routing.cjs").Routing }} Handled */
/**
 * Returns whether it will call `end` once the application has finished the request, and send what that returns.
 * @typedef {(end: () => Promise<Message | undefined>) => boolean} Defer
 */

/** A request whose body can be read again. */
class WebRequest {
  #original;
  /** @type {Buffer | undefined} */ #bytes;

  /** @param {Request} original */
  constructor(original) {
    this.#original = original;
  }

  /** @returns {Omit<View, "request" | "parameter" | "body">} */
  head() {
    const { method, url, headers } = this.#original;
    const header = (/** @type {string} */ name) => [headers.get(name) ?? []].flat();
    // A Request does not name its protocol, but gRPC must announce trailers.
    const isHttp2 = headers.get("te") === "trailers" && !headers.has("connection");
    return { method, host: headers.get("host") ?? new URL(url).host, target: url.split("#")[0], isHttp2, header };
  }

  /** @param {number} limit @param {Body} [known] The body, if the framework has read and kept it. @returns {Promise<Body>} */
  async read(limit, known) {
    if (!known && this.#original.bodyUsed) {
      throw new Error("the request body was read before the idempotency middleware: read it afterwards, or read a clone");
    }
    const body = known ?? (await readRequest(this.#original, limit));
    if ("bytes" in body) this.#bytes = body.bytes;
    return body;
  }

  /** The request with an unread body. @param {Attempt} [attempt] The attempt whose handler gets it. @returns {Request} */
  unread(attempt) {
    const [original, bytes] = [this.#original, this.#bytes];
    if (!bytes) return original;
    const { url, method } = original;
    const headers = new Headers([...original.headers]);
    if (attempt && !attempt.isShadow) headers.delete("accept-encoding");
    const body = method === "GET" || method === "HEAD" ? null : bytes;
    // Of the same class, such as NextRequest, and with what authentication has put on it.
    const copy = new (Object.getPrototypeOf(original).constructor)(url, { method, headers, body });
    for (const [name, value] of Object.entries(original)) if (!(name in copy)) copy[name] = value;
    return copy;
  }
}

/**
 * Runs a handler, and returns what to send. Its claim, if any, is ended by then, unless that waits for a stream or for `defer`.
 * @param {Attempt | undefined} attempt @param {() => Promise<Handled>} handle @param {Defer} [defer] @returns {Promise<Response>}
 */
async function runHandler(attempt, handle, defer) {
  if (!attempt || attempt.isShadow) return passOn((await (attempt ? attempt.inScope(handle) : handle())).response, attempt?.would);
  let response, failure, routing, message, content;
  try {
    ({ response, failure, routing } = await attempt.callAndWait(handle));
  } catch (error) {
    const refusal = attempt.mayRefuseForFlow && (await attempt.refuseForFlow(headOfThrown(error)));
    if (refusal) return toResponse(refusal);
    await attempt.fail(error);
    throw error;
  }
  const refusal = attempt.mayRefuseForFlow && (await attempt.refuseForFlow(headOf(response)));
  if (refusal) {
    discard(response?.body);
    return toResponse(refusal, corsOf(response?.headers ?? []));
  }
  try {
    demand(isResponse(response) && response.status >= 200, "what the handler returns", "a Response with a final status");
    ({ message, content } = await buffer(response, attempt.gotStatus()));
    const isShort = Buffer.isBuffer(content) && content.length < Number(response.headers.get("content-length"));
    if (isShort) throw new Error("the body of the response is shorter than its Content-Length");
  } catch (error) {
    await attempt.crash("the response broke off");
    throw error;
  }

  // A success is recorded only when the work is over.
  const end = () => attempt.respond(message, failure, routing);
  const deferSuccess = message.status < 400 ? defer : undefined;
  if (content && !Buffer.isBuffer(content)) {
    await attempt.answersEarly(message.status);
    deferSuccess?.(async () => undefined);
    content = followStream(content, Number(response.headers.get("content-length")), attempt, (ending) => {
      attempt.ended(ending);
      return end();
    });
  } else if (!deferSuccess?.(end)) {
    const replacement = await end();
    if (replacement) return toResponse(replacement, corsOf(message.headers));
  }

  const headers = new Headers(message.headers.filter(([name]) => name !== OUTCOME_HEADER));
  return new Response(content, { status: message.status, statusText: response.statusText, headers });
}

/** @param {unknown} response @returns {Message | undefined} */
function headOf(response) {
  return isResponse(response) && response.status >= 200 ? { status: response.status, headers: [...response.headers] } : undefined;
}

/** A framework may respond with a Response that is thrown, or with the status of an error. @param {any} error @returns {Message | undefined} */
function headOfThrown(error) {
  const status = error?.status ?? error?.statusCode;
  return headOf(error) ?? (Number.isInteger(status) && status >= 200 && status < 500 ? { status, headers: [] } : undefined);
}

/** @param {Iterable<[string, string]>} headers @returns {Headers} */
const corsOf = (headers) => new Headers([...headers].filter(([name]) => isCorsHeader(name)));

/** @param {Response} response @param {string | undefined} would @returns {Response} */
function passOn(response, would) {
  if (!would && !response?.headers?.has(OUTCOME_HEADER)) return response;
  const { body, status, statusText } = response;
  const headers = new Headers(response.headers); // Its own may be immutable.
  headers.delete(OUTCOME_HEADER);
  if (would) headers.set("hapax-would", would);
  return new Response(body, { status, statusText, headers });
}

/**
 * A replay or a refusal.
 * @param {Message} message @param {Headers} [earlier] What earlier middleware has set.
 * @returns {Response}
 */
function toResponse({ status, headers: stored, body }, earlier) {
  const headers = new Headers(earlier);
  const lines = stored.filter(([name]) => !(isCorsHeader(name) && headers.has(name)));
  for (const [name] of lines) headers.delete(name);
  for (const [name, value] of lines) headers.append(name, value);
  const hasBody = body?.length && ![204, 205, 304].includes(status);
  return new Response(hasBody ? /** @type {Buffer<ArrayBuffer>} */ (body) : null, { status, headers });
}

module.exports = { WebRequest, runHandler, toResponse };
