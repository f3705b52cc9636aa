/** Commits in the handler, after its response. */
import timeout from "connect-timeout";
import express from "express";
import { idempotency, runOf } from "hapax/express";
import { HOST, ONE, Order, PORT, TIMEOUT_MS, rowsOf, statusOf, stopGracefully } from "./orders.js";

async function place(req, res) {
  const order = new Order(req.get("x-order"), req.path, ["commit"]);
  const status = await order.place(runOf(req));
  if (req.timedout) return;
  res.status(status).json({});
  await order.commit(status);
}

const app = express();
app.get("/places", (_req, res) => res.json(["before", "after", "commit"]));
app.get("/rows/:order", async (req, res) => res.json(await rowsOf(req.params.order)));
app.post("/orders", idempotency(ONE), place);
app.post("/timed/orders", idempotency(ONE), timeout(TIMEOUT_MS), place);
app.use((error, _req, res, next) => (res.headersSent ? next(error) : res.status(statusOf(error)).json({})));
stopGracefully(app.listen(PORT, HOST));
