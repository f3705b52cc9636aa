/** The options of each handler of a NestJS application. */
"use strict";
const { demand } = require("../options.cjs");
const { Guard } = require("./guard.cjs");
const { mergeOptions } = require("./options.cjs");

/** @typedef {import("./options.cjs").Options<any>} Options */

const OPTIONS_KEY = "hapax:options";
/** NestJS loads `reflect-metadata`, which adds these. @type {{ getMetadata: Function, defineMetadata: Function }} */
const metadata = /** @type {any} */ (Reflect);

class Routes {
  #options;
  /** @type {Map<Function, Map<Function, Guard | undefined>>} */ #guards = new Map();
  /** The largest `request_bytes` of any handler. */
  requestBytesMax;

  /** Throws if the options of a handler are wrong. @param {any} app @param {Options} options */
  constructor(app, options) {
    this.#options = { ...options, strict: options?.strict ?? true };
    this.requestBytesMax = new Guard(this.#options).requestBytes;
    for (const { controllers } of app.container.getModules().values()) {
      for (const { metatype } of controllers.values()) for (const handler of handlersOf(metatype)) this.guardOf(metatype, handler);
    }
  }

  /** Undefined if the handler is exempt. @param {Function} controller @param {Function} handler @returns {Guard | undefined} */
  guardOf(controller, handler) {
    const guards = this.#guards.get(controller) ?? new Map();
    if (guards.has(handler)) return guards.get(handler);

    const [shared, own] = [controller, handler].map((target) => metadata.getMetadata(OPTIONS_KEY, target));
    const isExempt = (own ?? shared) === false;
    const guard = isExempt ? undefined : new Guard(mergeOptions(mergeOptions(this.#options, shared || {}), own || {}));
    this.requestBytesMax = Math.max(this.requestBytesMax, guard?.requestBytes ?? 0);
    this.#guards.set(controller, guards.set(handler, guard));
    return guard;
  }
}

/** @param {Function} controller @returns {Generator<Function>} */
function* handlersOf(controller) {
  for (let prototype = controller.prototype; prototype; prototype = Object.getPrototypeOf(prototype)) {
    for (const { value } of Object.values(Object.getOwnPropertyDescriptors(prototype))) {
      if (typeof value === "function" && metadata.getMetadata("method", value) !== undefined) yield value;
    }
  }
}

/**
 * @param {Function} target A controller or a handler. @param {Partial<Options> | false} options
 * @param {object} interceptor Is added to the target's own. @returns {void}
 */
function setOptions(target, options, interceptor) {
  demand(options === false || (typeof options === "object" && options !== null), "the argument of Idempotent", "options or false");
  metadata.defineMetadata(OPTIONS_KEY, options, target);
  const interceptors = metadata.getMetadata("__interceptors__", target) ?? [];
  if (options) metadata.defineMetadata("__interceptors__", [...interceptors, interceptor], target);
}

/** Whether it has `@Sse()`. @param {Function} handler @returns {boolean} */
const isSse = (handler) => Boolean(metadata.getMetadata("__sse__", handler));

module.exports = { Routes, isSse, setOptions };
