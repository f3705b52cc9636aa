/** Callers that can change between the tries of one request, which would give each try a key of its own. */
"use strict";

/** What `String` makes of an object. */
const OBJECT_TEXT = /\[object [\w ]+\]/;

/** What is wrong with a caller, if anything. It never quotes the caller. @param {string} caller @returns {string | undefined} */
function instabilityOf(caller) {
  if (OBJECT_TEXT.test(caller)) return "the text of an object";
  return caller.split(/[^\w.-]+/).some(isExpiringJwt) ? "a token that expires" : undefined;
}

/** @param {string} text @returns {boolean} */
function isExpiringJwt(text) {
  const parts = text.split(".");
  try {
    return parts.length === 3 && Object.hasOwn(JSON.parse(Buffer.from(parts[1], "base64url").toString()), "exp");
  } catch {
    return false;
  }
}

module.exports = { instabilityOf };
