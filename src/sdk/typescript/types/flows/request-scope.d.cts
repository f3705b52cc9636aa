export class RequestScope {
    /** @param {import("../run.cjs").Run} run */
    constructor(run: import("../run.cjs").Run);
    /** @type {string | undefined} */
    caller: string | undefined;
    /** Why a flow has not ended. The client hears of it, whatever the handler answers. @type {import("../errors.cjs").HapaxError | undefined} */
    unfinished: import("../errors.cjs").HapaxError | undefined;
    /** Follows `handle` across `await` and timers. @template T @param {() => T} handle @returns {T} */
    enter<T>(handle: () => T): T;
    /** The key and the members of the claim for a flow without a key. @param {string} operation */
    lendTo(operation: string): {
        key: import("../calls.cjs").Key;
        members: any;
    };
    #private;
}
/** @returns {RequestScope | undefined} */
export function requestScope(): RequestScope | undefined;
