/**
 * More members of the HTTP API's claim, such as `lease_ms`, `fields` and `label`, and:
 * - `wait_ms`: how long to wait while another caller runs; 30 s.
 * - `mark`: whether the effect may happen as soon as the work begins; true. Else call `run.mark()` before it may.
 * - `rejected`: classes of errors that are final. Others leave the record in doubt, or before the mark release it.
 * - `retryable`: classes of errors, or predicates, that mean that nothing happened. They release the key and are rethrown.
 * - `retention_ms`: how long retries get the result; 24 h, or what the policy says.
 * - `encode`, `decode`: turn the result into what is stored, and that into what the first caller and every retry get.
 * - `recover`: looks up what became of an attempt in doubt. It returns the result, or throws `Reject` or `NothingHappened`.
 * - `recover_after_ms`: how long a key is in doubt before `recover` is asked. Each of the two needs the other.
 * - `revision`: makes the key name an entity that only moves forwards. A revision that it has passed throws `Superseded`.
 * - `expect`: the revision that the entity must be at, else `RevisionConflict`; null for any.
 * - `first_sent`: the time of the first attempt, the same for every retry. `first_sent_from: "key"` takes it from the key.
 * - `queued_at`: a broker's timestamp of the message; null for none. One that is older than the memory of keys is in doubt.
 * - `repeat_within_ms`: the work is one call that gives `run.stepKey` to its provider. For so long, it runs again instead of a doubt.
 * - `transaction`: the work is one transaction of this database, `run.db`. It commits once, and is never in doubt.
 */
export type Options<A extends any[] = any[]> = {
    recover?: (this: any, doubt: Doubt, ...args: A) => unknown;
    recover_after_ms?: number;
    revision?: Revision | ((this: any, ...args: A) => Revision);
    expect?: Revision | null | ((this: any, ...args: A) => Revision | null);
    first_sent?: Time | ((this: any, ...args: A) => Time);
    first_sent_from?: "key";
    queued_at?: Time | null | ((this: any, ...args: A) => Time | null);
    repeat_within_ms?: number;
    transaction?: AnyDatabase;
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
/** Runs work once per key. */
export class Client extends Calls {
    /** @internal */
    _marks: Marks;
    /**
     * Makes `close` wait for work.
     * @internal
     * @template T @param {Promise<T>} running @param {string} address @returns {Promise<T>}
     */
    _closeAfter<T>(running: Promise<T>, address: string): Promise<T>;
    /**
     * Runs `work`, or returns what it returned before. `request` counts by its content: another one with the same key is a
     * Mismatch. A request without a faithful form, or a wrong option, throws a TypeError before the claim.
     * @template T
     * @param {string} operation @param {Key} key @param {unknown} request @param {(run: Run) => T | Promise<T>} work
     * @param {Options} [options] @returns {Promise<Executed<T>>}
     */
    execute<T>(operation: string, key: Key, request: unknown, work: (run: Run) => T | Promise<T>, options?: Options): Promise<Executed<T>>;
    /**
     * The members of a claim. The request is copied before this returns its promise.
     * @internal @param {string} operation @param {Key} key @param {unknown} request @param {Checked} checked @returns {Promise<Answer>}
     */
    _claimOf(operation: string, key: Key, request: unknown, checked: Checked): Promise<Answer>;
    /**
     * Claims, and returns the stored result or that of `act`, which must end the claim. It runs the application's code in `asOwner`.
     * @internal @template {Run} R
     * @param {Answer} claim @param {Checked} checked @param {new (...args: ConstructorParameters<typeof Run>) => R} kind
     * @param {(run: R, asOwner: <T>(work: () => Promise<T>) => Promise<T>) => Promise<Executed<any>>} act
     * @returns {Promise<Executed<any>>}
     */
    _hold<R extends Run>(claim: Answer, checked: Checked, kind: new (...args: ConstructorParameters<typeof Run>) => R, act: (run: R, asOwner: <T>(work: () => Promise<T>) => Promise<T>) => Promise<Executed<any>>): Promise<Executed<any>>;
    /**
     * Resolves the keys of an operation that have been in doubt for `after_ms`, in this tenant and those below it. `lookUp` answers
     * as `recover` does, or with a Response for the key of a middleware. Throws only if the keys cannot be listed.
     * @param {string} operation @param {(doubt: Doubt) => unknown} lookUp @param {import("./reconcile.cjs").Options} options
     * @returns {Promise<import("./reconcile.cjs").Reconciled>}
     */
    reconcile(operation: string, lookUp: (doubt: Doubt) => unknown, options: import("./reconcile.cjs").Options): Promise<import("./reconcile.cjs").Reconciled>;
    /**
     * Deletes the rows in `hapax_steps` that no attempt can need any more, and returns their number. Call it daily.
     * @param {AnyDatabase} database @returns {Promise<number>}
     */
    prune(database: AnyDatabase): Promise<number>;
    /**
     * Waits at most `timeout_ms` for running work, also that of a middleware with this client, and for the first release of each
     * claim that was given up. Call it before `process.exit`.
     * @returns {Promise<void>}
     */
    close(): Promise<void>;
    #private;
}
/** The client of wrappers and middleware that were given none. It reads the environment at its first use. */
export function defaultClient(): Client;
/** @param {Client | undefined} client @returns {void} */
export function setDefaultClient(client: Client | undefined): void;
/**
 * A function whose calls run once per key. `key` is called with its arguments; `work` is given the run before them. All arguments
 * are compared, unless `request` chooses. `revision`, `expect`, `tenant`, `value`, `trace`, `label`, `queued_at`, `first_sent` and
 * `first_sent_ms` may be functions of the arguments, too. All of them get the caller's `this`, as does `recover`, which is given
 * the doubt before the arguments. The other options are those of `execute`.
 * @template {any[]} A @template T
 * @param {string} operation
 * @param {Options<A> & {
 *   key: (this: any, ...args: A) => Key, request?: (this: any, ...args: A) => unknown, client?: Client,
 *   tenant?: PerCall<A>, value?: PerCall<A>, trace?: PerCall<A>, label?: PerCall<A>, first_sent_ms?: PerCall<A>
 * }} options
 * @param {(this: any, run: Run, ...args: A) => T | Promise<T>} work @returns {(...args: A) => Promise<T>}
 */
export function idempotent<A extends any[], T>(operation: string, { key, request, client, ...options }: Options<A> & {
    key: (this: any, ...args: A) => Key;
    request?: (this: any, ...args: A) => unknown;
    client?: Client;
    tenant?: PerCall<A>;
    value?: PerCall<A>;
    trace?: PerCall<A>;
    label?: PerCall<A>;
    first_sent_ms?: PerCall<A>;
}, work: (this: any, run: Run, ...args: A) => T | Promise<T>): (...args: A) => Promise<T>;
import type { Doubt } from "./recover.cjs";
import type { Revision } from "./revisions.cjs";
import type { Time } from "./first-sent.cjs";
import type { AnyDatabase } from "./flows/databases.cjs";
import { Calls } from "./calls.cjs";
import { Marks } from "./marking.cjs";
import type { Key } from "./calls.cjs";
import { Run } from "./run.cjs";
import type { Executed } from "./run.cjs";
import type { Checked } from "./options.cjs";
import type { Answer } from "./calls.cjs";
