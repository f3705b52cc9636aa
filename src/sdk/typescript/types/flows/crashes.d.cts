export type Crash = {
    /**
     * Such as `after psp`.
     */
    place: string;
    /**
     * The plain step that would have needed an operator. The test has given the true verdict.
     */
    stepInDoubt: string | undefined;
};
/**
 * Runs a flow once for each place at which it can crash, finishes it as a worker would, and calls `check`. `call` starts it with a
 * new key each time, itself or through a request. `check` asserts that each effect has happened once. An effect between steps happens
 * twice, so the check fails; the error then names the place, and has that of the check as its cause.
 * @param {(...args: any[]) => Promise<unknown>} flow @param {() => unknown} call @param {(crash: Crash) => unknown} check
 * @returns {Promise<Crash[]>}
 */
export function crashEverywhere(flow: (...args: any[]) => Promise<unknown>, call: () => unknown, check: (crash: Crash) => unknown): Promise<Crash[]>;
