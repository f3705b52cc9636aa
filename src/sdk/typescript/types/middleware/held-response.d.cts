/** @import { OutgoingHttpHeaders, ServerResponse } from "node:http" */
/** @import { Ending } from "./attempt.cjs" */
/** @import { Message } from "./responses.cjs" */
export class HeldResponse {
    /** @param {ServerResponse} res @param {() => number} onStatus Returns for how many milliseconds to buffer the body. */
    constructor(res: ServerResponse, onStatus: () => number);
    /** The response, once it is complete or cannot be buffered. Undefined if it broke off. @type {Promise<Message | undefined>} */
    message: Promise<Message | undefined>;
    /** How it has ended, which for a stream is after `flush`. @type {Promise<Ending>} */
    ending: Promise<Ending>;
    /** Whether the handler has given all of it. @returns {boolean} */
    get isEnded(): boolean;
    /** Lets a stream count as whole only once it is sent: earlier middleware may commit in `end`. @returns {void} */
    endAtFinish(): void;
    /** The response has begun, and will not be completed. @param {Ending} [ending] @returns {void} */
    breakOff(ending?: Ending): void;
    /** @param {() => void} act @returns {void} */
    afterFlush(act: () => void): void;
    /** Lets the handler see that the client is gone, if it is. @returns {void} */
    revealHangUp(): void;
    /** Sends what is held and all that follows, or else only the replacement. @param {Message} [replacement] @returns {void} */
    flush(replacement?: Message): void;
    /** The first half of `flush`: the bytes. @param {Message} [replacement] @returns {void} */
    passOn(replacement?: Message): void;
    /** The second half of `flush`: the callbacks and events. @returns {void} */
    resume(): void;
    #private;
}
import type { Message } from "./responses.cjs";
import type { Ending } from "./attempt.cjs";
import type { ServerResponse } from "node:http";
