/** What the function of a flow is given: its hold on the claim, and its steps. */
export class FlowRun extends Run {
    /** That of the request, if the flow has taken a request's key. @type {string | undefined} */
    caller: string | undefined;
    /** To be stored with the first step. @internal @type {Raw | undefined} */
    _arguments: Raw | undefined;
    /** That of the worker which runs it. @internal @type {AbortSignal | undefined} */
    _stopping: AbortSignal | undefined;
    /** @internal @type {import("./crash-points.cjs").Plan | undefined} */
    _plan: import("./crash-points.cjs").Plan | undefined;
    /** When the flow was first granted. New code can tell old flows by it. @returns {Date} */
    get started(): Date;
    /**
     * An effect outside your database. `work` gets the key for the provider. A later attempt gets the stored result, or `Rejected`.
     * Throws `TryAgain` if nothing happened.
     * @template T @param {string} name @param {(key: string) => T} work @param {StepOptions} [options] @returns {Promise<Awaited<T>>}
     */
    step<T>(name: string, work: (key: string) => T, options?: StepOptions): Promise<Awaited<T>>;
    /**
     * An effect in your database, which commits once. `work` gets the open transaction, and must neither commit nor roll it back.
     * @template {AnyDatabase} D @template T
     * @param {string} name @param {D} database @param {(db: TransactionOf<D>) => T} work @param {TransactionOptions} [options]
     * @returns {Promise<Awaited<T>>}
     */
    transaction<D extends AnyDatabase, T>(name: string, database: D, work: (db: TransactionOf<D>) => T, options?: TransactionOptions): Promise<Awaited<T>>;
    /**
     * A value that may change, such as a query, the time or a random id. It stays the same once a later step has begun.
     * @template T @param {string} name @param {() => T} work @param {ReadOptions} [options] @returns {Promise<Awaited<T>>}
     */
    read<T>(name: string, work: () => T, options?: ReadOptions): Promise<Awaited<T>>;
    /**
     * Runs the function, and ends the claim.
     * @internal @param {() => Promise<unknown>} work @param {Checked} options @returns {Promise<import("../run.cjs").Executed<any>>}
     */
    _perform(work: () => Promise<unknown>, options: Checked): Promise<import("../run.cjs").Executed<any>>;
    /** Stops the attempt for a mistake in the code, also if the function catches that. @internal @param {any} error @returns {Error} */
    _block(error: any): Error;
    #private;
}
import { Run } from "../run.cjs";
import { Raw } from "../json.cjs";
import type { StepOptions } from "./steps.cjs";
import type { AnyDatabase } from "./databases.cjs";
import type { TransactionOf } from "./databases.cjs";
import type { TransactionOptions } from "./steps.cjs";
import type { ReadOptions } from "./steps.cjs";
import type { Checked } from "../options.cjs";
