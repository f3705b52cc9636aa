/** The same service in each of Node's frameworks. It answers with the order, and has the middleware if `PROTECTED` is set. */
const [HOST, PORT, IS_PROTECTED] = ["127.0.0.1", Number(process.env.PORT), "PROTECTED" in process.env];
const [callers, route] = [{ caller: () => "m-1" }, { operation: "payments.charge" }];

const SHOPS = {
  async express() {
    const [{ default: express }, { idempotency, keepRawBody }] = [await import("express"), await import("hapax/express")];
    const before = IS_PROTECTED ? [express.json({ verify: keepRawBody }), idempotency({ ...callers, ...route })] : [express.json()];
    express().post("/charges", ...before, (req, res) => res.status(201).json(req.body)).listen(PORT, HOST);
  },

  async fastify() {
    const [{ default: Fastify }, { idempotency }] = [await import("fastify"), await import("hapax/fastify")];
    const app = Fastify();
    if (IS_PROTECTED) await app.register(idempotency, callers);
    app.post("/charges", { config: { idempotency: route } }, async (request, reply) => reply.code(201).send(request.body));
    await app.listen({ port: PORT, host: HOST });
  },

  async hono() {
    const [{ Hono }, { serve }, { idempotency }] = [await import("hono"), await import("@hono/node-server"), await import("hapax/hono")];
    const before = IS_PROTECTED ? [idempotency({ ...callers, ...route })] : [];
    const app = new Hono().post("/charges", ...before, async (c) => c.json(await c.req.json(), 201));
    serve({ fetch: app.fetch, port: PORT, hostname: HOST });
  },

  async nestjs() {
    const [{ Post }, { createApp }] = [await import("@nestjs/common"), await import("./test-support/nestjs.js")];
    const { Idempotent, useIdempotency } = await import("hapax/nestjs");
    const app = await createApp("express", [[[Post("charges"), ...(IS_PROTECTED ? [Idempotent(route)] : [])], (request) => request.body]]);
    if (IS_PROTECTED) useIdempotency(app, callers);
    await app.listen(PORT, HOST);
  },
};
await SHOPS[process.argv[2]]();
