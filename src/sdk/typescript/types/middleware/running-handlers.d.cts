export class RunningHandlers {
    /** @returns {boolean} */
    get isEmpty(): boolean;
    /** Calls a handler, and passes its result or error on. @param {() => unknown} handle @param {() => void} onError @returns {unknown} */
    call(handle: () => unknown, onError: () => void): unknown;
    /** Also waits for handlers that begin meanwhile. @returns {Promise<void>} */
    finished(): Promise<void>;
    #private;
}
