/** A wrapper for handlers that take a Request and return a Response, such as the route handlers of Next.js. */
"use strict";
const { demand } = require("../options.cjs");
const { Guard, runOf } = require("./guard.cjs");
const { Operations } = require("./operations.cjs");
const { WebRequest, runHandler, toResponse } = require("./web-exchange.cjs");

/** @template {Request} [R=Request] @typedef {import("./options.cjs").Options<R>} Options */

/** Those of the wrappers that are made in one go. A later one may be a reloaded handler. @type {Operations | undefined} */
let operations;

/** A wrapper knows no route, but its handler's source stands for one. @param {Guard} guard @param {Function} handler @returns {void} */
function checkRecover(guard, handler) {
  if (!operations) void Promise.resolve().then(() => (operations = undefined));
  operations ??= new Operations();
  operations.add(String(handler), handler.name || "a handler", guard.use);
}

/**
 * Runs `handler` once per key, and gives every retry the first response. `path:NAME` looks in `params` of the second argument.
 * The handler must let its exceptions through, which a whole Hono application does not: use `hapax/hono` there.
 * @template {Request} R @template {any[]} A
 * @param {Options<R>} options @param {(request: R, ...args: A) => Response | Promise<Response>} handler
 * @returns {(request: R, ...args: A) => Promise<Response>}
 */
function withIdempotency(options, handler) {
  const guard = new Guard(options);
  demand(typeof handler === "function", "handler", "a function");
  checkRecover(guard, handler);
  return /** @this {unknown} */ async function (original, ...args) {
    const [source, params] = [new WebRequest(original), await args[0]?.params];
    /** @param {string} name */
    function parameter(name) {
      if (params && name in params) return params[name];
      throw new Error(`key_from is path:${name}, but the handler's second argument has no params.${name}`);
    }
    const view = { ...source.head(), request: () => source.unread(), body: (/** @type {number} */ limit) => source.read(limit), parameter };
    if (guard.isNested(view)) return handler.call(this, original, ...args);
    const { answer, attempt } = guard.covers(view) ? await guard.admit(view) : {};
    if (answer) return toResponse(answer);
    return runHandler(attempt, async () => {
      const request = /** @type {R} */ (source.unread(attempt));
      if (attempt) guard.attach(request, attempt);
      return { response: await handler.call(this, request, ...args) };
    });
  };
}

module.exports = { runOf, withIdempotency };
