/**
 * Runs the work, and ends its claim.
 * @param {import("../run.cjs").Run} run @param {import("./databases.cjs").Transactions} database @param {() => Promise<unknown>} call
 * @param {import("../options.cjs").Checked} options @returns {Promise<import("../run.cjs").Executed<any>>}
 */
export function performTransaction(run: import("../run.cjs").Run, database: import("./databases.cjs").Transactions, call: () => Promise<unknown>, options: import("../options.cjs").Checked): Promise<import("../run.cjs").Executed<any>>;
