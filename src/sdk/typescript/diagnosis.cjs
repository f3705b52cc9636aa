/**
 * What a failed try says about its cause: an outage, or a mistake in the setup.
 *
 * Contract: an unknown error counts as a mistake, since an outage may let a request run unprotected.
 */
"use strict";

const TLS_ALERT = "\x15\x03";
const SILENT_CODES = new Set([
  "ECONNABORTED", "ECONNREFUSED", "ECONNRESET", "EHOSTDOWN", "EHOSTUNREACH", "ENETDOWN", "ENETUNREACH", "EPIPE", "ETIMEDOUT",
  "ERR_SOCKET_CONNECTION_TIMEOUT",
]);

/** A try ran out of time, or a proxy reached no node. */
class Silence extends Error {}

/** Whether a node that is down or cut off explains the error. @param {any} error @returns {boolean} */
function isSilence(error) {
  if (!error) return false;
  if (Array.isArray(error.errors)) return error.errors.some(isSilence); // One for each address of the host.
  return error instanceof Silence || SILENT_CODES.has(error.code) || error.syscall === "getaddrinfo" || isSilence(error.cause);
}

/** @param {any} error @returns {string} */
function describe(error) {
  if (String(error.rawPacket).startsWith(TLS_ALERT)) return "it speaks TLS: use https in HAPAX_NODES, and set HAPAX_SECURITY_DIR";
  return error.cause?.message || error.message || (error.errors?.[0] && describe(error.errors[0]));
}

/** The error for a response without a reply. @param {number} status @returns {Error} */
function notFromNode(status) {
  const text = `status ${status}, and not from a node`;
  if ([502, 503, 504].includes(status)) return new Silence(text);
  return new Error(`${text}: is this the port of the HTTP API (7431 by default)?`);
}

module.exports = { Silence, describe, isSilence, notFromNode };
