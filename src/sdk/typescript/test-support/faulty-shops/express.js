/** Commits in earlier middleware that wraps `res.end`. */
import timeout from "connect-timeout";
import express from "express";
import { idempotency, runOf } from "hapax/express";
import { EVENTS, HOST, ONE, Order, PLACES, PORT, TIMEOUT_MS, rowsOf, statusOf, stopGracefully } from "./orders.js";

function transaction(req, res, next) {
  const order = (req.order = new Order(req.get("x-order"), req.path, ["commit", "hook"]));
  const { end } = res;
  async function finish(...args) {
    res.end = end;
    const status = await order.commit(res.statusCode).then(() => order.hook()).catch(statusOf);
    if (status) res.status(status).json({});
    else res.end(...args);
  }
  res.end = (...args) => finish(...args) && res;
  res.once("finish", () => order.answered());
  next();
}

async function place(req, res) {
  const status = await req.order.place(runOf(req));
  if (!req.timedout) res.status(status).json({});
}

const app = express();
app.get("/places", (_req, res) => res.json(PLACES));
app.get("/rows/:order", async (req, res) => res.json(await rowsOf(req.params.order)));
app.use(transaction);
app.post("/orders", idempotency(ONE), place);
app.post("/timed/orders", idempotency(ONE), timeout(TIMEOUT_MS), place);
app.post("/streamed/orders", idempotency(ONE), async (req, res) => {
  res.set(EVENTS);
  for await (const event of req.order.events(runOf(req))) res.write(event);
  res.end();
});
app.use((error, _req, res, next) => (res.headersSent ? next(error) : res.status(statusOf(error)).json({})));
stopGracefully(app.listen(PORT, HOST));
