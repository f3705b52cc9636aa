export type Answer = import("./errors.cjs").Answer;
export type Form = import("./json.cjs").Form;
/**
 * Whether it is one of the `missing` values, or has only such members.
 * @param {any} value @param {unknown[]} [missing] @param {unknown[]} [ancestors] @returns {boolean}
 */
export function isBlank(value: any, missing?: unknown[], ancestors?: unknown[]): boolean;
/**
 * Throws for a request that would equal every other one, as a misspelt member makes it.
 * @param {Answer} members @returns {void}
 */
export function checkCompared({ request, fingerprint }: Answer): void;
/**
 * The members `request`, `fields`, `fingerprint` and `types` to send. The request is copied before this returns its promise, so
 * that later changes to it do not count.
 * @param {Answer} members @returns {Promise<Answer>}
 */
export function requestMembers({ request, fields, fingerprint }: Answer): Promise<Answer>;
