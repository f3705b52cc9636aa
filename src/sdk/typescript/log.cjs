/** Reports what no caller can be told by an exception. Node prints these warnings, and emits them as `warning` on `process`. */
"use strict";
const { textOf } = require("./options.cjs");

/** @param {string} what @param {unknown} cause @returns {void} */
const warn = (what, cause) => process.emitWarning(`${what}: ${textOf(cause)}`, "HapaxWarning");

const WARNED_MAX = 1000;
/** @type {Set<string>} */
const warned = new Set();

/** Reports a text unless it is among the last thousand. @param {string} text @returns {void} */
function warnOnce(text) {
  if (warned.has(text)) return;
  if (warned.size === WARNED_MAX) warned.delete([...warned][0]);
  warned.add(text);
  process.emitWarning(text, "HapaxWarning");
}

/** A caller that is no plain name is its SHA-256, which may be that of a password. @param {string} tenant @returns {string} */
const shownTenant = (tenant) => String(tenant).replace(/(?<=^|\/)[0-9a-f]{64}(?=\/|$)/g, "~hash");

/** A record, as a log may name it. @param {import("./errors.cjs").Answer} address @returns {string} */
function nameOf({ tenant, operation, key, key_encoding }) {
  if (key === undefined) return `${operation} of ${shownTenant(tenant)}`; // A node has yet to find it in a request.
  const isText = typeof key === "string" && key_encoding !== "base64";
  return `${operation} ${isText ? JSON.stringify(key) : `0x${Buffer.from(key, "base64").toString("hex")}`} of ${shownTenant(tenant)}`;
}

module.exports = { nameOf, warn, warnOnce };
