/** Runs unfinished flows in this process. Any number of workers may run beside each other. */
export class Worker {
    /**
     * `tenant`: it serves this one and those below it; by default, that of each flow. `concurrency`: flows at once; 8.
     * @param {Iterable<(...args: any[]) => Promise<unknown>>} flows @param {{ tenant?: string, concurrency?: number }} [options]
     */
    constructor(flows: Iterable<(...args: any[]) => Promise<unknown>>, options?: {
        tenant?: string;
        concurrency?: number;
    });
    /** Returns at once. The process stays alive until `stop`. @returns {this} */
    start(): this;
    /** Lets running steps end, and waits for that. Their flows are left to other workers. @returns {Promise<void>} */
    stop(): Promise<void>;
    /** @returns {Promise<void>} */
    [Symbol.asyncDispose](): Promise<void>;
    #private;
}
