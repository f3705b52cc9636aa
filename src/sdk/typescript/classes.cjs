/**
 * What an object's classes reveal about state that its enumerable properties do not show.
 *
 * Contract: only prototypes and the source text of constructors are read; no getter or method runs. JavaScript cannot list
 * private fields, so the source text is the only evidence of them.
 */
"use strict";

/**
 * - `none`: the properties are all that there is.
 * - `possible`: it has getters or inherited data. They may be derived from the properties, if there are any.
 * - `certain`: it has private fields, or is a built-in with internal state.
 * @typedef {"none" | "possible" | "certain"} HiddenState
 */

const HIDING_SOURCES = [
  /\{\s*\[native code\]\s*\}\s*$/,
  /\.[gs]et\(this\s*[,)]/, // State in a WeakMap, which is also how TypeScript compiles private fields.
  /\b__privateAdd\(this, (?!\w+_instances\b)/, // Private fields as esbuild compiles them.
  /\b_class_?private_?field_?init/i, // As Babel and SWC do.
];
const PRIVATE_USE = /\.(#[\p{ID_Continue}$]+)/gu;
const PRIVATE_FIELD = /(?<!\.|\bstatic\s+)(#[\p{ID_Continue}$]+)[ \t]*(?:[=;}\r\n]|\/[/*])/gu;

/** @type {WeakMap<object, HiddenState>} */
const judged = new WeakMap();

/**
 * Whether it is `Object.prototype` of any realm: Jest and `node:vm` have their own.
 * @param {object} prototype @returns {boolean}
 */
const isRoot = (prototype) =>
  prototype === Object.prototype || (Object.getPrototypeOf(prototype) === null && Object.hasOwn(prototype, "isPrototypeOf"));

/**
 * Whether it is an object of no class.
 * @param {object} object @returns {boolean}
 */
function isPlain(object) {
  const prototype = Object.getPrototypeOf(object);
  return prototype === null || isRoot(prototype);
}

/**
 * The name of a built-in or web class, such as `FormData`, also for another realm or another copy of `undici`.
 * @param {object} object @returns {string}
 */
const brandOf = (object) => Object.prototype.toString.call(object).slice(8, -1);

/**
 * Asks before it reads: some proxies throw for a property that they lack.
 * @param {any} object @param {string} name @returns {boolean}
 */
const hasMethod = (object, name) => name in object && typeof object[name] === "function";

/**
 * Whether it is a stream of Node, or of a library that imitates those.
 * @param {any} object @returns {boolean}
 */
const isNodeStream = (object) => hasMethod(object, "pipe") && hasMethod(object, "on");

/** @param {object} object @returns {HiddenState} */
function hiddenStateOf(object) {
  const prototype = Object.getPrototypeOf(object);
  if (prototype === null || isRoot(prototype)) return "none";
  let state = judged.get(prototype);
  if (state === undefined) {
    const states = [judge(prototype), hiddenStateOf(prototype)];
    state = states.includes("certain") ? "certain" : states.includes("possible") ? "possible" : "none";
    judged.set(prototype, state);
  }
  return state;
}

/**
 * Whether it has data that `Object.keys` does not list: a number or text that is not enumerable, or one that it inherits.
 * @param {any} object @param {number} listed How many it does list. @returns {boolean}
 */
function hasUnlistedData(object, listed) {
  /** @param {PropertyDescriptor} property @returns {boolean} */
  const isData = ({ value }) => ["number", "bigint", "string", "boolean"].includes(typeof value);
  const hasUnlisted = Object.getOwnPropertyNames(object).length > listed;
  if (hasUnlisted && Object.values(Object.getOwnPropertyDescriptors(object)).some((it) => !it.enumerable && isData(it))) return true;
  for (let above = Object.getPrototypeOf(object); above && !isRoot(above); above = Object.getPrototypeOf(above)) {
    if (Object.hasOwn(above, "constructor")) continue; // What a class's prototype holds is the same for all its instances.
    const inherited = Object.entries(Object.getOwnPropertyDescriptors(above));
    if (inherited.some(([name, property]) => isData(property) && !Object.hasOwn(object, name))) return true;
  }
  return false;
}

/**
 * Whether a subclass of a built-in class adds private fields.
 * @param {object} object @returns {boolean}
 */
function addsPrivateFields(object) {
  const prototype = Object.getPrototypeOf(object);
  const source = Function.prototype.toString.call(prototype.constructor);
  if (HIDING_SOURCES[0].test(source)) return false;
  return judge(prototype) === "certain" || addsPrivateFields(prototype);
}

/** @param {object} prototype @returns {HiddenState} */
function judge(prototype) {
  const constructor = Object.getOwnPropertyDescriptor(prototype, "constructor")?.value;
  const names = Reflect.ownKeys(prototype);
  if (typeof constructor !== "function") return names.length > 0 ? "possible" : "none";
  const source = Function.prototype.toString.call(constructor);
  if (HIDING_SOURCES.some((pattern) => pattern.test(source)) || hasPrivateField(source)) return "certain";
  const hasOnlyMethods = names.every((name) => typeof Object.getOwnPropertyDescriptor(prototype, name)?.value === "function");
  return hasOnlyMethods ? "none" : "possible";
}

/**
 * A name must be both declared and used, so that a colour in a string is no field. Private methods and static fields are no
 * state of an instance.
 * @param {string} source @returns {boolean}
 */
function hasPrivateField(source) {
  const used = new Set(Array.from(source.matchAll(PRIVATE_USE), ([, name]) => name));
  return used.size > 0 && Array.from(source.matchAll(PRIVATE_FIELD)).some(([, name]) => used.has(name));
}

module.exports = { isPlain, brandOf, hasMethod, isNodeStream, hiddenStateOf, hasUnlistedData, addsPrivateFields };
