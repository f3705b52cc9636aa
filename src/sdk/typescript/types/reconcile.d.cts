export type Options = {
    /**
     * How long a key is in doubt before it is looked up.
     */
    after_ms: number;
    /**
     * By default, the client's.
     */
    tenant?: string | undefined;
    /**
     * As for `execute`.
     */
    retention_ms?: number | undefined;
    /**
     * As for `execute`. With it, a Response is a result like any other.
     */
    encode?: ((result: any) => unknown) | undefined;
    /**
     * How a Response is stored: `keep_headers`, `outcomes` and so on.
     */
    route?: import("./middleware/route.cjs").Route | undefined;
};
export type Resolution = "completed" | "released" | "unknown" | "not_due" | "changed" | "failed";
/**
 * Numbers of keys. Those in `changed` were resolved by another caller meanwhile.
 * The work of `released_keys` has not happened, and nothing starts it again by itself. That property is not enumerable.
 */
export type Reconciled = Record<Resolution, number> & {
    readonly released_keys: Doubt[];
};
/** @import { Answer, Calls } from "./calls.cjs" */
/** @import { Doubt, Store } from "./recover.cjs" */
/**
 * @typedef {object} Options
 * @property {number} after_ms How long a key is in doubt before it is looked up.
 * @property {string} [tenant] By default, the client's.
 * @property {number} [retention_ms] As for `execute`.
 * @property {(result: any) => unknown} [encode] As for `execute`. With it, a Response is a result like any other.
 * @property {import("./middleware/route.cjs").Route} [route] How a Response is stored: `keep_headers`, `outcomes` and so on.
 */
/** @typedef {"completed" | "released" | "unknown" | "not_due" | "changed" | "failed"} Resolution */
/**
 * Numbers of keys. Those in `changed` were resolved by another caller meanwhile.
 * The work of `released_keys` has not happened, and nothing starts it again by itself. That property is not enumerable.
 * @typedef {Record<Resolution, number> & { readonly released_keys: Doubt[] }} Reconciled
 */
/**
 * @param {Calls} calls @param {string} operation @param {(doubt: Doubt) => unknown} lookUp @param {Options} options
 * @returns {Promise<Reconciled>}
 */
export function reconcile(calls: Calls, operation: string, lookUp: (doubt: Doubt) => unknown, options: Options): Promise<Reconciled>;
import type { Doubt } from "./recover.cjs";
import type { Calls } from "./calls.cjs";
