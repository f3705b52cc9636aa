export type Turn = {
    name: string;
    result: Watched<any>;
    over: Promise<unknown>;
    isOver: boolean;
    failure?: ErrorOptions;
};
export class Turns {
    /** Throws if a step cannot begin now. @param {string} name @returns {void} */
    demandFree(name: string): void;
    /** @template T @param {string} name @param {Promise<T>} running @returns {Promise<T>} What the function gets. */
    take<T>(name: string, running: Promise<T>): Promise<T>;
    /**
     * Waits for a step that is still running, and returns its name. Throws if nothing has awaited it, or a failure before.
     * @returns {Promise<string | undefined>}
     */
    close(): Promise<string | undefined>;
    #private;
}
/** @typedef {{ name: string, result: Watched<any>, over: Promise<unknown>, isOver: boolean, failure?: ErrorOptions }} Turn */
/** A promise that knows whether anybody waits for it. @template T @extends {Promise<T>} */
declare class Watched<T> extends Promise<T> {
    isAwaited: boolean;
}
export {};
