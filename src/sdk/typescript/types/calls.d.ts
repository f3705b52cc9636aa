export function now(): number;
export function sha256(data: Uint8Array | string): string;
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
     *   traceparent?: import("./trace.js").Source
     * }} [options]
     */
    constructor({ nodes, tenant, timeout_ms, security, open, traceparent }?: {
        nodes?: string | string[];
        tenant?: string;
        timeout_ms?: number;
        security?: string;
        open?: boolean;
        traceparent?: import("./trace.js").Source;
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
    call(verb: Verb, operation: string, key: Key, { timeout_ms, tenant, traceparent, ...members }?: Answer): Promise<Answer>;
    /** The `traceparent` of a call that begins now. @internal @param {Answer} members */
    _traceOf(members: Answer): string | null;
    /**
     * All records, or those of an `operation` or in a `state` such as `in_doubt`. A `key` is a string, or bytes.
     * @param {Record<string, string>} [query] @returns {AsyncGenerator<Answer>}
     */
    records(query?: Record<string, string>): AsyncGenerator<Answer>;
    /**
     * @internal @param {string} path @param {string | undefined | ((holdLeft: number) => string)} body
     * @param {number} timeout @param {number} [hold] @param {string | null} [traceparent]
     */
    _ask(path: string, body: string | undefined | ((holdLeft: number) => string), timeout: number, hold?: number, traceparent?: string | null): Promise<import("./errors.js").Answer>;
    #private;
}
export type Answer = import("./errors.js").Answer;
export type Key = string | Uint8Array;
export type Verb = "claim" | "renew" | "complete" | "release" | "resolve" | "forget" | "get";
