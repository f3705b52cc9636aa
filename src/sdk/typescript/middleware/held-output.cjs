/**
 * Holds back the bytes of an HTTP/1 response below every middleware that has wrapped its methods.
 *
 * Earlier middleware may wrap `end` to commit, and answer with an error if that fails. It calls the methods that it saved, so only
 * `_writeRaw`, through which Node passes every byte to the socket, comes after it.
 */
"use strict";

/** @import { ServerResponse } from "node:http" */

/** Whether earlier middleware stands between this response and its socket. @param {ServerResponse} res @returns {boolean} */
const isWrapped = (res) => Object.hasOwn(res, "end") && "_writeRaw" in res;

/**
 * `status` is the one that the client will get, or undefined if the application destroys the response. `open` sends the bytes.
 * @param {any} res @returns {{ status: Promise<number | undefined>, open: () => void }}
 */
function holdOutput(res) {
  const { writeHead, destroy, _writeRaw: writeRaw } = res;
  /** @type {unknown[][] | undefined} */
  let writes = [];

  /** @type {Promise<number | undefined>} */
  const status = new Promise((resolve) => {
    res.writeHead = (/** @type {unknown[]} */ ...args) => {
      writeHead.apply(res, args);
      resolve(res.statusCode);
      return res;
    };
    res.destroy = (/** @type {unknown} */ error) => {
      resolve(undefined);
      return destroy.call(res, error);
    };
    res._writeRaw = (/** @type {unknown[]} */ ...args) => {
      if (!writes) return writeRaw.apply(res, args);
      writes.push(args);
      resolve(res.statusCode);
      return true;
    };
  });

  function open() {
    for (const args of writes ?? []) writeRaw.apply(res, args);
    writes = undefined;
  }
  return { status, open };
}

module.exports = { holdOutput, isWrapped };
