/**
 * How results and checkpoints are stored, and rebuilt.
 *
 * Contract: a value that is JSON data is stored as that JSON. One with a tag is stored as tagged JSON and marked as such, a
 * result by its content type and a checkpoint by an envelope, so that no data of another caller is taken for a tag.
 */
"use strict";
const { isUtf8 } = require("./builtins.cjs").buffer;
const { createHash } = require("./builtins.cjs").crypto;
const { Forms, RESULT_BYTES } = require("./forms.cjs");
const { Raw, parse, write } = require("./json.cjs");
const { iteratorOver } = require("./lazy.cjs");
const { warn } = require("./log.cjs");

/** @typedef {import("./errors.cjs").Answer} Answer */
/**
 * What is stored of a result: JSON text or bytes, and whether the text has tags.
 * @typedef {{ data: string | Buffer, hasTags: boolean }} Packed
 */

const TAGGED_TYPE = "application/vnd.hapax.js+json";
const ENVELOPE = `{"${TAGGED_TYPE}":`;

/**
 * Copies the value before it returns its promise. Throws a TypeError if the value has no form.
 * @param {unknown} value @returns {Promise<Packed>}
 */
async function packResult(value) {
  if (value instanceof Uint8Array) return { data: Buffer.from(value), hasTags: false };
  const forms = new Forms("result");
  const form = forms.of(value ?? null, "result");
  if (form === undefined) throw new TypeError("toJSON of the result returned undefined");
  await forms.read();
  return { data: forms.text(form), hasTags: forms.hasTags };
}

/**
 * The members `result` and `metadata` of a call.
 * @param {Packed} packed @param {Answer} [metadata] @returns {Answer}
 */
function resultMembers({ data, hasTags }, metadata) {
  const result = typeof data === "string" ? new Raw(data) : data;
  if (!hasTags) return { result, metadata };
  if (metadata?.content_type) throw new TypeError("a result with a content_type of its own must be JSON data or bytes");
  return { result, metadata: { ...metadata, content_type: TAGGED_TYPE } };
}

/**
 * What is stored of a result, if it has a form, and what its caller gets. Never throws: the effect has happened.
 * @param {string} operation @param {any} value @param {import("./options.cjs").Hooks} hooks
 * @returns {Promise<{ value: any, packed: Packed | undefined }>}
 */
async function storedForm(operation, value, { encode, decode }) {
  let packed;
  try {
    const candidate = await packResult(encode ? await encode(value) : value);
    const stored = unpackResult(candidate);
    packed = candidate;
    return { value: decode ? await decode(stored) : stored, packed };
  } catch (error) {
    warn(`the result of ${operation} ${packed ? "is kept, but decode failed" : "is not kept, and retries get none"}`, error);
    return { value, packed };
  }
}

/**
 * The members of a call that store a result, or say that it is omitted.
 * @param {Packed | undefined} packed @param {boolean} keep @returns {Answer}
 */
function storedMembers(packed, keep) {
  const data = packed?.data ?? "";
  const length = Buffer.byteLength(data);
  if (keep && packed && length <= RESULT_BYTES) return resultMembers(packed);
  return { result_omitted: { length, sha256: createHash("sha256").update(data).digest("hex") } };
}

/**
 * What a retry will get.
 * @param {Packed} packed @returns {any}
 */
function unpackResult({ data, hasTags }) {
  if (typeof data !== "string") return Buffer.from(data);
  return hasTags ? rebuild(parse(data)) : parse(data);
}

/**
 * The result in a node's answer.
 * @param {Answer} answer @returns {any}
 */
function resultOf({ result, result_encoding, metadata }) {
  const contentType = metadata?.content_type ?? "";
  const isInline = result_encoding !== "utf-8" && result_encoding !== "base64";
  const data = isInline ? result : Buffer.from(result, result_encoding);
  const value = !isInline && /json/i.test(contentType) ? jsonOrBytes(data) : data;
  return contentType === TAGGED_TYPE ? rebuild(value) : value;
}

/**
 * The JSON text of a checkpoint. Throws a TypeError if the value has no form.
 * @param {unknown} point @returns {string}
 */
function packCheckpoint(point) {
  const forms = new Forms("result");
  const form = forms.of(point, "checkpoint") ?? null;
  if (forms.mustRead) throw new TypeError("a checkpoint cannot hold a Blob or a Response");
  const text = write(form, "plain");
  return forms.hasTags || text.startsWith(ENVELOPE) ? `${ENVELOPE}${write(form, "tagged")}}` : text;
}

/**
 * The checkpoint in a node's answer; undefined if there is none.
 * @param {Answer} answer @returns {any}
 */
function checkpointOf({ checkpoint, checkpoint_encoding }) {
  if (checkpoint_encoding !== "utf-8" && checkpoint_encoding !== "base64") return checkpoint;
  const value = jsonOrBytes(Buffer.from(checkpoint, checkpoint_encoding));
  return checkpoint.startsWith(ENVELOPE) ? rebuild(value[TAGGED_TYPE]) : value;
}

/**
 * Callers in other languages may store anything: an empty body, or lines of JSON.
 * @param {Buffer} bytes @returns {any}
 */
function jsonOrBytes(bytes) {
  try {
    return isUtf8(bytes) ? parse(bytes.toString()) : bytes;
  } catch {
    return bytes;
  }
}

/** @param {any} data Parsed from tagged JSON. @returns {any} */
function rebuild(data) {
  if (typeof data !== "object" || data === null) return data;
  if (Array.isArray(data)) return data.map(rebuild);
  const members = Object.entries(data);
  if (members.length === 1 && /^\$(?!\$)/.test(members[0][0])) return rebuildTag(members[0][0].slice(1), rebuild(members[0][1]));
  return Object.fromEntries(members.map(([name, value]) => [name.replace(/^\$/, ""), rebuild(value)]));
}

/** @param {string} base64 @returns {Uint8Array<ArrayBuffer>} With a buffer of its own, not a slice of Node's pool. */
const bytesOf = (base64) => new Uint8Array(Buffer.from(base64, "base64"));

/**
 * Headers joins repeated lines with ", " and trims what it is given, so empty lines at the end must be lines again.
 * @param {[string, string][]} headers @returns {[string, string][]}
 */
const headerLines = (headers) =>
  headers.flatMap(([name, value]) => value.split(/, (?=(?:, )*$)/).map((line) => /** @type {[string, string]} */ ([name, line])));

/** @param {string} tag @param {any} content @returns {unknown} */
function rebuildTag(tag, content) {
  switch (tag) {
    case "undefined":
      return undefined;
    case "number":
      return Number(content);
    case "bigint":
      return BigInt(content);
    case "bytes":
      return Buffer.from(content, "base64");
    case "array_buffer":
      return bytesOf(content).buffer;
    case "data_view":
      return new DataView(bytesOf(content).buffer);
    case "map":
    case "set": {
      const collection = tag === "map" ? new Map(content) : new Set(content);
      if (collection.size < content.length) throw new TypeError(`different keys of a ${tag} have the same JSON form`);
      return collection;
    }
    case "headers":
      return new Headers(headerLines(content));
    case "search_params":
      return new URLSearchParams(content);
    case "form_data": {
      const form = new FormData();
      for (const [name, value] of content) form.append(name, value);
      return form;
    }
    case "blob": {
      const { type, name, last_modified: lastModified } = content;
      const parts = [bytesOf(content.bytes)];
      return name === undefined ? new Blob(parts, { type }) : new File(parts, name, { type, lastModified });
    }
    case "response": {
      const { status, status_text: statusText, headers, body, url, redirected } = content;
      const response = new Response(body === null ? null : bytesOf(body), { status, statusText, headers: headerLines(headers) });
      return Object.defineProperties(response, { url: { value: url }, redirected: { value: redirected } });
    }
    case "iterator":
    case "async_iterator":
    case "web_stream":
    case "node_stream":
      return iteratorOver({ kind: tag, items: content.items, returned: content.returned });
    default:
      throw new TypeError(`the stored value has the tag ${JSON.stringify(tag)}, which only a newer version of this package knows`);
  }
}

module.exports = { packResult, resultMembers, storedForm, storedMembers, unpackResult, resultOf, packCheckpoint, checkpointOf };
