export class Turns {
    /** Throws if a step cannot begin now. @param {string} name @returns {void} */
    demandFree(name: string): void;
    /** @template T @param {string} name @param {Promise<T>} running @returns {Promise<T>} What the function gets. */
    take<T>(name: string, running: Promise<T>): Promise<T>;
    /** Waits for a step that is still running. Throws if it has failed, and the function cannot have seen that. @returns {Promise<void>} */
    close(): Promise<void>;
    #private;
}
