/**
 * Calls of the HTTP API.
 *
 * A call is sent with the same body, but for the time left to wait, until a node answers it: a body that arrives twice does no
 * second harm.
 */
"use strict";
const { createHash } = require("./builtins.cjs").crypto;
const { withAdvice } = require("./advice.cjs");
const { Batches } = require("./batch.cjs");
const { bodyOf } = require("./bodies.cjs");
const { check, sender } = require("./connections.cjs");
const { notFromNode } = require("./diagnosis.cjs");
const { Failover } = require("./failover.cjs");
const { noteClaim } = require("./inner-claims.cjs");
const { parse } = require("./json.cjs");
const { warnOnce } = require("./log.cjs");
const { checkDuration, demand } = require("./options.cjs");
const { Ranks } = require("./ranks.cjs");
const { chooseTrace } = require("./trace.cjs");
const { HapaxError, InDoubt, InFlight, LostLease, Mismatch, RevisionConflict, Spent, Superseded, Unavailable } = require("./errors.cjs");

/** @typedef {import("./errors.cjs").Answer} Answer */
/** @import { Reply } from "./failover.cjs" */
/** @import { Sends } from "./sends.cjs" */
/** @import { Stop } from "./stop.cjs" */
/** @typedef {string | Uint8Array} Key */
/** @typedef {"claim" | "renew" | "step" | "complete" | "release" | "resolve" | "forget" | "get"} Verb */

const BODY_BYTES = 1 << 20;
/** A node holds a claim no longer, so that one which has died is noticed. */
const HOLD_MS = 5_000;
const BATCH_TIMEOUT_MS = 5_000;
/** A status for a refusal after which no other node is asked. */
const FINAL = 409;
const OPTIONS = ["nodes", "tenant", "timeout_ms", "security", "open", "traceparent"];

/** Milliseconds on a clock that never jumps. */
const now = () => performance.now();

/** @param {Uint8Array | string} data */
const sha256 = (data) => createHash("sha256").update(data).digest("hex");

/** The key that a call or an answer names. @param {Answer} members @returns {Key} */
const keyOf = ({ key, key_encoding }) => (key_encoding === "base64" ? new Uint8Array(Buffer.from(key, "base64")) : key);

/** @type {Record<string, typeof HapaxError>} */
const KINDS = {
  in_flight: InFlight,
  in_doubt: InDoubt,
  mismatch: Mismatch,
  spent: Spent,
  too_old: Spent,
  fenced: LostLease,
  ended: Unavailable,
  unavailable: Unavailable,
  superseded: Superseded,
  revision_conflict: RevisionConflict,
};

/** The verbs of the protocol. */
class Calls {
  #batches = new Batches((node, body, stop, traceparent) => this.#request(node, "/v1/batch", body, stop, traceparent));
  #failover;
  /** Of each node, `host:port` as a hint names it. */
  #addresses;
  #ranks = new Ranks();
  #senders;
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
   *   traceparent?: import("./trace.cjs").Source
   * }} [options]
   */
  constructor(options = {}) {
    checkNames(options);
    let { nodes, security } = options;
    const { tenant = process.env.HAPAX_TENANT || "default", timeout_ms = 10_000, open = false, traceparent } = options;
    security ??= process.env.HAPAX_SECURITY_DIR;
    nodes ??= process.env.HAPAX_NODES || "http://127.0.0.1:7431";
    /** @internal */
    this._nodes = (typeof nodes === "string" ? nodes.split(",") : nodes).map(baseUrlOf);
    for (const node of this._nodes) check(node, security, open);
    demand(this._nodes.length > 0, "nodes", "at least one address");
    checkDuration("timeout_ms", timeout_ms);
    demand(traceparent === undefined || typeof traceparent === "function", "traceparent", "a function");
    this.#traceSource = traceparent;
    this.#failover = new Failover(this._nodes.length);
    this.#addresses = this._nodes.map(addressOf);
    this.#senders = this._nodes.map((node) => sender(node, security));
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
  async call(verb, operation, key, members = {}) {
    const { timeout_ms = this._timeout, tenant = this._tenant, traceparent, _sends: sends, _alone: isAlone, ...others } = members;
    checkDuration("timeout_ms", timeout_ms);
    if (verb === "claim") noteClaim();
    const parent = this._traceOf({ traceparent, trace: others.trace });
    const { text, hold } = await bodyOf(verb, { tenant, operation, key, ...others });
    return this._ask(`/v1/${verb}`, text, timeout_ms, hold, parent, { verb: isAlone || hold > 0 ? undefined : verb, sends });
  }

  /** The `traceparent` of a call that begins now. @internal @param {Answer} members */
  _traceOf(members) {
    return chooseTrace(members, this.#traceSource);
  }

  /**
   * All records, or those of an `operation` or in a `state` such as `in_doubt`. A `key` is a string, or bytes.
   * @param {Record<string, string>} [query] @returns {AsyncGenerator<Answer>}
   */
  records(query = {}) {
    return this._rows("/v1/records", query);
  }

  /** The rows of all pages. @internal @param {string} path @param {Record<string, string>} query @returns {AsyncGenerator<Answer>} */
  async *_rows(path, query) {
    const next = new URLSearchParams({ tenant: this._tenant, ...query });
    for (;;) {
      const { rows, next_page } = await this._ask(`${path}?${next}`, undefined, this._timeout, 0, this._traceOf({}));
      for (const row of rows) yield { ...row, key: keyOf(row) };
      if (!next_page) return;
      next.set("page", next_page);
    }
  }

  /**
   * With `verb`, the first try may go in a batch. A call with `sends` is counted there.
   * @internal @param {string} path @param {string | undefined | ((holdLeft: number) => string)} body
   * @param {number} timeout @param {number} [hold] @param {string | null} [traceparent]
   * @param {{ verb?: string, sends?: Sends }} [options]
   */
  async _ask(path, body, timeout, hold = 0, traceparent = null, { verb, sends } = {}) {
    const text = typeof body === "function" ? body : () => body;
    const first = text(hold);
    if (first && first.length > BODY_BYTES / 3 && Buffer.byteLength(first) > BODY_BYTES) {
      throw new HapaxError({ reply: "too_large", definite: true, detail: "the request is over 1 MiB" });
    }
    /** @type {Sends["count"]} */
    const counted = (send) => (sends ? sends.count(send) : send());
    // A batch is as slow as its slowest call: half of the time is kept for a try alone.
    let forBatch = verb && first ? { verb, body: first, traceparent, timeout: Math.min(timeout / 2, BATCH_TIMEOUT_MS) } : undefined;
    /** @type {import("./failover.cjs").Exchange} */
    const send = async (node, holdLeft, stop) => {
      const call = forBatch;
      forBatch = undefined;
      const part = call && (await counted(() => this.#batches.send({ ...call, node, stop })));
      stop.throwIfStopped();
      const alone = () => this.#request(node, path, holdLeft < hold ? text(holdLeft) : first, stop, traceparent);
      return fromNode(part && !part.isLeftOut ? part : await counted(alone));
    };
    const { status, answer } = await this.#failover.ask(send, timeout, hold);
    if (status < 400 || answer.reply === "replayed") return answer; // A refusal is replayed with a status that says: stop.
    throw new (KINDS[answer.reply] ?? HapaxError)(withAdvice(answer));
  }

  /**
   * A call of the middleware protocol. Returns a success, or any answer with a response for the end client. Throws Unavailable
   * if no node takes the call; its `answer.obstacle` is then the last reply that was more than an outage, if there was one.
   * @internal @param {"claim" | "release" | "end" | "resolve"} verb @param {Answer} members @returns {Promise<Answer>}
   */
  async _callHttp(verb, { timeout_ms = this._timeout, traceparent = null, wait_ms = 0, _alone, _sends: sends, ...members }) {
    /** @type {Answer | undefined} */
    let obstacle;
    /** @type {import("./failover.cjs").Exchange} */
    const send = async (node, holdLeft, stop) => {
      const body = JSON.stringify({ ...members, wait_ms: holdLeft || undefined });
      const request = () => this.#request(node, `/v1/http/${verb}`, body, stop, traceparent);
      const reply = fromNode(await (sends ? sends.count(request) : request()));
      if (!["unavailable", "deadline"].includes(reply.answer.reply)) obstacle = reply.answer;
      return reply;
    };
    const { status, answer } = await this.#failover.ask(send, timeout_ms, wait_ms).catch((error) => {
      throw new Unavailable({ ...error.answer, obstacle });
    });
    for (const text of answer.warnings ?? []) warnOnce(`${members.operation}: ${text}`);
    if (status < 400 || (verb !== "resolve" && answer.http)) return answer;
    throw new HapaxError(withAdvice(answer));
  }

  /**
   * One request. The answer is empty unless the body is a JSON object.
   * @param {number} node @param {string} path @param {string | undefined} body @param {Stop} stop
   * @param {string | null} traceparent @returns {Promise<Reply>}
   */
  async #request(node, path, body, stop, traceparent) {
    const headers = headersOf(traceparent, this.#ranks.header);
    const { status, text, leader, rank } = await this.#senders[node](path, body, stop, headers);
    if (rank) this.#ranks.note(rank);

    const named = leader ? this.#addresses.indexOf(leader.toLowerCase()) : -1;
    return { status, answer: text.startsWith("{") ? parse(text) : {}, leader: named < 0 ? undefined : named };
  }
}

/** Such a client would use the default cluster or tenant. @param {unknown} options @returns {void} */
function checkNames(options) {
  const isObject = typeof options === "object" && !Array.isArray(options) && !(options instanceof URL);
  demand(isObject, "the argument of new Client", "an object of options: write new Client({ nodes })");
  const unknown = Object.keys(options ?? {}).find((name) => !OPTIONS.includes(name));
  if (unknown !== undefined) throw new TypeError(`${unknown} is not an option of new Client, which has ${OPTIONS.join(", ")}`);
}

/** @param {string | null} traceparent @param {string} ranks */
const headersOf = (traceparent, ranks) => ({
  "Content-Type": "application/json",
  ...(traceparent && { traceparent }),
  ...(ranks && { "Hapax-Rank": ranks }),
});

/** @param {Reply} reply @returns {Reply} */
function fromNode(reply) {
  if (!reply.answer.reply) throw notFromNode(reply.status);
  // Every node knows of a gap, and only an operator ends it.
  const isInGap = reply.answer.reply === "unavailable" && reply.answer.field === "gap";
  return isInGap ? { ...reply, status: FINAL } : reply;
}

/** @param {string} node @returns {string} */
function baseUrlOf(node) {
  try {
    return new URL(node).href.replace(/\/$/, "");
  } catch (error) {
    const message = `nodes or HAPAX_NODES must be URLs such as http://127.0.0.1:7431, not ${JSON.stringify(node)}`;
    throw Object.assign(new TypeError(message, { cause: error }), { code: "ERR_INVALID_URL" });
  }
}

/** @param {string} node @returns {string} */
function addressOf(node) {
  const { protocol, hostname, port } = new URL(node);
  return `${hostname}:${port || (protocol === "https:" ? 443 : 80)}`;
}

module.exports = { HOLD_MS, now, sha256, keyOf, Calls };
