/**
 * A function whose calls run once per key. `key` and `request` are called with its arguments; `work` is given the run before
 * them. `tenant`, `value`, `trace`, `label` and `first_sent_ms` may be functions of the arguments, too. All of them get the
 * caller's `this`. The other options are those of `execute`.
 * @template {any[]} A @template T
 * @param {string} operation
 * @param {Options & {
 *   key: (this: any, ...args: A) => Key, request: (this: any, ...args: A) => unknown, client?: Client,
 *   tenant?: PerCall<A>, value?: PerCall<A>, trace?: PerCall<A>, label?: PerCall<A>, first_sent_ms?: PerCall<A>
 * }} options
 * @param {(this: any, run: Run, ...args: A) => T | Promise<T>} work @returns {(...args: A) => Promise<T>}
 */
export function idempotent<A extends any[], T>(operation: string, { key, request, client, ...options }: Options & {
    key: (this: any, ...args: A) => Key;
    request: (this: any, ...args: A) => unknown;
    client?: Client;
    tenant?: PerCall<A>;
    value?: PerCall<A>;
    trace?: PerCall<A>;
    label?: PerCall<A>;
    first_sent_ms?: PerCall<A>;
}, work: (this: any, run: Run, ...args: A) => T | Promise<T>): (...args: A) => Promise<T>;
export * from "./errors.js";
/** What work is given: its hold on the claim. */
export class Run {
    /** @internal @param {Calls} calls @param {Answer} claim @param {Answer} grant @param {number | Moment} sent */
    constructor(calls: Calls, claim: Answer, grant: Answer, sent: number | Moment);
    /** Rises with each grant of this key: whatever the work writes to can refuse a lower one. Compare it as a BigInt. */
    token: string;
    /** From 1. */
    attempt: number;
    /** Whether an earlier attempt may have had its effect: look before doing it again. */
    priorMark: boolean;
    /** The last `checkpoint` of an earlier attempt. @type {any} */
    lastCheckpoint: any;
    /** Aborted when the work must stop. Hand it on: `fetch(url, { signal: run.signal })`. */
    get signal(): AbortSignal;
    /**
     * Keeps a value, at most 4 KiB, from which a next attempt can go on. Throws LostLease, or a TypeError if it has no form.
     * @param {unknown} point
     */
    checkpoint(point: unknown): Promise<void>;
    /** From here on the effect may have happened; for `execute` with `mark: false`. Throws LostLease. */
    mark(): Promise<void>;
    /** Begins to hold the claim: with the mark, or with a lease that is fresh. @internal @param {boolean} mark */
    _begin(mark: boolean): Promise<void>;
    /** @internal */
    _over(): void;
    /**
     * Ends the claim without a result. Where it is not known whether the mark is kept, that shows when the lease ends.
     * @internal @param {string} why @param {boolean} [nothingHappened]
     */
    _release(why: string, nothingHappened?: boolean): Promise<void>;
    /**
     * @internal @param {string} outcome @param {any} value @param {unknown} retention_ms
     * @param {import("./options.js").Hooks} [hooks] @returns {Promise<Executed<any>>}
     */
    _complete(outcome: string, value: any, retention_ms: unknown, keep?: boolean, hooks?: import("./options.js").Hooks): Promise<Executed<any>>;
    #private;
}
/** Runs work once per key. */
export class Client extends Calls {
    /**
     * Runs `work`, or returns what it returned before. `request` counts by its content: another one with the same key is a
     * Mismatch. A request without a faithful form, or a wrong option, throws a TypeError before the claim.
     * @template T
     * @param {string} operation @param {Key} key @param {unknown} request @param {(run: Run) => T | Promise<T>} work
     * @param {Options} [options] @returns {Promise<Executed<T>>}
     */
    execute<T>(operation: string, key: Key, request: unknown, work: (run: Run) => T | Promise<T>, options?: Options): Promise<Executed<T>>;
    #private;
}
export type Answer = import("./calls.js").Answer;
export type Key = import("./calls.js").Key;
export type Verb = import("./calls.js").Verb;
/**
 * What the work returned, as it comes back from its stored form; whether an earlier run did; the last answer.
 */
export type Executed<T> = {
    value: T;
    replayed: boolean;
    answer: Answer;
};
/**
 * More members of the HTTP API's claim, such as `lease_ms`, `fields` and `label`, and:
 * - `wait_ms`: how long to wait while another caller runs; 30 s.
 * - `mark`: whether the effect may happen as soon as the work begins; true. Else call `run.mark()` before it may.
 * - `rejected`: classes of errors that are final. Others leave the record in doubt, or before the mark release it.
 * - `retryable`: classes of errors, or predicates, that mean that nothing happened. They release the key and are rethrown.
 * - `retention_ms`: how long retries get the result; 24 h, or what the policy says.
 * - `encode`, `decode`: turn the result into what is stored, and that into what the first caller and every retry get.
 */
export type Options = {
    wait_ms?: number;
    mark?: boolean;
    rejected?: Function[];
    retryable?: Retryable | readonly Retryable[];
    retention_ms?: number;
    encode?: (result: any) => unknown;
    decode?: (stored: any) => unknown;
    [x: string]: unknown;
};
export type Retryable = (abstract new (...args: any[]) => unknown) | ((error: any) => unknown);
/**
 * A member of the claim, or a function that makes it from the arguments of each call.
 */
export type PerCall<A extends any[]> = ((this: any, ...args: A) => unknown) | {} | null | undefined;
import { Calls } from "./calls.js";
import { Moment } from "./moment.js";
