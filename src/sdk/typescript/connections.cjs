/**
 * A client's connections, and one request on one of them.
 *
 * A security directory has `ca.crt`, and `own.crt` with `own.key`, or a `token`. It is read again for each connection. The built-in
 * `fetch` takes no certificates, and several times the processor time.
 */
"use strict";
const { fs: { existsSync, readFileSync }, http, https, path: { join }, tls } = require("./builtins.cjs");

/** A proxy may close an idle connection at any time, and a call that meets this may have had an effect. */
const AGENT = { keepAlive: true, timeout: 5_000 };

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
  const agent = new https.Agent(AGENT);
  if (!directory) return agent;
  /** @param {any} options */
  const createConnection = (options) => {
    const name = existsSync(join(directory, "own.crt")) ? "own" : "tls";
    return tls.connect({ ...options, ca: read(directory, "ca.crt"), cert: read(directory, `${name}.crt`), key: read(directory, `${name}.key`) });
  };
  return Object.assign(agent, { createConnection });
}

/** Returns the function that sends a request. @param {string | undefined} directory */
function sender(directory) {
  const [plain, secure] = [new http.Agent(AGENT), secureAgent(directory)];
  /**
   * @param {string} url @param {string | undefined} body @param {AbortSignal} signal @param {Record<string, string>} headers
   * @returns {Promise<{ status: number, text: string, leader?: string, rank?: string }>}
   */
  return (url, body, signal, headers) =>
    new Promise((resolve, reject) => {
      const token = directory && read(directory, "token");
      const [{ request }, agent] = url.startsWith("https:") ? [https, secure] : [http, plain];
      const all = token ? { ...headers, Authorization: `Bearer ${token.trim()}` } : headers;
      const asked = request(url, { method: body === undefined ? "GET" : "POST", headers: all, agent, signal }, (response) => {
        const { "hapax-leader": leader, "hapax-rank": rank } = /** @type {Record<string, string | undefined>} */ (response.headers);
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

module.exports = { check, sender };
