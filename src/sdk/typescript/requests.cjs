/**
 * How a request travels in a call.
 *
 * Contract: different requests get different fingerprints, or a TypeError. A request that is JSON data is sent as that JSON,
 * with a BigInt as a number. One with a tag is sent as an opaque fingerprint, which no JSON request can share.
 */
"use strict";
const { createHash } = require("./builtins.cjs").crypto;
const { types } = require("./builtins.cjs").util;
const { brandOf, isPlain } = require("./classes.cjs");
const { Forms, PAIR_LISTS, unwrap } = require("./forms.cjs");
const { Raw, write } = require("./json.cjs");
const { demand } = require("./options.cjs");
const { classNameOf, typesMembers } = require("./type-names.cjs");

/** @typedef {import("./errors.cjs").Answer} Answer */
/** @typedef {import("./json.cjs").Form} Form */

/** @param {Form} form @returns {string} */
const digestOf = (form) => createHash("sha256").update("hapax-js-1:").update(write(form, "canonical")).digest("hex");

/**
 * Throws for a request that would equal every other one, as a misspelt member makes it.
 * @param {Answer} members @returns {void}
 */
function checkCompared({ request, fingerprint }) {
  const isGiven = (fingerprint ?? undefined) !== undefined || !isBlank(request);
  demand(isGiven, "the request", "more than undefined: check the names of its members, or give a constant if nothing is compared");
}

/**
 * Whether it is one of the `missing` values, or has only such members.
 * @param {any} value @param {unknown[]} [missing] @param {unknown[]} [ancestors] @returns {boolean}
 */
function isBlank(value, missing = [undefined], ancestors = []) {
  if (typeof value !== "object" || value === null) return missing.includes(value);
  if (ancestors.includes(value) || !(Array.isArray(value) || isPlain(value))) return false;
  const members = Object.values(value);
  return members.length > 0 && members.every((member) => isBlank(member, missing, [...ancestors, value]));
}

/**
 * The members `request`, `fields`, `fingerprint` and `types` to send. The request is copied before this returns its promise, so
 * that later changes to it do not count.
 * @param {Answer} members @returns {Promise<Answer>}
 */
async function requestMembers({ request, fields, fingerprint }) {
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
  if (hasFields && forms.hasTags) return { fingerprint, ...(await chosenMembers(request, fields)) };

  const hasChoice = hasFields && forms.instances.length > 0;
  const named = hasChoice ? chosenTypes(request, chosenParts(request, fields)) : typesMembers(forms.instances, forms.nulls);
  if (!forms.hasTags) return { request: new Raw(forms.text(form)), fields, fingerprint, ...named };
  if (fingerprint !== undefined && fingerprint !== null) throw new TypeError("fingerprint must not be combined with a request");
  await forms.read();
  return { fingerprint: `opaque:${digestOf(form)}`, ...named };
}

/**
 * With `fields`, only the chosen parts need a form. A node hashes the object of their names and values, so sending just that
 * object gives the same fingerprint as sending the whole request.
 * @param {unknown} request @param {Record<string, unknown>} fields @returns {Promise<Answer>}
 */
async function chosenMembers(request, fields) {
  const parts = chosenParts(request, fields);
  /** @type {[string, Form][]} */
  const chosen = [];
  for (const { name, forms, form } of parts) {
    await forms.read();
    if (form !== undefined) chosen.push([name, forms.hasTags ? { $opaque: digestOf(form) } : form]);
  }
  const pointers = parts.map(({ name }) => [name, `/${name.replaceAll("~", "~0").replaceAll("/", "~1")}`]);
  return { request: new Raw(write(Object.fromEntries(chosen), "plain")), fields: Object.fromEntries(pointers), ...chosenTypes(request, parts) };
}

/** @param {unknown} request @param {Record<string, unknown>} fields @returns {{ name: string, forms: Forms, form: Form | undefined }[]} */
function chosenParts(request, fields) {
  return Object.entries(fields).flatMap(([name, pointer]) => {
    if (pointer === undefined) return [];
    const forms = new Forms("request");
    return [{ name, forms, form: forms.of(valueAt(request, name, pointer), name) }];
  });
}

/** The classes of the chosen parts count, and that of the request. @param {unknown} request @param {ReturnType<typeof chosenParts>} parts @returns {Answer} */
function chosenTypes(request, parts) {
  const className = classNameOf(request);
  const nulls = parts.flatMap(({ name, form, forms }) => (form === null ? [[name]] : forms.nulls));
  return typesMembers([...(className === undefined ? [] : [[className]]), ...parts.flatMap(({ forms }) => forms.instances)], nulls);
}

/** @param {unknown} request @param {string} name @param {unknown} pointer @returns {unknown} */
function valueAt(request, name, pointer) {
  if (typeof pointer !== "string" || !/^(\/|$)/.test(pointer)) {
    throw new TypeError(`the field ${JSON.stringify(name)} must be a JSON pointer, such as "/amount"`);
  }
  const steps = pointer.split("/").slice(1);
  return steps.reduce((parent, step) => memberOf(parent, step.replaceAll("~1", "/").replaceAll("~0", "~")), request);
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
  if (!new Forms("request").hides(parent, names.length)) return undefined;
  throw new TypeError(`a pointer in fields looks for ${JSON.stringify(name)} in an object whose state is hidden`);
}

module.exports = { isBlank, checkCompared, requestMembers };
