export type Post = (node: number, body: string, stop: Stop, traceparent: string | null) => Promise<Reply>;
/**
 * With `isLeftOut`, the batch did not take the call, which must be sent alone.
 */
export type Part = Reply & {
    isLeftOut: boolean;
};
export type Call = {
    text: string;
    bytes: number;
    stop: Stop;
    timeout: number;
    resolve: (part: Part | undefined) => void;
    reject: (error: unknown) => void;
};
/** The batches of one client. */
export class Batches {
    /** @param {Post} post */
    constructor(post: Post);
    /**
     * The call's part of a batch; undefined if it is large or has no company, and was not sent. Rejects after `timeout`.
     * @param {{ node: number, traceparent: string | null, verb: string, body: string, stop: Stop, timeout: number }} call
     * @returns {Promise<Part | undefined>}
     */
    send({ node, traceparent, verb, body, stop, timeout }: {
        node: number;
        traceparent: string | null;
        verb: string;
        body: string;
        stop: Stop;
        timeout: number;
    }): Promise<Part | undefined>;
    #private;
}
import { Stop } from "./stop.cjs";
import type { Reply } from "./failover.cjs";
