export class CalledFlows {
    /** @param {import("../run.cjs").Run} run */
    constructor(run: import("../run.cjs").Run);
    /** Whether the request's response is stored. No retry runs the handler then. @type {Promise<boolean>} */
    isStored: Promise<boolean>;
    /** Whether an earlier attempt has called a flow. */
    hasEarlier: boolean;
    /**
     * Names the flow of a claim, which must not be sent before this has succeeded. Throws Unavailable.
     * @param {import("../calls.cjs").Answer} claim @param {string} clientTenant @returns {Promise<void>}
     */
    add(claim: import("../calls.cjs").Answer, clientTenant: string): Promise<void>;
    #private;
}
