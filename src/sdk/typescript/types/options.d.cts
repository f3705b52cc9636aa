export type ErrorTest = (error: unknown) => Promise<boolean>;
export type Hooks = {
    encode?: (result: any) => unknown;
    decode?: (stored: any) => unknown;
};
export type Recovery = {
    lookUp: (...args: any[]) => unknown;
    after_ms: number;
};
export type Checked = {
    wait_ms: number;
    mark: boolean;
    retention_ms: number | undefined;
    isRejected: ErrorTest;
    isRetryable: ErrorTest;
    hooks: Hooks;
    recovery: Recovery | undefined;
    /**
     * The database, if the work is one transaction.
     */
    transaction: unknown;
    /**
     * The other options.
     */
    claim: Record<string, any>;
};
/** @typedef {(error: unknown) => Promise<boolean>} ErrorTest */
/** @typedef {{ encode?: (result: any) => unknown, decode?: (stored: any) => unknown }} Hooks */
/** @typedef {{ lookUp: (...args: any[]) => unknown, after_ms: number }} Recovery */
/**
 * @typedef {object} Checked
 * @property {number} wait_ms
 * @property {boolean} mark
 * @property {number | undefined} retention_ms
 * @property {ErrorTest} isRejected
 * @property {ErrorTest} isRetryable
 * @property {Hooks} hooks
 * @property {Recovery | undefined} recovery
 * @property {unknown} transaction The database, if the work is one transaction.
 * @property {Record<string, any>} claim The other options.
 */
/** @param {Record<string, any>} options @returns {Checked} */
export function checkOptions(options: Record<string, any>): Checked;
/** @param {string} name @param {any} value @returns {void} */
export function checkTimeInDoubt(name: string, value: any): void;
/** @param {string} name @param {any} value @returns {void} */
export function checkWholeMs(name: string, value: any): void;
/** A misspelled option must not pass for an absent one. @param {object} leftOver @returns {void} */
export function refuseUnknown(leftOver: object): void;
/** @param {string} name @param {unknown} value @returns {void} */
export function checkDuration(name: string, value: unknown): void;
/** @param {boolean} holds @param {string} name @param {string} expected @returns {void} */
export function demand(holds: boolean, name: string, expected: string): void;
/**
 * Anything that was thrown, as text. Never throws: a message must not keep a claim from ending.
 * @param {unknown} thrown @returns {string}
 */
export function textOf(thrown: unknown): string;
