export type GiveUp = {
    address: Answer;
    release: () => Promise<Answer>;
    notAfterMs: number;
    until: number;
    backoff: number;
    /**
     * Infinity while a release is under way.
     */
    due: number;
    wasAnswered: boolean;
};
/** The unfinished give-ups of one client. */
export class GiveUps {
    /** Whether new claims must not ask for the mark. */
    get isFull(): boolean;
    /** Begins to call `release`. @param {Answer} address @param {() => Promise<Answer>} release @param {number} notAfterMs */
    add(address: Answer, release: () => Promise<Answer>, notAfterMs: number): void;
    /** Waits until each has been answered once, at most `timeout` milliseconds. @param {number} timeout @returns {Promise<void>} */
    drain(timeout: number): Promise<void>;
    #private;
}
import type { Answer } from "./errors.cjs";
