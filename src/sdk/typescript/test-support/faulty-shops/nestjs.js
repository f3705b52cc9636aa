/** Commits in a global interceptor: `node nestjs.js PLATFORM`. */
import { Get, Post, RequestTimeoutException, UseInterceptors } from "@nestjs/common";
import { runOf, useIdempotency } from "hapax/nestjs";
import { mergeMap, throwError, timeout } from "rxjs";
import { createApp } from "../nestjs.js";
import { EVENTS, HOST, Order, PLACES, PORT, TIMEOUT_MS, rowsOf, statusOf, stopGracefully } from "./orders.js";

function transaction(context, next) {
  const [request, response] = context.getArgs();
  const order = (request.order = new Order(request.headers["x-order"], request.url, ["commit", "hook"]));
  request.response = response;
  (response.raw ?? response).once("finish", () => order.answered());
  async function finish(value) {
    await order.commit(response.statusCode);
    const status = await order.hook();
    if (status) response.status(status);
    return value;
  }
  return next.handle().pipe(mergeMap(finish));
}

async function place(request) {
  const status = await request.order.place(runOf(request));
  request.response.status(status);
  return {};
}

function stream(request) {
  request.response.header("content-type", EVENTS["content-type"]);
  return request.order.events(runOf(request));
}

const expired = () => throwError(() => new RequestTimeoutException());
const timed = UseInterceptors({ intercept: (_context, next) => next.handle().pipe(timeout({ first: TIMEOUT_MS, with: expired })) });
const routes = [
  [[Get("places")], () => PLACES],
  [[Get("rows/:order")], (request) => rowsOf(request.params.order)],
  [[Post("orders")], place],
  [[Post("timed/orders"), timed], place],
  [[Post("streamed/orders")], stream],
];
const app = await createApp(process.argv[2], routes, { outer: [transaction] });
useIdempotency(app, { caller: "one" });
app.useGlobalFilters({ catch: (error, host) => void host.getArgByIndex(1).status(statusOf(error)).send({}) });
stopGracefully(app.getHttpAdapter().getInstance().server ?? app.getHttpServer(), () => app.close());
await app.listen(PORT, HOST);
