export class OrderCheck {
    /** @param {(req: any) => View} viewOf */
    constructor(viewOf: (req: any) => View);
    /** @returns {void} */
    start(): void;
    /** Notes that a middleware of ours has the request. @param {any} req @returns {void} */
    reach(req: any): void;
    #private;
}
import type { View } from "./guard.cjs";
