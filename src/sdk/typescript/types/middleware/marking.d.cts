/**
 * As `callNode`, with a new nonce. A grant that it returns must get a holder.
 * @param {Client} client @param {Answer} members @param {boolean} mark @returns {Promise<Answer>}
 */
export function claimOnce(client: Client, members: Answer, mark: boolean): Promise<Answer>;
import type { Client } from "../client.cjs";
import type { Answer } from "../calls.cjs";
