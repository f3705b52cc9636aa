/**
 * The stored form of a flow's arguments, from which a worker calls it.
 *
 * Contract: `values` has them by name, as in every SDK. The members of a lone plain object are those names. Any other arguments
 * are named by their positions, which `typescript` notes. What would come back as another value throws a TypeError.
 */
"use strict";
const { isDeepStrictEqual } = require("../builtins.cjs").util;
const { isPlain } = require("../classes.cjs");
const { Raw, parse, write } = require("../json.cjs");
const { demand, textOf } = require("../options.cjs");
const { givenOf } = require("../per-call.cjs");
const { packResult, unpackResult } = require("../results.cjs");

/** @import { Answer } from "../errors.cjs" */
/**
 * Stores less than the arguments: `save` makes an id of them, and `load` the array of arguments of that id.
 * @template {any[]} A @typedef {{ save: (...args: A) => unknown, load: (saved: any) => [...A] | Promise<[...A]> }} Resume
 */

const BYTES_MAX = 128 << 10;

/** @param {any} value @returns {boolean} */
const isRecord = (value) => typeof value === "object" && value !== null && !Array.isArray(value) && isPlain(value);

/** @param {unknown[]} args @param {Resume<any> | undefined} resume @param {string | undefined} caller @returns {Promise<Raw>} */
async function storeArguments(args, resume, caller) {
  const given = resume ? [{ resume: await resume.save(...args) }] : givenOf(args);
  const isPositional = given.length !== 1 || !isRecord(given[0]);
  const values = isPositional ? { ...given } : given[0];
  let packed;
  try {
    packed = await packResult(values);
    demandSame(values, unpackResult(packed), "");
  } catch (cause) {
    throw new TypeError(`the arguments cannot be stored for a worker: ${textOf(cause)}. Pass plain data, or give \`resume\``, { cause });
  }

  const typescript = { positional: isPositional, tagged: packed.hasTags };
  const text = write({ values: new Raw(String(packed.data)), typescript, ...(caller === undefined ? {} : { caller }) }, "plain");
  demand(Buffer.byteLength(text) <= BYTES_MAX, "the arguments", `at most ${BYTES_MAX >> 10} KiB: give \`resume\`, which stores less`);
  return new Raw(text);
}

/** A Date would be a text for a worker, and an instance would lack its methods. @param {any} given @param {any} back @param {string} path */
function demandSame(given, back, path) {
  const hasParts = (isRecord(given) && isRecord(back)) || (Array.isArray(given) && Array.isArray(back));
  if (hasParts) for (const name of Object.keys(given)) demandSame(given[name], back[name], `${path}/${name}`);
  else if (given !== back && !isDeepStrictEqual(given, back)) throw new TypeError(`${path} would come back as another value`);
}

/** @param {Answer | Raw} stored @param {Resume<any> | undefined} resume @returns {Promise<unknown[]>} */
async function restoreArguments(stored, resume) {
  const { values: form, typescript } = stored instanceof Raw ? parse(stored.text) : stored;
  const values = typescript?.tagged ? unpackResult({ data: write(form, "plain"), hasTags: true }) : form;
  if (!resume) return typescript?.positional ? Array.from(Object.assign([], values)) : [values];

  demand("resume" in values, "the stored arguments", "what resume.save returns");
  const args = await resume.load(values.resume);
  demand(Array.isArray(args), "what resume.load returns", "the array of the arguments");
  return args;
}

module.exports = { restoreArguments, storeArguments };
