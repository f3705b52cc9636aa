/** The status and the headers of a Node response. */
"use strict";
const { OUTCOME_HEADER, isCorsHeader } = require("./responses.cjs");

/** @import { ServerResponse } from "node:http" */

/**
 * Sets what the arguments of `writeHead` say, without sending it.
 * @param {ServerResponse} res @param {any[]} args @returns {void}
 */
function applyHead(res, [status, reason, last]) {
  res.statusCode = status;
  if (typeof reason === "string") res.statusMessage = reason;
  const headers = (typeof reason === "string" ? last : (last ?? reason)) ?? {};
  if (!Array.isArray(headers)) setLines(res, Object.entries(headers));
  else if (Array.isArray(headers[0])) setLines(res, headers);
  else setLines(res, headers.flatMap((name, index) => (index % 2 === 0 ? [[name, headers[index + 1]]] : [])));
}

/** For a replay or a refusal. @param {ServerResponse} res @param {import("./responses.cjs").Message} message @returns {void} */
function setHead(res, { status, headers }) {
  res.statusCode = status;
  setLines(res, headers.filter(([name]) => !(isCorsHeader(name) && res.hasHeader(name))));
}

/** Replaces the headers that the lines name. @param {ServerResponse} res @param {any[][]} lines @returns {void} */
function setLines(res, lines) {
  const seen = new Set();
  for (const [name, value] of lines) {
    res.setHeader(name, seen.has(name.toLowerCase()) ? [res.getHeader(name), value].flat() : value);
    seen.add(name.toLowerCase());
  }
}

/** Keeps `Hapax-Outcome` from the client, however the handler sets it. @param {ServerResponse} res @returns {void} */
function hideOutcome(res) {
  const writeHead = res.writeHead.bind(res);
  res.writeHead = (/** @type {any[]} */ ...args) => {
    applyHead(res, args);
    res.removeHeader(OUTCOME_HEADER);
    return writeHead(res.statusCode);
  };
}

/** For a framework that answers a request again, although it has its response. @param {any} res @returns {void} */
function ignoreLaterResponses(res) {
  res.write = () => true;
  res.end = () => res;
  for (const name of ["writeHead", "setHeader", "appendHeader", "removeHeader"]) {
    const method = res[name]?.bind(res);
    res[name] = (/** @type {unknown[]} */ ...args) => (res.headersSent ? res : method(...args));
  }
}

module.exports = { applyHead, hideOutcome, ignoreLaterResponses, setHead };
