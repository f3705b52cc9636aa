/**
 * The form of a value: a copy that consists of JSON data and tags.
 *
 * Contract: where `JSON.stringify` keeps the content, the form is exactly its JSON, because stored records depend on that.
 * Containers that it would empty get a tag. Anything else that it would lose throws a TypeError.
 *
 * A request must show all of its state, since two requests that differ in a hidden part would share a result. A result may
 * leave out methods and private fields, as long as something is left. The copy is made at once; only the content of a Blob or
 * a Response is added later, by `read`.
 */
"use strict";
const { createHash } = require("./builtins.cjs").crypto;
const { EventEmitter } = require("./builtins.cjs").events;
const { types } = require("./builtins.cjs").util;
const { addsPrivateFields, brandOf, hasUnlistedData, hiddenStateOf, isNodeStream, isPlain } = require("./classes.cjs");
const { Raw, Tagged, write } = require("./json.cjs");
const { finishedItems } = require("./lazy.cjs");
const { classNameOf } = require("./type-names.cjs");

/** @typedef {import("./json.cjs").Form} Form */

/** The most that a node stores of a result. */
const RESULT_BYTES = 256 << 10;
/** Lists of names and values. */
const PAIR_LISTS = new Set(["FormData", "Headers", "URLSearchParams"]);
/** Every EventEmitter has these, and they hold none of its data. */
const EMITTER_SYMBOLS = new Set(Object.getOwnPropertySymbols(new EventEmitter()));

/**
 * The value that `JSON.stringify` would look at.
 * @param {any} value @param {string} name @returns {any}
 */
function unwrap(value, name) {
  const mayConvert = (typeof value === "object" && value !== null) || typeof value === "function" || typeof value === "bigint";
  if (!mayConvert) return value;
  const converts = typeof value.toJSON === "function" && !(types.isDate(value) && Number.isNaN(value.getTime()));
  const converted = converts ? value.toJSON(name) : value;
  return !isLiteral(converted) && types.isBoxedPrimitive(converted) ? converted.valueOf() : converted;
}

/** Most objects are, and this is quicker to ask than whether one is of a built-in class. @param {unknown} value @returns {boolean} */
const isLiteral = (value) => typeof value === "object" && value !== null && Object.getPrototypeOf(value) === Object.prototype;

/** @param {unknown} value @returns {boolean} */
const isOwnForm = (value) =>
  typeof value === "string" || Number.isFinite(value) || typeof value === "boolean" || value === undefined || value === null;

/** Makes the forms of one request or result. After an error it is not used again. */
class Forms {
  /** Whether any form so far has a tag. */
  hasTags = false;
  /** The class and the place of each instance in a request. @type {string[][]} */
  instances = [];
  /** The place of each member that is null. @type {string[][]} */
  nulls = [];
  /** Whether any has a part that `JSON.stringify` cannot write. */
  #needsWriter = false;
  /** @type {(() => Promise<void>)[]} */ #reads = [];
  /** @type {object[]} */ #ancestors = [];
  /** @type {string[]} */ #path = [];
  /** The number of tagged containers around the present value. */
  #containers = 0;
  #isRequest;

  /** @param {"request" | "result"} purpose */
  constructor(purpose) {
    this.#isRequest = purpose === "request";
  }

  /** Whether a form is incomplete until `read` has run. @returns {boolean} */
  get mustRead() {
    return this.#reads.length > 0;
  }

  /** Adds the content of Blobs and Responses to their forms. @returns {Promise<void>} */
  async read() {
    for (const read of this.#reads.splice(0)) await read();
  }

  /** The text of one of these forms: tagged, if any has a tag. @param {Form} form @returns {string} */
  text(form) {
    if (this.hasTags) return write(form, "tagged");
    return this.#needsWriter ? write(form, "plain") : JSON.stringify(form);
  }

  /**
   * The form of `given`, which its parent calls `name`; undefined where JSON leaves a member out.
   * @param {any} given @param {string} name @returns {Form | undefined}
   */
  of(given, name) {
    if (isOwnForm(given)) return given;
    // Outside of containers, bytes have had a JSON form all along.
    if (this.#containers > 0 && types.isUint8Array(given)) return this.#tag("bytes", this.#bytes(given));
    const className = this.#isRequest ? classNameOf(given) : undefined;
    if (className !== undefined) this.instances.push([className, ...this.#path, name]);
    const value = unwrap(given, name);
    if (isOwnForm(value)) return value;
    this.#needsWriter ||= value instanceof Raw || typeof value === "bigint";
    if (value instanceof Raw) return value;
    if (typeof value === "bigint") return this.#isRequest ? value : this.#tag("bigint", String(value));
    if (typeof value === "number" && !this.#isRequest) return this.#tag("number", String(value));
    // Inside a result's JSON data these have always been left out, or null; no content is lost with them.
    if (!this.#isRequest && this.#containers === 0 && this.#ancestors.length > 0) {
      if (typeof value === "symbol" || typeof value === "function") return undefined;
      if (types.isDate(value) && Number.isNaN(value.getTime())) return null;
    }
    this.#path.push(name);
    if (typeof value !== "object") throw this.#noForm(typeof value === "number" ? String(value) : `a ${typeof value}`);
    if (this.#ancestors.includes(value)) throw this.#noForm("a circular reference");
    this.#ancestors.push(value);
    const form = Array.isArray(value) ? this.#array(value) : (this.#builtIn(value) ?? this.#object(value));
    this.#ancestors.pop();
    this.#path.pop();
    return form;
  }

  /** @param {unknown[]} array @returns {Form} */
  #array(array) {
    const form = [];
    for (let index = 0; index < array.length; index += 1) form.push(this.of(array[index], String(index)) ?? null);
    const lastName = this.#isRequest ? Object.keys(array).at(-1) : undefined; // Names come after indices.
    if (lastName !== undefined && !/^\d+$/.test(lastName)) throw this.#noForm("an array with named properties");
    return form;
  }

  /** @param {any} object @returns {Form} */
  #object(object) {
    if (/** @type {any} */ (JSON).isRawJSON(object)) return /** @type {Form} */ (this.of(new Raw(object.rawJSON), ""));
    const names = Object.keys(object);
    /** @type {Record<string, Form>} */
    const members = {};
    let hasMethods = false;
    // One member after the other, since a getter may change what an earlier one has returned.
    for (const name of names) {
      const value = object[name];
      const isMethod = !this.#isRequest && typeof value === "function" && !("toJSON" in value);
      hasMethods ||= isMethod;
      const form = isMethod ? undefined : this.of(value, name);
      if (form !== undefined) addMember(members, name, form);
      if (form === null || (typeof value === "object" && value?.rawJSON === "null")) this.nulls.push([...this.#path, name]);
    }
    const isEmptied = hasMethods && Object.keys(members).length === 0;
    if (isEmptied || this.hides(object, names.length)) throw this.#noForm(describe(object));
    return members;
  }

  /**
   * Whether the enumerable properties of `object`, which are `count`, leave out too much of it.
   * @param {any} object @param {number} count @returns {boolean}
   */
  hides(object, count) {
    const looksEmpty = count === 0;
    if (ArrayBuffer.isView(object) && types.isTypedArray(object)) return false;
    if (isNodeStream(object) || (Symbol.toStringTag in object && brandOf(object) === "Response")) return true;
    if (!this.#isRequest && !looksEmpty) return false;
    if (this.#isRequest && hasUnlistedData(object, count)) return true;
    const state = hiddenStateOf(object);
    if (state === "certain" || (looksEmpty && state === "possible")) return true;
    if (looksEmpty && (this.#isRequest || !isPlain(object)) && Reflect.ownKeys(object).length > 0) return true;
    /** @param {symbol} symbol @returns {boolean} */
    const holdsData = (symbol) =>
      Object.prototype.propertyIsEnumerable.call(object, symbol) &&
      !EMITTER_SYMBOLS.has(symbol) &&
      !["function", "undefined"].includes(typeof object[symbol]);
    return Object.getOwnPropertySymbols(object).some(holdsData);
  }

  /** @param {any} object @returns {Form | undefined} Undefined unless it is of a type that has a tag. */
  #builtIn(object) {
    if (isPlain(object)) return undefined;
    this.#containers += 1;
    const finished = this.#isRequest ? undefined : finishedItems(object);
    const form = finished
      ? this.#tag(finished.kind, { items: this.#items(finished.items), returned: this.#items([finished.returned])[0] })
      : this.#container(object);
    this.#containers -= 1;
    if (form && !finished && Object.keys(object).length > 0) throw this.#noForm(`${describe(object)} with properties of its own`);
    const isCollection = types.isMap(object) || types.isSet(object);
    if (this.#isRequest && isCollection && addsPrivateFields(object)) throw this.#noForm(`${describe(object)} with private fields`);
    return form;
  }

  /** @param {any} object @returns {Form | undefined} */
  #container(object) {
    if (types.isMap(object)) return this.#tag("map", this.#unordered(object, (entry) => this.#items(entry)));
    if (types.isSet(object)) return this.#tag("set", this.#unordered(object, (item) => this.#items([item])[0]));
    if (types.isAnyArrayBuffer(object)) return this.#tag("array_buffer", this.#bytes(new Uint8Array(object)));
    if (types.isDataView(object)) {
      return this.#tag("data_view", this.#bytes(new Uint8Array(object.buffer, object.byteOffset, object.byteLength)));
    }
    const brand = brandOf(object);
    if (PAIR_LISTS.has(brand) && Symbol.iterator in object) return this.#pairs(brand, Array.from(object));
    if (brand === "Blob" || brand === "File") return this.#blob(object, brand);
    // The clone of a Response with a Node stream blocks until the original is read, too.
    const isResponse = brand === "Response" && !(object.body && isNodeStream(object.body));
    return isResponse && !this.#isRequest ? this.#response(object) : undefined;
  }

  /**
   * The order of these items means nothing in a request, so the place of an instance is the content of its item.
   * @param {Iterable<any>} items @param {(item: any) => Form} formOf @returns {Form[]}
   */
  #unordered(items, formOf) {
    return Array.from(items, (item) => {
      const known = this.instances.length;
      const form = formOf(item);
      for (const instance of this.instances.slice(known)) instance.push(write(form, "canonical"));
      return form;
    });
  }

  /** @param {Iterable<unknown>} items @returns {Form[]} */
  #items(items) {
    return Array.from(items, (item, index) => {
      const form = this.of(item, String(index));
      return form === undefined ? this.#tag("undefined", null) : form;
    });
  }

  /** @param {string} brand @param {[string, unknown][]} pairs @returns {Form} */
  #pairs(brand, pairs) {
    // The order of different names means nothing in a request; that of one name's values does, and the sort is stable.
    if (this.#isRequest) pairs.sort(([a], [b]) => Number(a > b) - Number(a < b));
    const tag = brand === "FormData" ? "form_data" : brand === "Headers" ? "headers" : "search_params";
    return this.#tag(tag, pairs.map((pair) => this.#items(pair)));
  }

  /** @param {any} blob @param {string} brand @returns {Form} */
  #blob(blob, brand) {
    if (!this.#isRequest && blob.size > RESULT_BYTES) throw this.#noForm("a Blob over 256 KiB");
    /** @type {Record<string, Form>} */
    const content = { type: blob.type };
    if (brand === "File") content.name = blob.name;
    // A retry that builds the same File again gives it a new time.
    if (brand === "File" && !this.#isRequest) content.last_modified = blob.lastModified;
    this.#reads.push(async () => {
      content.bytes = await this.#stream(blob.stream());
    });
    return this.#tag("blob", content);
  }

  /** @param {Response} response @returns {Form} */
  #response(response) {
    if (response.bodyUsed || response.status < 200) throw this.#noForm("a Response that is used or failed");
    const { status, statusText, url, redirected } = response;
    /** @type {Record<string, Form>} */
    const content = { status, status_text: statusText, url, redirected, headers: Array.from(response.headers), body: null };
    this.#reads.push(async () => {
      const { body } = response.clone(); // If the result is not stored after all, the first caller gets the original.
      if (body) content.body = await this.#stream(body);
    });
    return this.#tag("response", content);
  }

  /** As `#bytes`. @param {ReadableStream<Uint8Array>} stream @returns {Promise<string>} */
  async #stream(stream) {
    const [reader, hash, parts] = [stream.getReader(), createHash("sha256"), /** @type {Uint8Array[]} */ ([])];
    let length = 0;
    for (let part = await reader.read(); !part.done; part = await reader.read()) {
      if (this.#isRequest) hash.update(part.value);
      else parts.push(part.value);
      length += part.value.length;
      if (!this.#isRequest && length > RESULT_BYTES) {
        reader.cancel().catch(() => undefined); // Not awaited: for a clone it ends only with the original.
        throw new TypeError("a body is over 256 KiB");
      }
    }
    return this.#isRequest ? hash.digest("hex") : Buffer.concat(parts).toString("base64");
  }

  /** A request needs only their digest. @param {Uint8Array} bytes @returns {string} */
  #bytes(bytes) {
    return this.#isRequest ? createHash("sha256").update(bytes).digest("hex") : Buffer.from(bytes).toString("base64");
  }

  /** @param {string} tag @param {Form} content @returns {Tagged} */
  #tag(tag, content) {
    this.hasTags = true;
    return new Tagged(tag, content);
  }

  /** @param {string} what @returns {TypeError} */
  #noForm(what) {
    const place = JSON.stringify(this.#path.join("."));
    return new TypeError(`${place} is ${what}, which has no faithful JSON form: convert it, leave it out, or give it a toJSON method`);
  }
}

/**
 * An assignment to an inherited name may set the prototype, or throw if that is frozen.
 * @param {Record<string, Form>} members @param {string} name @param {Form} value @returns {void}
 */
function addMember(members, name, value) {
  if (name in Object.prototype) Object.defineProperty(members, name, { value, enumerable: true });
  else members[name] = value;
}

/** @param {object} object @returns {string} */
function describe(object) {
  if (isPlain(object)) return "an object with hidden properties";
  return `an instance of ${Object.getPrototypeOf(object).constructor?.name || brandOf(object)}`;
}

module.exports = { RESULT_BYTES, PAIR_LISTS, unwrap, Forms };
