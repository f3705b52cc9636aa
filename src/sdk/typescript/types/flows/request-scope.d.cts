export class RequestScope {
    /** @param {import("../run.cjs").Run} run */
    constructor(run: import("../run.cjs").Run);
    /** @type {string | undefined} */
    caller: string | undefined;
    calledFlows: CalledFlows;
    /** Follows `handle` across `await` and timers. @template T @param {() => T} handle @returns {T} */
    enter<T>(handle: () => T): T;
    /** Why a flow has not ended. The client hears of it, whatever the handler answers. @returns {HapaxError | undefined} */
    get unfinished(): HapaxError | undefined;
    /** Counts a flow as unfinished from its call: the handler may stop waiting. @template T @param {Promise<T>} call @returns {Promise<T>} */
    watch<T>(call: Promise<T>): Promise<T>;
    /** The key and the members of the claim for a flow without a key. @param {string} operation */
    lendTo(operation: string): {
        key: import("../calls.cjs").Key;
        members: any;
    };
    #private;
}
/** @returns {RequestScope | undefined} */
export function requestScope(): RequestScope | undefined;
import { CalledFlows } from "./called-flows.cjs";
import { HapaxError } from "../errors.cjs";
