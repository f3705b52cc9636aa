/** @import { Reply } from "./failover.cjs" */
/** The sends of one call. */
export class Sends {
    get mayHaveEffect(): boolean;
    /** `send` gives undefined if it sent nothing. @template {Reply | undefined} T @param {() => Promise<T>} send @returns {Promise<T>} */
    count<T extends Reply | undefined>(send: () => Promise<T>): Promise<T>;
    #private;
}
import type { Reply } from "./failover.cjs";
