/**
 * The names of the classes in a request.
 *
 * An instance counts as its JSON, on which stored records depend. So its class travels beside the fingerprint, in `types`.
 * Contract: the digest of a request never changes, and a request without an instance has none.
 */
"use strict";
const { createHash } = require("./builtins.cjs").crypto;
const { brandOf, isPlain } = require("./classes.cjs");
const { Raw } = require("./json.cjs");

/** What a mismatch has in `fields` if only the classes differ. */
const TYPES_FIELD = "hapax:types:typescript";

/** Undefined for JSON data and built-in classes: a Date equals its text. @param {any} value @returns {string | undefined} */
function classNameOf(value) {
  if (typeof value !== "object" || value === null || isPlain(value) || value instanceof Raw) return undefined;
  const name = Object.getPrototypeOf(value).constructor?.name;
  const isBuiltIn = ["Object", "Buffer", brandOf(value)].includes(name) && name in globalThis;
  if (typeof name !== "string" || isBuiltIn) return undefined;

  // esbuild may call a class `_Order`, and Rollup `Order$1`.
  return name.replace(/^_|\$\d+$/g, "");
}

/**
 * The member `types` of a claim, if there is an instance.
 * A node takes a null for an absent member unless the digest has it. Here `undefined` says that, so every null counts.
 * @param {string[][]} instances For each, its class and its place. @param {string[][]} nulls @returns {{ types?: string }}
 */
function typesMembers(instances, nulls) {
  if (instances.length === 0) return {};
  const lines = [...instances, ...nulls.map((place) => [null, ...place])].map((line) => JSON.stringify(line)).sort();
  return { types: `typescript:${createHash("sha256").update(lines.join("\n")).digest("hex")}` };
}

module.exports = { TYPES_FIELD, classNameOf, typesMembers };
