export type Answer = import("./errors.cjs").Answer;
export type Key = string | Uint8Array;
export type Verb = "claim" | "renew" | "step" | "complete" | "release" | "resolve" | "forget" | "get";
/** A node holds a claim no longer, so that one which has died is noticed. */
export const HOLD_MS: 5000;
/** Milliseconds on a clock that never jumps. */
export function now(): number;
/** @param {Uint8Array | string} data */
export function sha256(data: Uint8Array | string): string;
/** The key that a call or an answer names. @param {Answer} members @returns {Key} */
export function keyOf({ key, key_encoding }: Answer): Key;
/** The verbs of the protocol. */
export class Calls {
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
    constructor(options?: {
        nodes?: string | string[];
        tenant?: string;
        timeout_ms?: number;
        security?: string;
        open?: boolean;
        traceparent?: import("./trace.cjs").Source;
    });
    /** @internal */
    _nodes: string[];
    /** @internal */
    _tenant: string;
    /** @internal */
    _timeout: number;
    /**
     * Calls a verb with the members of the HTTP API; `key`, `request`, `result` and `checkpoint` may be bytes. Throws a
     * HapaxError for every answer that means: stop, and a TypeError for a member that has no faithful form.
     * @param {Verb} verb @param {string} operation @param {Key} key @param {Answer} [members] @returns {Promise<Answer>}
     */
    call(verb: Verb, operation: string, key: Key, members?: Answer): Promise<Answer>;
    /** The `traceparent` of a call that begins now. @internal @param {Answer} members */
    _traceOf(members: Answer): string | null;
    /**
     * All records, or those of an `operation` or in a `state` such as `in_doubt`. A `key` is a string, or bytes.
     * @param {Record<string, string>} [query] @returns {AsyncGenerator<Answer>}
     */
    records(query?: Record<string, string>): AsyncGenerator<Answer>;
    /** The rows of all pages. @internal @param {string} path @param {Record<string, string>} query @returns {AsyncGenerator<Answer>} */
    _rows(path: string, query: Record<string, string>): AsyncGenerator<Answer>;
    /**
     * With `verb`, the first try may go in a batch. A call with `sends` is counted there.
     * @internal @param {string} path @param {string | undefined | ((holdLeft: number) => string)} body
     * @param {number} timeout @param {number} [hold] @param {string | null} [traceparent]
     * @param {{ verb?: string, sends?: Sends }} [options]
     */
    _ask(path: string, body: string | undefined | ((holdLeft: number) => string), timeout: number, hold?: number, traceparent?: string | null, { verb, sends }?: {
        verb?: string;
        sends?: Sends;
    }): Promise<import("./errors.cjs").Answer>;
    /**
     * A call of the middleware protocol. Returns a success, or any answer with a response for the end client. Throws Unavailable
     * if no node takes the call; its `answer.obstacle` is then the last reply that was more than an outage, if there was one.
     * @internal @param {"claim" | "release" | "end" | "resolve"} verb @param {Answer} members @returns {Promise<Answer>}
     */
    _callHttp(verb: "claim" | "release" | "end" | "resolve", { timeout_ms, traceparent, wait_ms, _alone, _sends: sends, ...members }: Answer): Promise<Answer>;
    #private;
}
import type { Sends } from "./sends.cjs";
