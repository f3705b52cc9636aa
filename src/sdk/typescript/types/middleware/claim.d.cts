/**
 * With `answer`, send that and do not run the handler. Otherwise run it: as `attempt`, or unprotected if there is none.
 */
export type Admission = {
    answer?: import("./responses.cjs").Message;
    attempt?: Attempt;
};
/**
 * @param {import("../client.cjs").Client} calls @param {Settings} settings @param {Answer} members
 * @param {() => Answer} http Makes the request anew for each call, so that no copy of the body outlives it.
 * @param {(doubt: import("../recover.cjs").Doubt) => unknown} lookUp @returns {Promise<Admission>}
 */
export function claim(calls: import("../client.cjs").Client, settings: Settings, members: Answer, http: () => Answer, lookUp: (doubt: import("../recover.cjs").Doubt) => unknown): Promise<Admission>;
import { Attempt } from "./attempt.cjs";
import type { Settings } from "./options.cjs";
import type { Answer } from "../calls.cjs";
