/** One nonce. The caller must `close` it. */
export class Claimant {
    /** @param {Calls} calls @param {Marks} marks @param {Answer} claim */
    constructor(calls: Calls, marks: Marks, claim: Answer);
    /** When the last call began, from which its lease counts. */
    sent: Moment;
    /** @type {string} */
    nonce: string;
    /**
     * `granted` or `replayed`. It waits for another holder up to `until`.
     * @param {number} until @param {boolean} mark @returns {Promise<Answer>}
     */
    claim(until: number, mark: boolean): Promise<Answer>;
    /** Gives the nonce up if it may have a marked grant without a holder. @param {boolean} isHeld @returns {void} */
    close(isHeld: boolean): void;
    #private;
}
/** The rules for the marking claim of one nonce, whatever sends it. */
export class Marking {
    /** @param {Marks} marks */
    constructor(marks: Marks);
    /**
     * Sends the claim with the members of a mark; nothing if it must be sent again without them.
     * @param {(members: Answer) => Promise<Answer>} send @param {number} timeoutMs @returns {Promise<Answer | undefined>}
     */
    claim(send: (members: Answer) => Promise<Answer>, timeoutMs: number): Promise<Answer | undefined>;
    get mayHaveGrant(): boolean;
    /**
     * Whether a doubt came from a lost grant to this nonce, which is now released.
     * @param {() => Promise<Answer>} release @returns {Promise<boolean>}
     */
    freesOwnGrant(release: () => Promise<Answer>): Promise<boolean>;
    /** Releases the nonce in the background. @param {Answer} subject @param {() => Promise<Answer>} release @returns {void} */
    giveUp(subject: Answer, release: () => Promise<Answer>): void;
    #private;
}
/** Whether the claims of one client ask for the mark, and those that it has given up. */
export class Marks {
    giveUps: GiveUps;
    get areUsable(): boolean;
    /** This machine's clock is behind. */
    refused(): void;
    #private;
}
import { Moment } from "./moment.cjs";
import type { Answer } from "./calls.cjs";
import type { Calls } from "./calls.cjs";
import { GiveUps } from "./give-ups.cjs";
