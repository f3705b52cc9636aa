/**
 * How a request travels in a call.
 *
 * Contract: different requests get different fingerprints, or a TypeError. A request that is JSON data is sent as that JSON,
 * with a BigInt as a number. One with a tag is sent as an opaque fingerprint, which no JSON request can share.
 */
"use strict";
const { createHash } = require("./builtins.cjs").crypto;
const { types } = require("./builtins.cjs").util;
const { brandOf } = require("./classes.cjs");
const { Forms, PAIR_LISTS, unwrap } = require("./forms.cjs");
const { Raw, write } = require("./json.cjs");
const { reportLookalikes } = require("./lookalikes.cjs");

/** @typedef {import("./errors.cjs").Answer} Answer */
/** @typedef {import("./json.cjs").Form} Form */

/** @param {Form} form @returns {string} */
const digestOf = (form) => createHash("sha256").update("hapax-js-1:").update(write(form, "canonical")).digest("hex");

/**
 * The members `request`, `fields` and `fingerprint` to send. The request is copied before this returns its promise, so that
 * later changes to it do not count.
 * @param {Answer} members @returns {Promise<Answer>}
 */
async function requestMembers({ operation, request, fields, fingerprint }) {
  if (request instanceof Uint8Array) return { fields, fingerprint: createHash("sha256").update(request).digest("hex") };
  const hasFields = fields !== undefined && fields !== null;
  const forms = new Forms("request");
  let form;
  try {
    form = forms.of(request, "request");
  } catch (error) {
    if (!hasFields) throw error;
    return { fingerprint, ...(await chosenMembers(request, fields)) };
  }
  if (form === undefined) return { fields, fingerprint };
  if (!hasFields) reportLookalikes(operation, forms.instances);
  if (!forms.hasTags) return { request: new Raw(write(form, "plain")), fields, fingerprint };
  if (hasFields) return { fingerprint, ...(await chosenMembers(request, fields)) };
  if (fingerprint !== undefined && fingerprint !== null) throw new TypeError("fingerprint must not be combined with a request");
  await forms.read();
  return { fingerprint: `opaque:${digestOf(form)}` };
}

/**
 * With `fields`, only the chosen parts need a form. A node hashes the object of their names and values, so sending just that
 * object gives the same fingerprint as sending the whole request.
 * @param {unknown} request @param {Record<string, unknown>} fields @returns {Promise<Answer>}
 */
async function chosenMembers(request, fields) {
  const parts = Object.entries(fields).flatMap(([name, pointer]) => {
    if (pointer === undefined) return [];
    if (typeof pointer !== "string" || !/^(\/|$)/.test(pointer)) {
      throw new TypeError(`the field ${JSON.stringify(name)} must be a JSON pointer, such as "/amount"`);
    }
    const steps = pointer.split("/").slice(1);
    const value = steps.reduce((parent, step) => memberOf(parent, step.replaceAll("~1", "/").replaceAll("~0", "~")), request);
    const forms = new Forms("request");
    return [{ name, forms, form: forms.of(value, name) }];
  });
  /** @type {[string, Form][]} */
  const chosen = [];
  for (const { name, forms, form } of parts) {
    await forms.read();
    if (form !== undefined) chosen.push([name, forms.hasTags ? { $opaque: digestOf(form) } : form]);
  }
  const pointers = parts.map(({ name }) => [name, `/${name.replaceAll("~", "~0").replaceAll("/", "~1")}`]);
  return { request: new Raw(write(Object.fromEntries(chosen), "plain")), fields: Object.fromEntries(pointers) };
}

/**
 * One step of a JSON pointer; undefined if there is certainly no such member.
 * @param {unknown} given @param {string} name @returns {unknown}
 */
function memberOf(given, name) {
  const parent = unwrap(given, "");
  if (typeof parent !== "object" || parent === null) return undefined;
  if (Array.isArray(parent)) return /^(0|[1-9]\d*)$/.test(name) && Number(name) < parent.length ? (parent[Number(name)] ?? null) : undefined;
  if (types.isMap(parent) || PAIR_LISTS.has(brandOf(parent))) {
    const entries = /** @type {[unknown, unknown][]} */ (Array.from(parent));
    const values = entries.filter(([key]) => String(key) === name).map(([, value]) => value);
    return values.length > 1 ? new Map([[name, values]]) : values[0];
  }
  const names = Object.keys(parent);
  if (names.includes(name)) return parent[name];
  if (!new Forms("request").hides(parent, names.length === 0)) return undefined;
  throw new TypeError(`a pointer in fields looks for ${JSON.stringify(name)} in an object whose state is hidden`);
}

module.exports = { requestMembers };
