export type ReadOptions = import("../options.cjs").Hooks;
/**
 * `rejected`: classes of errors that are a final refusal.
 */
export type TransactionOptions = ReadOptions & {
    rejected?: Function[];
};
/**
 * - `repeat_within_ms`: for how long the provider takes the step's key again without a second effect.
 * - `lookup`: asks the provider about the step's key. It returns the result, or throws `Reject` or `NothingHappened`.
 * - `lookup_after_ms`: how long a call can be on its way. Each of the two needs the other.
 * - `retryable`: classes of errors, or predicates, that prove that this call had no effect.
 */
export type StepOptions = TransactionOptions & {
    repeat_within_ms?: number;
    lookup?: (key: string) => unknown;
    lookup_after_ms?: number;
    retryable?: import("../client.cjs").Retryable | readonly import("../client.cjs").Retryable[];
};
export type Step = {
    /**
     * The members for the node.
     */
    begin: {
        name: string;
        kind: Kind;
        repeat_within_ms?: number;
        lookup_after_ms?: number;
    };
    work: (...args: any[]) => unknown;
    options: import("../options.cjs").Checked;
    lookup?: ((key: string) => unknown) | undefined;
    database?: import("./databases.cjs").Transactions | undefined;
};
export type Kind = "step" | "transaction" | "read";
/** @typedef {import("../options.cjs").Hooks} ReadOptions */
/** `rejected`: classes of errors that are a final refusal. @typedef {ReadOptions & { rejected?: Function[] }} TransactionOptions */
/**
 * - `repeat_within_ms`: for how long the provider takes the step's key again without a second effect.
 * - `lookup`: asks the provider about the step's key. It returns the result, or throws `Reject` or `NothingHappened`.
 * - `lookup_after_ms`: how long a call can be on its way. Each of the two needs the other.
 * - `retryable`: classes of errors, or predicates, that prove that this call had no effect.
 * @typedef {TransactionOptions & {
 *   repeat_within_ms?: number, lookup?: (key: string) => unknown, lookup_after_ms?: number,
 *   retryable?: import("../client.cjs").Retryable | readonly import("../client.cjs").Retryable[]
 * }} StepOptions
 */
/**
 * @typedef {object} Step
 * @property {{ name: string, kind: Kind, repeat_within_ms?: number, lookup_after_ms?: number }} begin The members for the node.
 * @property {(...args: any[]) => unknown} work
 * @property {import("../options.cjs").Checked} options
 * @property {(key: string) => unknown} [lookup]
 * @property {import("./databases.cjs").Transactions} [database]
 */
/** @typedef {"step" | "transaction" | "read"} Kind */
/**
 * @param {Kind} kind @param {string} name @param {Step["work"]} work @param {StepOptions} [given] @param {unknown} [database]
 * @returns {Step}
 */
export function checkStep(kind: Kind, name: string, work: Step["work"], given?: StepOptions, database?: unknown): Step;
