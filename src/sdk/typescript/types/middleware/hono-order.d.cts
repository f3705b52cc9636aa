export type Route = {
    method: string;
    path: string;
    handler: Function;
};
export class OrderCheck {
    /** @param {(c: Context) => View} viewOf */
    constructor(viewOf: (c: Context) => View);
    /** @param {Function} middleware @param {Guard} guard @returns {void} */
    add(middleware: Function, guard: Guard): void;
    /** Wraps the class of this context. @param {Context} context @returns {undefined} */
    wrap(context: Context): undefined;
    #private;
}
/** Whether it is a route, and not middleware for many. @param {Route} route @returns {boolean} */
export function isRoute({ method, path }: Route): boolean;
/**
 * The routes that match the request. `hono/route` would know only the requests of its own copy of Hono, by a symbol.
 * @param {{ req: any }} c @returns {Route[]}
 */
export function routesOf({ req }: {
    req: any;
}): Route[];
/** @import { Context } from "hono" */
/** @import { Guard, View } from "./guard.cjs" */
/** @typedef {{ method: string, path: string, handler: Function }} Route */
/** `app.route` wraps the handlers of an application with its own `onError`. @param {any} handler @returns {Function} */
export function unwrapped(handler: any): Function;
import type { Guard } from "./guard.cjs";
import type { Context } from "hono";
import type { View } from "./guard.cjs";
