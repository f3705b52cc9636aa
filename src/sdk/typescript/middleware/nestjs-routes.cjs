/** The options of each handler of a NestJS application. */
"use strict";
const { demand } = require("../options.cjs");
const { Guard } = require("./guard.cjs");
const { Operations, demandOneRoute } = require("./operations.cjs");
const { mergeOptions } = require("./options.cjs");
const { isCatchAll } = require("./routing.cjs");

/** @typedef {import("./options.cjs").Options<any>} Options */

const OPTIONS_KEY = "hapax:options";
/** NestJS loads `reflect-metadata`, which adds these. @type {{ getMetadata: Function, defineMetadata: Function }} */
const metadata = /** @type {any} */ (Reflect);
/** GET, OPTIONS and HEAD in `RequestMethod`. */
const SAFE_METHODS = [0, 6, 7];

class Routes {
  #options;
  /** @type {Map<Function, Map<Function, Guard | undefined>>} */ #guards = new Map();
  #operations = new Operations();
  /** The largest `request_bytes` of any handler. */
  requestBytesMax;

  /** Throws if the options of a handler are wrong. @param {any} app @param {Options} options */
  constructor(app, options) {
    this.#options = { ...options };
    this.requestBytesMax = new Guard(this.#options).requestBytes;
    demandOneRoute(!options.recover);
    for (const { controllers, providers } of app.container.getModules().values()) {
      for (const { metatype } of controllers.values()) this.#addController(metatype);
      for (const { metatype } of providers.values()) {
        if (typeof metatype === "function") for (const target of [metatype, ...methodsOf(metatype)]) refuseOptions(metatype, target);
      }
    }
  }

  /** @param {Function} controller @returns {void} */
  #addController(controller) {
    for (const handler of methodsOf(controller)) {
      const method = metadata.getMetadata("method", handler);
      if (method === undefined) {
        refuseOptions(controller, handler);
        continue;
      }

      const guard = this.guardOf(controller, handler);
      if (!guard || SAFE_METHODS.includes(method)) continue;
      const paths = [metadata.getMetadata("path", handler)].flat();
      if (guard.use.recover) demandOneRoute(paths.length === 1 && !isCatchAll(paths[0]));
      const name = `${controller.name}.${handler.name}`;
      this.#operations.add(guard, name, guard.use);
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

/** Those that a subclass overrides are left out. @param {Function} owner @returns {Generator<Function>} */
function* methodsOf(owner) {
  const seen = new Set(["constructor"]);
  for (let prototype = owner.prototype; prototype; prototype = Object.getPrototypeOf(prototype)) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
      if (typeof value === "function" && !seen.has(name)) yield value;
      seen.add(name);
    }
  }
}

/** No interceptor runs for a call of an ordinary method. @param {Function} owner @param {Function} target @returns {void} */
function refuseOptions(owner, target) {
  if (!metadata.getMetadata(OPTIONS_KEY, target)) return;
  const name = target === owner ? owner.name : `${owner.name}.${target.name}`;
  throw new TypeError(`@Idempotent() protects nothing on ${name}, which is no HTTP handler: use idempotent() or execute there`);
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
