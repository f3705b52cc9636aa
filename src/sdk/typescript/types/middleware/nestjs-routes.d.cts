export type Options = import("./options.cjs").Options<any>;
export class Routes {
    /** Throws if the options of a handler are wrong. @param {any} app @param {Options} options */
    constructor(app: any, options: Options);
    /** The largest `request_bytes` of any handler. */
    requestBytesMax: number;
    /** Undefined if the handler is exempt. @param {Function} controller @param {Function} handler @returns {Guard | undefined} */
    guardOf(controller: Function, handler: Function): Guard | undefined;
    #private;
}
/** Whether it has `@Sse()`. @param {Function} handler @returns {boolean} */
export function isSse(handler: Function): boolean;
/**
 * @param {Function} target A controller or a handler. @param {Partial<Options> | false} options
 * @param {object} interceptor Is added to the target's own. @returns {void}
 */
export function setOptions(target: Function, options: Partial<Options> | false, interceptor: object): void;
import { Guard } from "./guard.cjs";
