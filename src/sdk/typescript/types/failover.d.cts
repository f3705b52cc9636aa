export type Answer = import("./errors.cjs").Answer;
export type Reply = {
    status: number;
    answer: Answer;
    leader?: number;
};
export type Exchange = (node: number, holdLeft: number, stop: Stop) => Promise<Reply>;
export type Outcome = {
    node: number;
    reply?: Reply;
    failure?: string;
    isMistake?: boolean;
};
/** The nodes of one client, by number. */
export class Failover {
    /** @param {number} count */
    constructor(count: number);
    /**
     * The first reply with a status other than 503 and 504. Throws Unavailable after `hold` and `timeout` milliseconds.
     * @param {Exchange} exchange @param {number} timeout @param {number} hold @returns {Promise<Reply>}
     */
    ask(exchange: Exchange, timeout: number, hold: number): Promise<Reply>;
    #private;
}
import { Stop } from "./stop.cjs";
