/** @import { Guard } from "./guard.cjs" */
/** Holds the guard on a middleware. Instrumentation that wraps a handler copies its properties. */
export const GUARD: "hapaxGuard";
/** Throws unless the middleware with `recover` is on one route, with an operation of its own. @param {any} req @param {Guard} guard */
export function checkRecover(req: any, guard: Guard): void;
/** @param {any} layer @returns {Guard | undefined} */
export function guardOf(layer: any): Guard | undefined;
/** The class of a router's layers, with its methods. @param {any} router @returns {{ prototype: any, names: string[] } | undefined} */
export function layerKindOf(router: any): {
    prototype: any;
    names: string[];
} | undefined;
/** Undefined for anything but an application with routes. @param {any} app @returns {any} */
export function routerOf(app: any): any;
import type { Guard } from "./guard.cjs";
