/**
 * Claims with a new nonce. A grant that it returns must get a holder. After an error that `passes`, the request runs
 * unprotected, so its claim is not given up.
 * @param {Client} client @param {Answer} members @param {boolean} mark @param {(error: any) => boolean} passes @returns {Promise<Answer>}
 */
export function claimOnce(client: Client, members: Answer, mark: boolean, passes: (error: any) => boolean): Promise<Answer>;
import type { Client } from "../client.cjs";
import type { Answer } from "../calls.cjs";
