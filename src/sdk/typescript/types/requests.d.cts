export type Answer = import("./errors.cjs").Answer;
export type Form = import("./json.cjs").Form;
/**
 * The members `request`, `fields` and `fingerprint` to send. The request is copied before this returns its promise, so that
 * later changes to it do not count.
 * @param {Answer} members @returns {Promise<Answer>}
 */
export function requestMembers({ operation, request, fields, fingerprint }: Answer): Promise<Answer>;
