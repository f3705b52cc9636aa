export class Stop {
    /** @type {Error | undefined} */
    reason: Error | undefined;
    /** Whatever the try waits for now. @type {((reason: Error) => void) | undefined} */
    listener: ((reason: Error) => void) | undefined;
    /** @param {Error} reason @returns {void} */
    stop(reason: Error): void;
    /** @returns {void} */
    throwIfStopped(): void;
}
