/** Tells a middleware that its handler has made a claim of its own, which shows that its work has begun. */
"use strict";
const { AsyncLocalStorage } = require("./builtins.cjs").asyncHooks;

/** @type {AsyncLocalStorage<() => void>} */
const listeners = new AsyncLocalStorage();

/** Follows `handle` across `await` and timers. @template T @param {() => void} onClaim @param {() => T} handle @returns {T} */
const watchClaims = (onClaim, handle) => listeners.run(onClaim, handle);

/** @returns {void} */
const noteClaim = () => listeners.getStore()?.();

module.exports = { noteClaim, watchClaims };
