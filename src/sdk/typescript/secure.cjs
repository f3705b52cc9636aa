/**
 * Requests over TLS, with a security directory: `ca.crt`, and `own.crt` with `own.key`, or a `token`. It is read again for each
 * connection. (The built-in `fetch` takes no certificates.)
 */
"use strict";
const { existsSync, readFileSync } = require("./builtins.cjs").fs;
const { Agent, request } = require("./builtins.cjs").https;
const { join } = require("./builtins.cjs").path;
const { connect } = require("./builtins.cjs").tls;

/** @param {string} directory @param {string} name */
const read = (directory, name) => (existsSync(join(directory, name)) ? readFileSync(join(directory, name), "utf8") : undefined);

/**
 * A token never travels in plain text, and a plain connection stays on this machine unless it is told otherwise.
 * @param {string} node @param {string | undefined} security @param {boolean} open
 */
function check(node, security, open) {
  const { protocol, hostname } = new URL(node);
  if (protocol === "https:") return;
  if (security) throw new Error(`${node} with a security directory (${security}): its address must begin with https; set HAPAX_NODES`);
  const isHere = /^(localhost|127(\.\d+){3}|\[::1\])$/.test(hostname);
  if (!isHere && !open) throw new Error(`${node} is not this machine: use https and a security directory, or say open: true`);
}

/** @param {string} directory */
function secure(directory) {
  const agent = new Agent({ keepAlive: true });
  /** @param {any} options */
  const connection = (options) => {
    const name = existsSync(join(directory, "own.crt")) ? "own" : "tls";
    return connect({ ...options, ca: read(directory, "ca.crt"), cert: read(directory, `${name}.crt`), key: read(directory, `${name}.key`) });
  };
  Object.assign(agent, { createConnection: connection });
  /**
   * @param {string} url @param {string | undefined} body @param {AbortSignal} signal @param {Record<string, string>} given
   * @returns {Promise<{ status: number, text: string, leader?: string, rank?: string }>}
   */
  return (url, body, signal, given) =>
    new Promise((resolve, reject) => {
      const headers = { ...given };
      const token = read(directory, "token");
      if (token) headers.Authorization = `Bearer ${token.trim()}`;
      const asked = request(url, { method: body === undefined ? "GET" : "POST", headers, agent, signal }, (response) => {
        const leader = response.headersDistinct["hapax-leader"]?.[0];
        const rank = response.headersDistinct["hapax-rank"]?.[0];
        let text = "";
        response.setEncoding("utf8");
        response.on("data", (part) => (text += part));
        response.on("end", () => resolve({ status: response.statusCode ?? 0, text, leader, rank }));
        response.on("error", reject);
      });
      asked.on("error", reject);
      asked.end(body);
    });
}

module.exports = { check, secure };
