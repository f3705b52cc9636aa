/** Where a request has its key: the option `key_from`, parsed. */
"use strict";
const { demand } = require("../options.cjs");
const { isToken, requestHeaders } = require("./route.cjs");

/**
 * @typedef {object} KeySource
 * @property {string} place `header`, `json`, `form`, `path`, `function`, or `list` for several places.
 * @property {string} name
 * @property {Function} [find]
 * @property {string | string[]} [forNode] The value of `route.key_from`, unless the middleware finds the key.
 * @property {string[]} headers Those that the node reads.
 * @property {string[]} [parameters] Those of the path that the node reads.
 * @property {boolean} isInBody Whether the node reads the body.
 */

/** @param {unknown} given @returns {KeySource} */
function keySource(given) {
  if (typeof given === "function") return { place: "function", name: "key", find: given, headers: [], isInBody: false };
  const texts = [given].flat();
  demand(texts.length > 0, "key_from", "a list of at least one place");
  const parts = texts.map(onePlace);
  if (parts.length === 1) return parts[0];

  return {
    place: "list",
    name: "key",
    forNode: texts.map(String),
    headers: parts.flatMap((part) => part.headers),
    parameters: parts.filter((part) => part.place === "path").map((part) => part.name),
    isInBody: parts.some((part) => part.isInBody),
  };
}

/** @param {unknown} text @returns {KeySource} */
function onePlace(text) {
  const [forNode, place, name] = (typeof text === "string" && /^(header|json(?=:\/)|form|path):(.+)$/.exec(text)) || [];
  const isValid = place === "header" ? isToken(name) : place !== undefined;
  demand(isValid, "key_from", "header:NAME, json:/POINTER, form:NAME, path:NAME, a list of these, or a function");
  if (place === "path") return { place, name, headers: [], isInBody: false };
  if (place !== "header") return { place, name, forNode, headers: [], isInBody: true };

  const headers = requestHeaders("key_from", [name]) ?? [];
  return { place, name: headers[0], forNode, headers, isInBody: false };
}

module.exports = { keySource };
