/** The applications that `http-cases.json` is checked against: `node subject.js NAME`. `src/sdk/README.md` says what they do. */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { NothingHappened } from "hapax";

const { routes } = JSON.parse(readFileSync(new URL("../../http-cases.json", import.meta.url), "utf8"));
const [HOST, PORT] = ["127.0.0.1", Number(process.env.PORT)];

const sha256 = (bytes) => createHash("sha256").update(bytes).digest("hex");

async function ask(path, report, run) {
  const response = await fetch(`${process.env.SCRIPT}/${path}`, { method: "POST", body: JSON.stringify(report) });
  const instruction = await response.json();
  if (instruction.mark) await run.mark();
  if (instruction.checkpoint) await run.checkpoint(1);
  if (instruction.raise) throw instruction.raise === "nothing_happened" ? new NothingHappened() : new Error("as instructed");
  return { headers: [], ...instruction, body: Buffer.from(instruction.body ?? "", "base64") };
}

/** The instruction for a request, with `parts` if it streams. */
async function handle(header, body, run) {
  const step = header("x-step") ?? null;
  const seen = { body_sha256: sha256(body), token: run?.token ?? null, accept_encoding: header("accept-encoding") ?? null };
  const first = await ask("handle", { step, ...seen }, run);
  async function* parts() {
    for (let part = first; part; part = part.more && (await ask("more", { step }))) yield part.body;
  }
  return { ...first, parts: first.more && parts() };
}

function toResponse({ status, headers, body, parts }) {
  return new Response(parts ? ReadableStream.from(parts) : body.length > 0 ? body : null, { status, headers });
}

/** Each route's path and options. `headerOf` reads a header of the framework's request. */
function* table(headerOf) {
  const caller = (request) => Buffer.from(headerOf(request, "x-caller") ?? "", "latin1").toString();
  async function recover(request, _doubt, body) {
    const instruction = await ask("recover", { step: headerOf(request, "x-step") ?? null, body_sha256: sha256(body) });
    return instruction.status && toResponse(instruction);
  }
  const verify = (request) => headerOf(request, "x-signature") === "good";
  const refusal = ({ reply }) => Response.json({ code: reply });
  for (const [path, options] of Object.entries(routes)) {
    const functions = { verify: options.verify && verify, refusal: options.refusal && refusal };
    if ("recover_after_ms" in options) functions.recover = recover;
    yield [path.replace(/\{(\w+)\}/g, ":$1"), { caller, ...options, ...functions }];
  }
}

async function serveExpress(name) {
  const [{ default: express }, { idempotency, runOf }] = [await import(name), await import("hapax/express")];
  async function respond(req, res) {
    const { status, headers, body, parts } = await handle((header) => req.get(header), await buffer(req), runOf(req));
    res.status(status);
    for (const [header, value] of headers) res.appendHeader(header, value);
    if (!parts) return res.end(body);
    for await (const part of parts) res.write(part);
    res.end();
  }
  const app = express();
  for (const [path, options] of table((req, header) => req.get(header))) {
    app.all(path, idempotency(options), (req, res, next) => respond(req, res).catch(next));
  }
  app.listen(PORT, HOST);
}

async function serveFastify() {
  const [{ default: Fastify }, { idempotency, runOf }] = [await import("fastify"), await import("hapax/fastify")];
  const app = Fastify({ bodyLimit: 64 << 20, routerOptions: { maxParamLength: 4096 } });
  app.removeAllContentTypeParsers();
  app.addContentTypeParser("*", { parseAs: "buffer" }, (_request, body, done) => done(null, body));
  await app.register(idempotency, { caller: "one" });
  for (const [path, options] of table((request, name) => request.headers[name])) {
    app.all(path, { config: { idempotency: options } }, async (request, reply) => {
      const sent = request.body ?? (await buffer(request.raw));
      const { status, headers, body, parts } = await handle((name) => request.headers[name], sent, runOf(request));
      for (const [name, value] of headers) reply.raw.appendHeader(name, value);
      return reply.code(status).send(parts ? Readable.from(parts) : body.length > 0 ? body : undefined);
    });
  }
  await app.listen({ port: PORT, host: HOST });
}

async function serveHono(subject) {
  const [{ Hono }, { serve }] = [await import(subject), await import("@hono/node-server")];
  const { idempotency, runOf } = await import("hapax/hono");
  const respond = async (c) => toResponse(await handle((name) => c.req.header(name), await c.req.bytes(), runOf(c)));
  const app = new Hono();
  for (const [path, options] of table((c, name) => c.req.header(name))) {
    app.all(path, idempotency(options), respond);
  }
  serve({ fetch: app.fetch, port: PORT, hostname: HOST });
}

async function serveNest(subject) {
  const platform = subject === "nestjs" ? "express" : "fastify";
  const [{ All }, { createApp }] = [await import("@nestjs/common"), await import("./nestjs.js")];
  const { Idempotent, runOf, useIdempotency } = await import("hapax/nestjs");
  async function respond(request, response) {
    const sent = await buffer(request.raw ?? request);
    const { status, headers, body, parts } = await handle((name) => request.headers[name], sent, runOf(request));
    const res = response.raw ?? response;
    res.statusCode = status;
    for (const [name, value] of headers) res.appendHeader(name, value);
    if (!parts) return void res.end(body);
    for await (const part of parts) res.write(part);
    res.end();
  }
  const rows = [...table((request, name) => request.headers[name])];
  const handlers = rows.map(([path, options]) => [[All(path), Idempotent(options)], respond]);
  const app = await createApp(platform, handlers, { bodyParser: false });
  useIdempotency(app, { caller: "one" });
  if (platform === "fastify") {
    app.getHttpAdapter().getInstance().removeAllContentTypeParsers();
    app.getHttpAdapter().getInstance().addContentTypeParser("*", (_request, _body, done) => done(null));
  }
  await app.listen(PORT, HOST);
}

const SUBJECTS = {
  express4: serveExpress,
  express: serveExpress,
  fastify: serveFastify,
  hono4: serveHono,
  hono: serveHono,
  nestjs: serveNest,
  "nestjs-fastify": serveNest,
};
await SUBJECTS[process.argv[2]](process.argv[2]);
