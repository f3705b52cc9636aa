/** Commits in the handler, since nothing outside the wrapper can be seen. */
import { serve } from "@hono/node-server";
import { runOf, withIdempotency } from "hapax/fetch";
import { EVENTS, HOST, ONE, Order, PLACES, PORT, rowsOf, statusOf, stopGracefully } from "./orders.js";

const pathOf = (request) => new URL(request.url).pathname;
const orderOf = (request) => new Order(request.headers.get("x-order"), pathOf(request), PLACES);

async function place(request) {
  const order = orderOf(request);
  const status = await order.place(runOf(request));
  await order.commit(status);
  return Response.json({}, { status });
}

function stream(request) {
  const events = ReadableStream.from(orderOf(request).events(runOf(request)));
  return new Response(events.pipeThrough(new TextEncoderStream()), { headers: EVENTS });
}

const ROUTES = {
  "/places": () => Response.json(PLACES.filter((it) => it !== "hook" && it !== "answered")),
  "/orders": withIdempotency(ONE, place),
  "/timed/orders": withIdempotency(ONE, place),
  "/streamed/orders": withIdempotency(ONE, stream),
};

async function route(request) {
  const path = pathOf(request);
  try {
    return await (ROUTES[path]?.(request) ?? Response.json(await rowsOf(path.slice("/rows/".length))));
  } catch (error) {
    return Response.json({}, { status: statusOf(error) });
  }
}
stopGracefully(serve({ fetch: route, port: PORT, hostname: HOST }));
