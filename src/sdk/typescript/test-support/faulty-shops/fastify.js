/** Commits in an `onSend` hook that was added before the plugin. */
import { Readable } from "node:stream";
import Fastify from "fastify";
import { idempotency, runOf } from "hapax/fastify";
import { EVENTS, HOST, ONE, Order, PLACES, PORT, rowsOf, statusOf, stopGracefully } from "./orders.js";

const app = Fastify();
app.decorateRequest("order");
// `handlerTimeout` stops once Fastify has read a body.
app.addHook("onRequest", async (request) => void (request.order = new Order(request.headers["x-order"], request.url, PLACES)));
app.addHook("onSend", async ({ order }, reply) => {
  if (reply.statusCode >= 400) return;
  await order.commit(reply.statusCode);
  reply.code((await order.hook()) ?? reply.statusCode);
});
app.addHook("onResponse", async ({ order }) => order.answered());
app.setErrorHandler((error, _request, reply) => reply.code(statusOf(error)).send({}));
await app.register(idempotency, ONE);

const place = async (request, reply) => reply.code(await request.order.place(runOf(request))).send({});
app.get("/places", async () => PLACES);
app.get("/rows/:order", (request) => rowsOf(request.params.order));
app.post("/orders", place);
app.post("/timed/orders", place);
app.post("/streamed/orders", (request, reply) => reply.headers(EVENTS).send(Readable.from(request.order.events(runOf(request)))));
stopGracefully(app.server, () => app.close());
await app.listen({ port: PORT, host: HOST });
