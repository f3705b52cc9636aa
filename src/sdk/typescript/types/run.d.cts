/**
 * What the work returned, as it comes back from its stored form; whether an earlier run did; the last answer.
 */
export type Executed<T> = {
    value: T;
    replayed: boolean;
    answer: Answer;
};
/** @import { Answer, Calls, Key, Verb } from "./calls.cjs" */
/**
 * What the work returned, as it comes back from its stored form; whether an earlier run did; the last answer.
 * @template T @typedef {{ value: T, replayed: boolean, answer: Answer }} Executed
 */
/** How long the end of a claim is sent again. */
export const OFFERED_MS: 3600000;
/** What work is given: its hold on the claim. */
export class Run {
    /**
     * @internal @param {Calls} calls @param {Answer} claim @param {Answer} grant @param {number | Moment} sent
     * @param {number} [timeout] For each call.
     */
    constructor(calls: Calls, claim: Answer, grant: Answer, sent: number | Moment, timeout?: number);
    /** With the option `transaction`: the open transaction. @type {any} */
    db: any;
    /** That of the claim which was granted. @internal @type {string | undefined} */
    _nonce: string | undefined;
    /** Whether the checkpoint is taken, since it names the flows of a request. @internal */
    _refusesCheckpoints: boolean;
    /** @internal */
    _grant: import("./errors.cjs").Answer;
    /** The owner of the key. @type {string} */
    tenant: string;
    /** The idempotency key. @type {Key} */
    key: Key;
    /** The key to give to a provider: the same for each attempt, and in a doubt. @type {string} */
    stepKey: string;
    /** What is at stake, such as `12.34EUR`, if the claim says so. @type {string | undefined} */
    value: string | undefined;
    /** Rises with each grant of this key: whatever the work writes to can refuse a lower one. Compare it as a BigInt. */
    token: string;
    /** From 1. */
    attempt: number;
    /** Whether an earlier attempt may have had its effect: look before doing it again. */
    priorMark: boolean;
    /** The last `checkpoint` of an earlier attempt. @type {any} */
    lastCheckpoint: any;
    /** That of the claim; undefined for a plain key. */
    revision: bigint | undefined;
    /** The highest revision that has succeeded, if one has. */
    previous: bigint | undefined;
    /** Aborted when the work must stop. Hand it on: `fetch(url, { signal: run.signal })`. */
    get signal(): AbortSignal;
    /**
     * Keeps a value, at most 4 KiB, from which a next attempt can go on. Throws LostLease, or a TypeError if it has no form.
     * @param {unknown} point
     */
    checkpoint(point: unknown): Promise<void>;
    /** @internal @param {Buffer} checkpoint @returns {Promise<void>} */
    _storeCheckpoint(checkpoint: Buffer): Promise<void>;
    /** From here on the effect may have happened; for `execute` with `mark: false`. Throws LostLease. */
    mark(): Promise<void>;
    /** Whether the work itself has asked for a mark or a checkpoint. @internal */
    get _hasBegun(): boolean;
    /** The members of its claim. @internal */
    get _claim(): import("./errors.cjs").Answer;
    /** For how many more milliseconds the work may act. @internal */
    get _leaseLeft(): number;
    /** @internal @param {Verb} verb @param {Answer} members @param {number} [timeout_ms] */
    _call(verb: Verb, members: Answer, timeout_ms?: number): Promise<import("./errors.cjs").Answer>;
    /** Begins to hold the claim: with the mark, or with a lease that is fresh. @internal @param {boolean} mark */
    _begin(mark: boolean): Promise<void>;
    /** Lets the lease run out, which aborts the signal. @internal */
    _stopRenewing(): void;
    /** @internal */
    _over(): void;
    /** @internal @param {Verb} verb @param {Answer} members @returns {Promise<Answer>} */
    _end(verb: Verb, members: Answer): Promise<Answer>;
    /**
     * Ends the claim without a result. Where it is not known whether the mark is kept, that shows when the lease ends.
     * @internal @param {string} why @param {boolean} [nothingHappened]
     */
    _release(why: string, nothingHappened?: boolean): Promise<void>;
    /** Ends the claim in doubt, with or without a mark. @internal @param {string} why */
    _leaveInDoubt(why: string): Promise<void>;
    /**
     * @internal @param {string} outcome @param {any} value @param {unknown} retention_ms
     * @param {import("./options.cjs").Hooks} [hooks] @returns {Promise<Executed<any>>}
     */
    _complete(outcome: string, value: any, retention_ms: unknown, keep?: boolean, hooks?: import("./options.cjs").Hooks): Promise<Executed<any>>;
    /**
     * Completes the claim with a refusal, and returns the error for the caller.
     * @internal @param {unknown} refusal @param {unknown} retention_ms @param {unknown} cause @returns {Promise<Rejected>}
     */
    _reject(refusal: unknown, retention_ms: unknown, cause: unknown): Promise<Rejected>;
    #private;
}
import type { Answer } from "./calls.cjs";
import type { Key } from "./calls.cjs";
import type { Verb } from "./calls.cjs";
import { Rejected } from "./errors.cjs";
import type { Calls } from "./calls.cjs";
import { Moment } from "./moment.cjs";
