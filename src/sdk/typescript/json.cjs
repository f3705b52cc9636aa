/**
 * JSON text, written and parsed without rounding.
 *
 * Contract: for data without a `Tagged`, a `Raw` or a BigInt, `write` gives the text of `JSON.stringify`. `parse` gives the
 * value of `JSON.parse`, except for numbers that would not print as the same decimal again.
 */
"use strict";

/** @typedef {null | boolean | number | bigint | string | Raw | Tagged | FormList | FormObject} Form */
/** @typedef {Form[]} FormList */
/** A member that is undefined is absent. @typedef {{ [name: string]: Form | undefined }} FormObject */

/** JSON text that is already written. */
class Raw {
  /** @param {string} text */
  constructor(text) {
    this.text = text;
  }
}

/** A value of a type that JSON lacks. It is written as `{"$tag": content}`. */
class Tagged {
  /** @param {string} tag @param {Form} content */
  constructor(tag, content) {
    this.tag = tag;
    this.content = content;
  }
}

/**
 * - `plain`: for forms without tags.
 * - `tagged`: a name that begins with `$` gets a second one, so that no object passes for a tag.
 * - `canonical`: as `tagged`, and what has no meaningful order is sorted. Fingerprints depend on it: it never changes.
 * @param {Form} form @param {"plain" | "tagged" | "canonical"} style @returns {string}
 */
function write(form, style) {
  if (typeof form === "bigint") return String(form);
  if (typeof form !== "object" || form === null) return JSON.stringify(form);
  if (form instanceof Raw) return form.text;
  if (form instanceof Tagged) return writeTagged(form, style);
  const parts = [];
  if (Array.isArray(form)) {
    for (let index = 0; index < form.length; index += 1) parts.push(write(form[index], style));
    return `[${parts.join(",")}]`;
  }
  for (const name of Object.keys(form)) {
    if (form[name] === undefined) continue;
    const escaped = style !== "plain" && name.startsWith("$") ? `$${name}` : name;
    parts.push(`${JSON.stringify(escaped)}:${write(form[name], style)}`);
  }
  return `{${(style === "canonical" ? parts.sort() : parts).join(",")}}`;
}

/** @param {Tagged} tagged @param {Parameters<typeof write>[1]} style @returns {string} */
function writeTagged({ tag, content }, style) {
  const isUnordered = style === "canonical" && (tag === "map" || tag === "set") && Array.isArray(content);
  const text = isUnordered ? `[${content.map((item) => write(item, style)).sort().join(",")}]` : write(content, style);
  return `{"$${tag}":${text}}`;
}

/** A double holds every decimal of at most 15 digits whose exponent has at most two. Digits within an id are no number. */
const LONG_NUMBER = /(?:^|[:,[\s])-?(?:[\d.]{16}|[\d.]+[eE][+-]?\d{3})/;

/**
 * A number that a double would round becomes a BigInt if it is written as an integer, otherwise a string with its digits.
 * @param {string} text @returns {any}
 */
function parse(text) {
  return JSON.parse(text, LONG_NUMBER.test(text) ? unrounded : undefined);
}

/** @param {string} _name @param {unknown} value @param {{ source?: string }} [context] @returns {unknown} */
function unrounded(_name, value, { source = "" } = {}) {
  if (typeof value !== "number" || fits(source)) return value;
  return /^-?\d+$/.test(source) ? BigInt(source) : source;
}

/**
 * Whether the nearest double prints as the same decimal. That holds for every number that JavaScript wrote.
 * @param {string} literal @returns {boolean}
 */
function fits(literal) {
  const number = Number(literal);
  return Number.isFinite(number) && (String(number) === literal || magnitude(String(number)) === magnitude(literal));
}

/**
 * One spelling for each absolute value. Exponents are not expanded.
 * @param {string} literal @returns {string}
 */
function magnitude(literal) {
  const [mantissa, exponent = "0"] = literal.replace(/^-/, "").split(/e/i);
  const [whole, fraction = ""] = mantissa.split(".");
  const digits = whole + fraction;
  const first = digits.search(/[1-9]/);
  if (first < 0) return "0";
  let end = digits.length;
  while (digits[end - 1] === "0") end -= 1;
  return `0.${digits.slice(first, end)}e${Number(exponent) + whole.length - first}`;
}

module.exports = { Raw, Tagged, write, parse };
