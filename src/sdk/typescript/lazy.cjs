/**
 * Results whose work is not done when they are returned: generators, other iterators, streams and promises.
 *
 * Contract: `finish` runs them to their end, so that success is recorded only for work that ran. It judges by the value,
 * since a wrapper hides the kind of a function. Where it cannot finish a value, it throws.
 */
"use strict";
const { EventEmitter } = require("./builtins.cjs").events;
const { Readable } = require("./builtins.cjs").stream;
const { setImmediate: nextTurn } = require("./builtins.cjs").timers;
const { types } = require("./builtins.cjs").util;
const { brandOf, hasMethod, isPlain } = require("./classes.cjs");

/** @typedef {"iterator" | "async_iterator" | "web_stream" | "node_stream"} Kind */
/** @typedef {{ kind: Kind, items: unknown[], returned: unknown }} Finished */

/** An iterator with more items counts as endless. */
const ITEMS_MAX = 1_000_000;
/** A long iteration lets timers run this often, so that the lease is renewed. */
const YIELD_INTERVAL_MS = 20;

/** @type {WeakMap<object, Finished>} */
const finished = new WeakMap();

/**
 * A part of the result failed, or could not be run. The other parts may have had their effects, so `cause` says nothing about
 * the work as a whole, even if it is a `NothingHappened`.
 */
class Unfinished extends Error {}

/**
 * What an iterator that `finish` returned will give; undefined for any other object.
 * @param {object} iterator @returns {Finished | undefined}
 */
const finishedItems = (iterator) => finished.get(iterator);

/**
 * A new iterator or stream of this kind.
 * @param {Finished} content @returns {object}
 */
function iteratorOver(content) {
  const { kind, items, returned } = content;
  /** @returns {Generator<unknown, unknown>} */
  function* each() {
    yield* items;
    return returned;
  }
  /** @returns {AsyncGenerator<unknown, unknown>} */
  async function* eachAsync() {
    return yield* each();
  }
  const makers = {
    iterator: each,
    async_iterator: eachAsync,
    node_stream: () => Readable.from(each()),
    web_stream() {
      const source = each();
      return new ReadableStream({
        pull(controller) {
          const { done, value } = source.next();
          if (done) controller.close();
          else controller.enqueue(value);
        },
      });
    },
  };
  const iterator = makers[kind]();
  finished.set(iterator, content);
  return iterator;
}

/**
 * `value` with each iterator replaced by one over its items, and each promise by its value. An error of the outermost iterator
 * is thrown as it is; any other as the cause of an `Unfinished`.
 * @param {unknown} value @returns {Promise<unknown>}
 */
async function finish(value) {
  const kind = isObject(value) ? lazyKind(value) : undefined;
  const content = kind && kind !== "promise" ? await drain(value, kind) : undefined;
  try {
    return await (content ? finishItems(content, new Map()) : finishParts(value, new Map()));
  } catch (cause) {
    throw new Unfinished("a part of the result failed", { cause });
  }
}

/** @param {unknown} value @returns {value is object} */
const isObject = (value) => typeof value === "object" && value !== null;

/**
 * Every look at a revoked proxy throws. It has no form, which is no reason to leave the key in doubt.
 * @param {object} object @returns {boolean}
 */
function isRevoked(object) {
  try {
    Array.isArray(object);
    return false;
  } catch {
    return true;
  }
}

/** @param {any} object @returns {Kind | "promise" | undefined} */
function lazyKind(object) {
  if (hasMethod(object, "then")) return "promise";
  const isAsync = Symbol.asyncIterator in object;
  if (!isAsync && !(Symbol.iterator in object)) return undefined;
  if (brandOf(object) === "ReadableStream") return "web_stream";
  // Its subclasses are files, sockets and HTTP messages, which are more than their items.
  if (Object.getPrototypeOf(object) === Readable.prototype) return "node_stream";
  if (Array.isArray(object) || hasMethod(object, "toJSON")) return undefined;
  const kind = isAsync ? "async_iterator" : "iterator";
  if (hasMethod(object, "next")) return kind;
  // What has data, or is a class that can be iterated without waiting, is a collection and no work.
  const isOnlyIterable = (isAsync || isPlain(object)) && Object.values(object).every((value) => typeof value === "function");
  return isOnlyIterable ? kind : undefined;
}

/** @param {any} source @param {Kind} kind @returns {Promise<Finished>} */
async function drain(source, kind) {
  const iterator = kind === "iterator" ? source[Symbol.iterator]() : source[Symbol.asyncIterator]();
  const items = [];
  let yieldAt = performance.now() + YIELD_INTERVAL_MS;
  for (;;) {
    const step = kind === "iterator" ? iterator.next() : await iterator.next();
    if (step.done) return { kind, items, returned: step.value };
    if (items.push(step.value) > ITEMS_MAX) {
      const cause = new TypeError(`the work returned an iterator that has not ended after ${ITEMS_MAX} items`);
      await Promise.allSettled([(async () => iterator.return?.())()]); // Its own cleanup must not replace this error.
      throw new Unfinished(cause.message, { cause });
    }
    if (types.isPromise(step.value)) observe(step.value);
    if (performance.now() >= yieldAt) {
      await nextTurn();
      yieldAt = performance.now() + YIELD_INTERVAL_MS;
    }
  }
}

/**
 * A promise that fails while an earlier one is awaited must not end the process as an unhandled rejection.
 * @param {Promise<unknown>} promise @returns {void}
 */
function observe(promise) {
  Promise.prototype.then.call(promise, undefined, () => undefined);
}

/** @param {Finished} content @param {Map<object, unknown>} copies @returns {Promise<object>} */
async function finishItems({ kind, items, returned }, copies) {
  const parts = /** @type {[unknown[], unknown]} */ (await finishParts([items, returned], copies));
  return iteratorOver({ kind, items: parts[0], returned: parts[1] });
}

/** @param {unknown} value @param {Map<object, unknown>} copies @returns {Promise<unknown>} */
const finishParts = async (value, copies) => (hasLazyPart(value) ? copyFinished(value, copies) : value);

/**
 * Whether `copyFinished` can rebuild it.
 * @param {any} object @returns {boolean}
 */
const isContainer = (object) =>
  !hasMethod(object, "toJSON") && (Array.isArray(object) || isPlain(object) || types.isMap(object) || types.isSet(object));

/** Those that are objects. No getter runs. @param {any} object @returns {object[]} */
function partsOf(object) {
  if (Array.isArray(object)) return [...object].filter(isObject);
  if (Symbol.iterator in object && types.isMap(object)) return [...object.keys(), ...object.values()].filter(isObject);
  if (Symbol.iterator in object && types.isSet(object)) return [...object].filter(isObject);
  const parts = [];
  for (const name of Object.keys(object)) {
    const value = Object.getOwnPropertyDescriptor(object, name)?.value;
    if (isObject(value)) parts.push(value);
  }
  return parts;
}

/**
 * An instance of a class cannot be copied, so a generator in it cannot be replaced: that throws. A promise in an instance is
 * a handle, such as `closed`, that may never settle; it is left alone.
 * @param {unknown} root @returns {boolean}
 */
function hasLazyPart(root) {
  const [open, inInstances, seen] = [[root], /** @type {unknown[]} */ ([]), new Set()];
  let found = false;
  while (open.length + inInstances.length > 0) {
    const isInInstance = open.length === 0;
    const value = /** @type {any} */ (isInInstance ? inInstances.pop() : open.pop());
    if (!isObject(value) || seen.has(value) || isRevoked(value)) continue;
    if (isInInstance && types.isGeneratorObject(value)) {
      throw new TypeError("the result holds a generator inside an instance of a class: return it in a plain object");
    }
    if (!isInInstance && lazyKind(value)) {
      found = true;
      seen.add(value);
      if (types.isPromise(value)) observe(value);
    } else if (!hasMethod(value, "toJSON") && !ArrayBuffer.isView(value) && !(value instanceof EventEmitter)) {
      const parts = partsOf(value);
      if (parts.length === 0) continue;
      seen.add(value);
      const list = isInInstance || !isContainer(value) ? inInstances : open;
      for (const part of parts) list.push(part);
    }
  }
  return found;
}

/** @param {any} value @param {Map<object, unknown>} copies @returns {Promise<unknown>} */
async function copyFinished(value, copies) {
  if (!isObject(value) || isRevoked(value)) return value;
  if (copies.has(value)) return copies.get(value);
  const kind = lazyKind(value);
  if (kind) {
    const done = kind === "promise" ? await finishParts(await value, copies) : await finishItems(await drain(value, kind), copies);
    copies.set(value, done);
    return done;
  }
  if (!isContainer(value)) return value;
  /** @type {any} */
  const copy = types.isMap(value) ? new Map() : types.isSet(value) ? new Set() : Array.isArray(value) ? [] : {};
  copies.set(value, copy);
  if (types.isMap(value)) {
    for (const [key, item] of value) copy.set(await copyFinished(key, copies), await copyFinished(item, copies));
  } else if (types.isSet(value)) {
    for (const item of value) copy.add(await copyFinished(item, copies));
  } else {
    for (const [name, item] of Object.entries(value)) {
      Object.defineProperty(copy, name, { value: await copyFinished(item, copies), enumerable: true, writable: true, configurable: true });
    }
    if (Array.isArray(value)) copy.length = value.length;
  }
  return copy;
}

module.exports = { Unfinished, finishedItems, iteratorOver, finish };
