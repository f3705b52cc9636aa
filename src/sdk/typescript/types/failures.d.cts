export type Judged = {
    meaning: "rejected" | "nothing_happened" | "retryable" | "unknown";
    /**
     * What the application threw.
     */
    error: any;
    /**
     * For operators.
     */
    reason: string;
    /**
     * What is stored of a refusal.
     */
    refusal?: unknown;
};
/** @param {any} thrown @param {Pick<import("./options.cjs").Checked, "isRejected" | "isRetryable">} tests @returns {Promise<Judged>} */
export function judge(thrown: any, { isRejected, isRetryable }: Pick<import("./options.cjs").Checked, "isRejected" | "isRetryable">): Promise<Judged>;
/**
 * @typedef {object} Judged
 * @property {"rejected" | "nothing_happened" | "retryable" | "unknown"} meaning
 * @property {any} error What the application threw.
 * @property {string} reason For operators.
 * @property {unknown} [refusal] What is stored of a refusal.
 */
/** @param {any} error @returns {string} */
export function kindOf(error: any): string;
