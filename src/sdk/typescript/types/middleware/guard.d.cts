/**
 * A request, as each framework presents it.
 */
export type View = {
    /**
     * What the application's functions are given.
     */
    request: () => any;
    /**
     * The same, but reading a body that is not parsed yet throws.
     */
    strictRequest?: (() => any) | undefined;
    /**
     * As sent.
     */
    method: string;
    /**
     * The method after an override that the framework has applied.
     */
    runsAs?: string | undefined;
    host: string;
    /**
     * As sent, with the prefix of any router.
     */
    target: string;
    isHttp2: boolean;
    /**
     * Its lines.
     */
    header: (name: string) => string[];
    /**
     * Of the path, decoded.
     */
    parameter: (name: string) => unknown;
    body: (limit: number) => Promise<import("./request-body.cjs").Body>;
};
/** One middleware, with its options. */
export class Guard {
    /** @param {import("./options.cjs").Options<any>} options */
    constructor(options: import("./options.cjs").Options<any>);
    /** @type {import("./operations.cjs").Use} */
    use: import("./operations.cjs").Use;
    /** The largest body. @returns {number} */
    get requestBytes(): number;
    /** @param {View} view @returns {boolean} */
    covers(view: View): boolean;
    /** Whether it covers a request that may have a key. @param {View} view @returns {boolean} */
    wouldClaim(view: View): boolean;
    /** Whether `admit` may read the body. @param {View} view @returns {boolean} */
    needsBody(view: View): boolean;
    /** Notes that a handler gets this request. @param {object} request @param {Attempt} attempt @returns {void} */
    attach(request: object, attempt: Attempt): void;
    /**
     * Whether the request already runs under a claim. Throws if this middleware's options would be ignored because of that.
     * @param {View} view @returns {boolean}
     */
    isNested(view: View): boolean;
    /** For a request that it covers. @param {View} view @returns {Promise<Admission>} */
    admit(view: View): Promise<Admission>;
    /** Gives a refusal the application's format. @param {View} view @param {Message} message @returns {Promise<Message>} */
    format(view: View, message: Message): Promise<Message>;
    #private;
}
/** @param {object} request @returns {Attempt | undefined} */
export function attemptOf(request: object): Attempt | undefined;
/**
 * The claim under which a handler runs, with its key, token, signal and checkpoints. Undefined if the request is not protected.
 * @param {object} request As the handler got it; in Hono, the context. @returns {Run | undefined}
 */
export function runOf(request: object): Run | undefined;
import type { Attempt } from "./attempt.cjs";
import type { Admission } from "./claim.cjs";
import type { Message } from "./responses.cjs";
import type { Run } from "../run.cjs";
