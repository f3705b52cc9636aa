/**
 * Those of `idempotent`, but for the ones that each step has for itself; and `resume`.
 */
export type FlowOptions<A extends any[]> = Options<A> & {
    key?: (...args: A) => Key;
    request?: (...args: A) => unknown;
    client?: Client;
    resume?: import("./arguments.cjs").Resume<A>;
    tenant?: PerCall<A>;
    value?: PerCall<A>;
    trace?: PerCall<A>;
    label?: PerCall<A>;
    first_sent_ms?: PerCall<A>;
    mark?: never;
    recover?: never;
    recover_after_ms?: never;
    repeat_within_ms?: never;
    transaction?: never;
};
/** A flow with its options. */
export class Flow {
    /** @param {string} operation @param {FlowOptions<any>} given @param {(run: FlowRun, ...args: any) => unknown} work */
    constructor(operation: string, given: FlowOptions<any>, work: (run: FlowRun, ...args: any) => unknown);
    /** Set by a test that lets attempts crash. @type {((run: FlowRun) => import("./crash-points.cjs").Plan | undefined) | undefined} */
    planFor: ((run: FlowRun) => import("./crash-points.cjs").Plan | undefined) | undefined;
    operation: string;
    /** @returns {Client} */
    get client(): Client;
    /** The tenant in and below which its records are, as far as that is known. @returns {string} */
    get tenant(): string;
    /** A caller's attempt. @param {unknown[]} args @returns {Promise<any>} */
    call(args: unknown[]): Promise<any>;
    /** A worker's attempt at a row of the unfinished flows. @param {Answer} row @param {AbortSignal} [stopping] @returns {Promise<unknown>} */
    resume({ tenant, key, token, revisions }: Answer, stopping?: AbortSignal): Promise<unknown>;
    #private;
}
/**
 * A function that each attempt runs from its top, so all its effects must be in the steps of `run`. `options` are those of
 * `idempotent`. Without `key`, it takes the caller, the key and the fingerprint of the request in whose handler it is called; that
 * route needs `only_flows`. Its arguments are stored for a `Worker` until it ends. It gets no `this`, since a worker has none.
 * @template {any[]} A @template T
 * @param {string} operation @param {FlowOptions<A>} options @param {(run: FlowRun, ...args: A) => T | Promise<T>} work
 * @returns {(...args: A) => Promise<T>}
 */
export function flow<A extends any[], T>(operation: string, options: FlowOptions<A>, work: (run: FlowRun, ...args: A) => T | Promise<T>): (...args: A) => Promise<T>;
/** @param {Function} wrapper @returns {Flow} */
export function flowOf(wrapper: Function): Flow;
import type { Options } from "../client.cjs";
import type { Key } from "../calls.cjs";
import type { Client } from "../client.cjs";
import type { PerCall } from "../client.cjs";
import { FlowRun } from "./flow-run.cjs";
import type { Answer } from "../calls.cjs";
