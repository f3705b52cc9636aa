/**
 * An interceptor for NestJS, on Express or Fastify.
 *
 * It claims after the guards, and sees the handler's exceptions before a filter does. It takes the response from Node's own object,
 * so the claim ends after every other interceptor and filter. It imports neither NestJS nor RxJS.
 */
"use strict";
const { demand } = require("../options.cjs");
const { runOf } = require("./guard.cjs");
const { Routes, isSse, setOptions } = require("./nestjs-routes.cjs");
const { NodeExchange, headOf, isHttpError } = require("./node-exchange.cjs");
const { hideOutcome, ignoreLaterResponses } = require("./node-headers.cjs");
const { bodyFrom, isTaken, peek, tap } = require("./request-body.cjs");
const { isResponse } = require("./responses.cjs");

/** @import { CallHandler, ExecutionContext, INestApplication } from "@nestjs/common" with { "resolution-mode": "import" } */
/** @import { IncomingMessage } from "node:http" */
/** @import { Observable, Subscriber } from "rxjs" */
/** @import { Guard, View } from "./guard.cjs" */
/** @import { Body } from "./request-body.cjs" */
/** @template [R=any] @typedef {import("./options.cjs").Options<R>} Options */

/** For each request of an application that has the interceptor. @type {WeakMap<IncomingMessage, ReturnType<typeof tap>>} */
const taps = new WeakMap();
/** @type {WeakMap<object, Buffer>} */
const bodies = new WeakMap();
/** @type {WeakSet<object>} */
const intercepted = new WeakSet();
/** Settles when all interceptors of a request have ended. @type {WeakMap<object, Promise<void>>} */
const chains = new WeakMap();

/**
 * Runs the application's handlers once per key, and gives every retry the first response. Call it before `listen` or `init`, and
 * before you add a body parser.
 * @template [R=any] The platform's request. @param {INestApplication} app @param {Options<R>} options @returns {void}
 */
function useIdempotency(app, options) {
  demand(!Reflect.get(app, "isInitialized"), "useIdempotency", "called before app.listen and app.init");
  const routes = new Routes(app, options);

  /** @param {any} request @param {any} response @param {() => void} next */
  function hapaxIdempotency(request, response, next) {
    hideOutcome(rawOf(response));
    taps.set(rawOf(request), tap(rawOf(request), routes.requestBytesMax));
    next();
  }
  const adapter = app.getHttpAdapter();
  demand(["express", "fastify"].includes(adapter.getType()), "the platform of NestJS", "Express or Fastify");
  if (adapter.getType() === "fastify") adapter.getInstance().addHook("onRequest", hapaxIdempotency);
  else app.use(hapaxIdempotency);

  app.useGlobalInterceptors({ intercept: (context, next) => intercept(routes, context, next) });
  Reflect.get(app, "config").getGlobalInterceptors().unshift({ intercept: watchChain });
}

/**
 * The outermost interceptor. A handler with `@Res()` responds before the others have ended, and one of them may still commit.
 * @param {ExecutionContext} context @param {CallHandler} next @returns {Observable<unknown>}
 */
function watchChain(context, next) {
  const handled = next.handle();
  if (context.getType() !== "http") return handled;

  const Kind = /** @type {typeof Observable} */ (handled.constructor);
  return new Kind((subscriber) => {
    /** @type {(error: unknown) => void} */
    let fail = () => undefined;
    /** @type {Promise<void>} */
    const chain = new Promise((resolve, reject) => {
      fail = reject;
      subscriber.add(() => resolve());
    });
    chain.catch(() => undefined); // NestJS handles the error.
    chains.set(context.getArgByIndex(0), chain);

    return handled.subscribe({
      next: (value) => subscriber.next(value),
      complete: () => subscriber.complete(),
      error(error) {
        fail(error);
        subscriber.error(error);
      },
    });
  });
}

/**
 * A decorator for a controller or a handler: options that replace those of `useIdempotency`, or false to exempt it.
 * @template [R=any] @param {Partial<Options<R>> | false} options @returns {ClassDecorator & MethodDecorator}
 */
function Idempotent(options) {
  /** @param {any} target @param {unknown} [_name] @param {PropertyDescriptor} [descriptor] */
  return (target, _name, descriptor) => setOptions(descriptor?.value ?? target, options, { intercept: demandSetUp });
}

/** Options that nothing applies must not pass for protection. @param {ExecutionContext} context @param {CallHandler} next */
function demandSetUp(context, next) {
  if (context.getType() === "http" && taps.has(rawOf(context.switchToHttp().getRequest()))) return next.handle();
  throw new Error("@Idempotent() needs an HTTP handler, and useIdempotency(app, options)");
}

/** @param {Routes} routes @param {ExecutionContext} context @param {CallHandler} next @returns {Observable<unknown>} */
function intercept(routes, context, next) {
  const handled = next.handle();
  const guard = context.getType() === "http" && routes.guardOf(context.getClass(), context.getHandler());
  if (!guard) return handled;
  const [request, response] = context.getArgs();
  const view = viewOf(request);
  if (guard.isNested(view) ? !intercepted.has(request) : !guard.covers(view)) return handled;
  if (isSse(context.getHandler())) throw new Error("@Sse() sends its status before the claim: stream with @Res(), or return a stream");

  const Kind = /** @type {typeof Observable} */ (handled.constructor);
  return new Kind((subscriber) => {
    if (intercepted.has(request)) throw new Error("an interceptor tried to run a protected handler again");
    intercepted.add(request);
    protect(guard, view, response, next, subscriber).catch((error) => subscriber.error(error));
  });
}

/**
 * @param {Guard} guard @param {View} view @param {any} response @param {CallHandler} next
 * @param {Subscriber<unknown>} subscriber @returns {Promise<void>}
 */
async function protect(guard, view, response, next, subscriber) {
  const request = view.request();
  const res = rawOf(response);
  let hasResult = false;
  // An outer interceptor, such as a timeout, stops listening. That does not stop the handler.
  const hasTimedOut = () => (subscriber.closed && !hasResult) || request.timedout === true;
  const exchange = new NodeExchange(rawOf(request), res, hasTimedOut);

  const { answer, attempt } = await guard.admit(view);
  if (answer && !exchange.isAnswered) send(exchange, response, answer);
  if (attempt) guard.attach(request, attempt);
  if (answer || !exchange.begin(attempt)) {
    // Outer interceptors must finish too, as to close their transaction.
    subscriber.next(undefined);
    return subscriber.complete();
  }

  let [hasEnded, hasFailed] = [false, false];
  // NestJS runs the handler in the context in which `handle` is called.
  const handled = attempt ? attempt.call(() => next.handle()) : next.handle();
  const subscription = handled.subscribe({
    next(value) {
      hasResult = true;
      exchange.responded(isResponse(value) ? value.status : res.statusCode);
      if (isStream(value)) exchange.cancelOnHangUp();
      subscriber.next(value);
    },
    error(error) {
      hasResult = hasEnded = hasFailed = true;
      exchange.failed({ error, isDeliberate: isDeliberate(error), isHandled: true, isThrottled: error?.name === "ThrottlerException" });
      // NestJS would end half a response as if it were whole.
      if (attempt?.isShadow === false && res.headersSent && !res.writableEnded) res.destroy();
      subscriber.error(error);
    },
    complete() {
      hasResult = hasEnded = true;
      subscriber.complete();
    },
  });
  const ended = new Promise((resolve) => subscription.add(() => resolve(undefined)));
  const chain = chains.get(request)?.catch((error) => hasFailed || Promise.reject(error)); // An error of the handler counts once.
  exchange.follow(() => ended);
  Promise.resolve(exchange.follow(() => chain)).catch(() => undefined);

  subscriber.add(() => {
    // After a hang-up, NestJS cancels a handler that returns an Observable, and makes no response.
    if (!hasEnded && rawOf(request).socket?.destroyed) exchange.cancel();
    subscription.unsubscribe();
  });
}

/** Sends a replay or a refusal. @param {NodeExchange} exchange @param {any} response @param {import("./responses.cjs").Message} message */
function send(exchange, response, message) {
  const res = rawOf(response);
  for (const [name, value] of Object.entries(response.getHeaders())) if (value !== undefined) res.setHeader(name, value);
  response.hijack?.();
  exchange.send(message);
  ignoreLaterResponses(res);
}

/** Whether it is an HttpException of the handler. A timeout interceptor throws one with 408. @param {any} error @returns {boolean} */
const isDeliberate = (error) => isHttpError(error) || (typeof error?.getStatus === "function" && error.getStatus() !== 408);

/** Whether NestJS streams it, and so drops it after a hang-up. @param {any} value @returns {boolean} */
const isStream = (value) => isResponse(value) || ["getStream", Symbol.asyncIterator].some((name) => typeof value?.[name] === "function");

/** Node's own request or response. @param {any} message @returns {any} */
const rawOf = (message) => message.raw ?? message;

/** @param {any} request @returns {View} */
function viewOf(request) {
  return {
    ...headOf(rawOf(request)),
    request: () => request,
    method: request.originalMethod ?? request.method,
    runsAs: request.method,
    target: request.originalUrl,
    parameter(name) {
      const path = request.route?.path ?? request.routeOptions?.url;
      if (name in request.params || String(path).includes(`:${name}`)) return request.params[name];
      throw new Error(`key_from is path:${name}, but this route has no :${name}`);
    },
    async body(limit) {
      const body = await readBody(request, limit);
      if ("bytes" in body) bodies.set(request, body.bytes);
      return body;
    },
  };
}

/** @param {any} request @param {number} limit @returns {Promise<Body>} */
async function readBody(request, limit) {
  const req = rawOf(request);
  if (!isTaken(req)) return peek(req, limit);
  const tapped = taps.get(req)?.(limit);
  if (tapped) return tapped;
  if (Buffer.isBuffer(request.rawBody)) return bodyFrom(request.rawBody, limit, true);
  throw new Error("the request body was read before useIdempotency could see it: call that before you add a body parser");
}

/**
 * The bytes of the body, to check a signature. Throws unless the interceptor has read them.
 * @param {object} request @returns {Buffer}
 */
function rawBodyOf(request) {
  const body = bodies.get(request);
  if (!body) throw new Error("the idempotency interceptor has not read the body of this request");
  return body;
}

module.exports = { Idempotent, rawBodyOf, runOf, useIdempotency };
