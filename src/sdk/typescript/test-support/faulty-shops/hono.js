/** Commits in outer middleware. */
import { serve } from "@hono/node-server";
import { idempotency, runOf, showErrors } from "hapax/hono";
import { Hono } from "hono";
import { streamSSE } from "hono/streaming";
import { timeout } from "hono/timeout";
import { HOST, ONE, Order, PLACES, PORT, TIMEOUT_MS, rowsOf, statusOf, stopGracefully } from "./orders.js";

async function transaction(c, next) {
  const order = new Order(c.req.header("x-order"), c.req.path, ["commit", "hook"]);
  c.set("order", order);
  c.env.outgoing.once("finish", () => order.answered());
  await next();
  await order.commit(c.res.status);
  const status = await order.hook();
  if (status) c.res = c.json({}, status);
}

const place = async (c) => c.json({}, await c.get("order").place(runOf(c)));

function stream(c) {
  async function write(events) {
    for await (const event of c.get("order").events(runOf(c))) await events.write(event);
  }
  return streamSSE(c, showErrors(c, write));
}

const app = new Hono();
app.get("/places", (c) => c.json(PLACES));
app.get("/rows/:order", async (c) => c.json(await rowsOf(c.req.param("order"))));
app.use(transaction);
app.post("/orders", idempotency(ONE), place);
app.post("/timed/orders", idempotency(ONE), timeout(TIMEOUT_MS), place);
app.post("/streamed/orders", idempotency(ONE), stream);
app.onError((error, c) => c.json({}, statusOf(error)));
stopGracefully(serve({ fetch: app.fetch, port: PORT, hostname: HOST }));
