/**
 * Calls of the HTTP API.
 *
 * A call is sent with the same body, but for the time left to wait, until a node answers it: a body that arrives twice does no
 * second harm.
 */
import { createHash } from "node:crypto";
import { bodyOf } from "./bodies.js";
import { Failover } from "./failover.js";
import { parse } from "./json.js";
import { checkDuration, demand } from "./options.js";
import { check, secure } from "./secure.js";
import { chooseTrace } from "./trace.js";
import { HapaxError, InDoubt, InFlight, LostLease, Mismatch, Spent, Unavailable } from "./errors.js";

/** @typedef {import("./errors.js").Answer} Answer */
/** @typedef {string | Uint8Array} Key */
/** @typedef {"claim" | "renew" | "complete" | "release" | "resolve" | "forget" | "get"} Verb */

const BODY_BYTES = 1 << 20;

/** Milliseconds on a clock that never jumps. */
export const now = () => performance.now();

/** @param {Uint8Array | string} data */
export const sha256 = (data) => createHash("sha256").update(data).digest("hex");

/** @type {Record<string, typeof HapaxError>} */
const KINDS = {
  in_flight: InFlight,
  in_doubt: InDoubt,
  mismatch: Mismatch,
  spent: Spent,
  too_old: Spent,
  fenced: LostLease,
  ended: Unavailable,
};

/** The verbs of the protocol. */
export class Calls {
  #failover;
  #send;
  #traceSource;

  /**
   * `nodes`: addresses, a list or joined by commas; else those in HAPAX_NODES; else http://127.0.0.1:7431.
   * `tenant`: whose keys; else that in HAPAX_TENANT; else "default".
   * `timeout_ms`: for one call, beside what it waits for another caller; 10 s.
   * `security`: for https, the directory with this client's certificate or token; else that in HAPAX_SECURITY_DIR.
   * `open`: talk to other machines without.
   * `traceparent`: gives the W3C `traceparent` of the current span.
   * @param {{
   *   nodes?: string | string[], tenant?: string, timeout_ms?: number, security?: string, open?: boolean,
   *   traceparent?: import("./trace.js").Source
   * }} [options]
   */
  constructor({ nodes, tenant = process.env.HAPAX_TENANT || "default", timeout_ms = 10_000, security, open = false, traceparent } = {}) {
    security ??= process.env.HAPAX_SECURITY_DIR;
    this.#send = security ? secure(security) : plain;
    nodes ??= process.env.HAPAX_NODES || "http://127.0.0.1:7431";
    /** @internal */
    this._nodes = (typeof nodes === "string" ? nodes.split(",") : nodes).map((node) => new URL(node).href.replace(/\/$/, ""));
    for (const node of this._nodes) check(node, security, open);
    demand(this._nodes.length > 0, "nodes", "at least one address");
    checkDuration("timeout_ms", timeout_ms);
    demand(traceparent === undefined || typeof traceparent === "function", "traceparent", "a function");
    this.#traceSource = traceparent;
    this.#failover = new Failover(this._nodes.length);
    /** @internal */
    this._tenant = tenant;
    /** @internal */
    this._timeout = timeout_ms;
  }

  /**
   * Calls a verb with the members of the HTTP API; `key`, `request`, `result` and `checkpoint` may be bytes. Throws a
   * HapaxError for every answer that means: stop, and a TypeError for a member that has no faithful form.
   * @param {Verb} verb @param {string} operation @param {Key} key @param {Answer} [members] @returns {Promise<Answer>}
   */
  async call(verb, operation, key, { timeout_ms = this._timeout, tenant = this._tenant, traceparent, ...members } = {}) {
    checkDuration("timeout_ms", timeout_ms);
    const parent = this._traceOf({ traceparent, trace: members.trace });
    const { text, hold } = await bodyOf(verb, { tenant, operation, key, ...members });
    return this._ask(`/v1/${verb}`, text, timeout_ms, hold, parent);
  }

  /** The `traceparent` of a call that begins now. @internal @param {Answer} members */
  _traceOf(members) {
    return chooseTrace(members, this.#traceSource);
  }

  /**
   * All records, or those of an `operation` or in a `state` such as `in_doubt`. A `key` is a string, or bytes.
   * @param {Record<string, string>} [query] @returns {AsyncGenerator<Answer>}
   */
  async *records(query = {}) {
    const next = new URLSearchParams({ tenant: this._tenant, ...query });
    for (;;) {
      const { rows, next_page } = await this._ask(`/v1/records?${next}`, undefined, this._timeout, 0, this._traceOf({}));
      for (const row of rows) {
        if (row.key_encoding === "base64") row.key = new Uint8Array(Buffer.from(row.key, "base64"));
        yield row;
      }
      if (!next_page) return;
      next.set("page", next_page);
    }
  }

  /**
   * @internal @param {string} path @param {string | undefined | ((holdLeft: number) => string)} body
   * @param {number} timeout @param {number} [hold] @param {string | null} [traceparent]
   */
  async _ask(path, body, timeout, hold = 0, traceparent = null) {
    const text = typeof body === "function" ? body : () => body;
    if (Buffer.byteLength(text(hold) ?? "") > BODY_BYTES) {
      throw new HapaxError({ reply: "too_large", definite: true, detail: "the request is over 1 MiB" });
    }
    const headers = { "Content-Type": "application/json", ...(traceparent && { traceparent }) };
    /** @type {import("./failover.js").Exchange} */
    const send = (node, holdLeft, signal) => exchange(this.#send, this._nodes[node] + path, text(holdLeft), signal, headers);
    const { status, answer } = await this.#failover.ask(send, timeout, hold);
    if (status < 400 || answer.reply === "replayed") return answer; // A refusal is replayed with a status that says: stop.
    throw new (KINDS[answer.reply] ?? HapaxError)(answer);
  }
}

/** @type {ReturnType<typeof secure>} */
async function plain(url, body, signal, headers) {
  const response = await fetch(url, { method: body === undefined ? "GET" : "POST", headers, body, redirect: "error", signal });
  return { status: response.status, text: await response.text() };
}

/**
 * @param {typeof plain} send @param {string} url @param {string | undefined} body @param {AbortSignal} signal
 * @param {Record<string, string>} headers
 */
async function exchange(send, url, body, signal, headers) {
  const response = await send(url, body, signal, headers);
  const text = response.text;
  /** @type {Answer} */
  const answer = text.startsWith("{") ? parse(text) : {};
  if (!answer.reply) throw new Error(`status ${response.status}, and not from a node`);
  return { status: response.status, answer };
}
