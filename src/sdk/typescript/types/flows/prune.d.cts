/** @import { Answer, Calls } from "../calls.cjs" */
/** Returns how many it has deleted. @param {Calls} calls @param {import("./databases.cjs").Transactions} database @returns {Promise<number>} */
export function prune(calls: Calls, database: import("./databases.cjs").Transactions): Promise<number>;
import type { Calls } from "../calls.cjs";
