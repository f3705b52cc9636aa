export type Work = {
    name: string;
    key: string;
    work: (db: unknown) => Promise<unknown>;
    options: import("../options.cjs").Checked;
};
/** A row was committed without an outcome, so a part of its work may have been. */
export class BrokenRow extends Error {
}
/** One attempt at a transaction. */
export class Once {
    /**
     * @param {Transactions} database @param {import("../run.cjs").Run} run @param {Work} step
     * @param {import("./crash-points.cjs").Plan} [plan]
     */
    constructor(database: Transactions, run: import("../run.cjs").Run, step: Work, plan?: import("./crash-points.cjs").Plan);
    /**
     * Throws the database's error if the outcome is unknown, and Mismatch or BrokenRow for a row that cannot be used.
     * @returns {Promise<{ end: End, cause: unknown }>}
     */
    run(): Promise<{
        end: End;
        cause: unknown;
    }>;
    #private;
}
import { End } from "./ends.cjs";
import type { Transactions } from "./databases.cjs";
