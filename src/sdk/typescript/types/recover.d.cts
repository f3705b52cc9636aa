/**
 * An attempt that may have had its effect.
 */
export type Doubt = {
    tenant: string;
    operation: string;
    key: Key;
    token: string;
    attempt: number;
    /**
     * The key that the work got for its provider.
     */
    stepKey: string;
    /**
     * When it fell into doubt, by the cluster's clock.
     */
    since: Date;
    /**
     * Absent for a plain key.
     */
    revision?: bigint | undefined;
    /**
     * Only for `recover`.
     */
    checkpoint?: any;
    /**
     * Only for `reconcile`, as are `value` and `releaseReason`.
     */
    label?: string | undefined;
    value?: string | undefined;
    releaseReason?: string | undefined;
};
export type Finding = {
    outcome: "success" | "rejected" | "release";
    result?: unknown;
};
/**
 * Completes the key that the members of a resolve name.
 */
export type Store = (members: Answer, finding: Finding) => Promise<unknown>;
/** @param {Answer} record @returns {Doubt} */
export function doubtOf(record: Answer): Doubt;
/**
 * Undefined if the application does not know. Throws if its lookup fails.
 * @template D @param {(doubt: D) => unknown} lookUp @param {D} doubt @returns {Promise<Finding | undefined>}
 */
export function find<D>(lookUp: (doubt: D) => unknown, doubt: D): Promise<Finding | undefined>;
/** @import { Answer, Calls, Key } from "./calls.cjs" */
/**
 * An attempt that may have had its effect.
 * @typedef {object} Doubt
 * @property {string} tenant
 * @property {string} operation
 * @property {Key} key
 * @property {string} token
 * @property {number} attempt
 * @property {string} stepKey The key that the work got for its provider.
 * @property {Date} since When it fell into doubt, by the cluster's clock.
 * @property {bigint} [revision] Absent for a plain key.
 * @property {any} [checkpoint] Only for `recover`.
 * @property {string} [label] Only for `reconcile`, as are `value` and `releaseReason`.
 * @property {string} [value]
 * @property {string} [releaseReason]
 */
/** @typedef {{ outcome: "success" | "rejected" | "release", result?: unknown }} Finding */
/**
 * Completes the key that the members of a resolve name.
 * @typedef {(members: Answer, finding: Finding) => Promise<unknown>} Store
 */
/**
 * Judges in log time.
 * @param {Answer} record An answer `in_doubt`, or a row. @param {number} after_ms @returns {boolean}
 */
export function isDue({ witness, time_ms, since_ms }: Answer, after_ms: number): boolean;
/**
 * Asks about the doubt that a claim met. Returns whether to claim again: that reply counts, whatever became of the resolve.
 * @param {Calls} calls @param {Answer} claim @param {Answer} answer @param {(doubt: Doubt) => unknown} lookUp @param {Store} store
 * @returns {Promise<boolean>}
 */
export function recover(calls: Calls, claim: Answer, answer: Answer, lookUp: (doubt: Doubt) => unknown, store: Store): Promise<boolean>;
/** @param {Calls} calls @param {Answer} members @param {Finding} finding @param {Store} store @returns {Promise<unknown>} */
export function resolve(calls: Calls, { since_ms, ...members }: Answer, finding: Finding, store: Store): Promise<unknown>;
/**
 * Stores a result as `execute` stores that of its work.
 * @param {Calls} calls @param {number | undefined} retention_ms @param {import("./options.cjs").Hooks} hooks @returns {Store}
 */
export function resultStore(calls: Calls, retention_ms: number | undefined, { encode }: import("./options.cjs").Hooks): Store;
/** @param {any} error Of a resolve. @returns {boolean} */
export function wasResolvedElsewhere(error: any): boolean;
import type { Key } from "./calls.cjs";
import type { Answer } from "./calls.cjs";
import type { Calls } from "./calls.cjs";
