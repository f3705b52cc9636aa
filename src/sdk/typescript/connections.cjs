/**
 * The connections to the nodes, and one request on one of them. Clients without a security directory share them.
 *
 * A security directory has `ca.crt`, and `own.crt` with `own.key`, or a `token`. It is read again for each connection. The built-in
 * `fetch` takes no certificates, and several times the processor time.
 */
"use strict";
const { crypto: { randomUUID }, fs: { existsSync, readFileSync }, http, https, path: { join }, tls, url: { urlToHttpOptions } } = require("./builtins.cjs");

/** @import { Stop } from "./stop.cjs" */

/** A proxy may close an idle connection at any time, and a call that meets this may have had an effect. */
const AGENT = { keepAlive: true, timeout: 5_000 };
const SHARED = { http: new http.Agent(AGENT), https: new https.Agent(AGENT) };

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

/** @param {string | undefined} directory */
function secureAgent(directory) {
  if (!directory) return SHARED.https;
  /** @param {any} options */
  const createConnection = (options) => {
    const name = existsSync(join(directory, "own.crt")) ? "own" : "tls";
    return tls.connect({ ...options, ca: read(directory, "ca.crt"), cert: read(directory, `${name}.crt`), key: read(directory, `${name}.key`) });
  };
  return Object.assign(new https.Agent(AGENT), { createConnection });
}

/** Returns the function that sends a request to this node. @param {string} node @param {string | undefined} directory */
function sender(node, directory) {
  const url = new URL(node);
  const [{ request }, agent] = url.protocol === "https:" ? [https, secureAgent(directory)] : [http, SHARED.http];
  const [{ hostname, port }, base] = [urlToHttpOptions(url), url.pathname.replace(/\/$/, "")];
  /**
   * @param {string} path @param {string | undefined} body @param {Stop} stop @param {Record<string, string>} fields
   * @returns {Promise<{ status: number, text: string, leader?: string, rank?: string }>}
   */
  return (path, body, stop, fields) =>
    new Promise((resolve, reject) => {
      stop.throwIfStopped();
      const token = directory && read(directory, "token");
      const call = randomUUID();
      const headers = { ...fields, "Hapax-Call": call, ...(token && { Authorization: `Bearer ${token.trim()}` }) };
      const asked = request({ hostname, port, path: base + path, method: body === undefined ? "GET" : "POST", headers, agent }, (response) => {
        const given = /** @type {Record<string, string | undefined>} */ (response.headers);
        // A proxy's own answers name no call.
        const { "hapax-leader": leader, "hapax-rank": rank, "hapax-call": answered = call } = given;
        if (answered !== call) {
          asked.destroy();
          return reject(new Error("it gave the answer to another call: check the proxy before the node"));
        }
        /** @type {Buffer[]} */
        const parts = [];
        response.on("data", (part) => parts.push(part));
        response.on("end", () => {
          stop.listener = undefined;
          resolve({ status: response.statusCode ?? 0, text: Buffer.concat(parts).toString(), leader, rank });
        });
        response.on("error", reject);
      });
      stop.listener = (reason) => asked.destroy(reason);
      asked.on("error", reject);
      asked.end(body);
    });
}

module.exports = { check, sender };
