/** NestJS applications without the syntax of decorators, which Node lacks. */
import { Controller, Module, Req, Res } from "@nestjs/common";
import { APP_INTERCEPTOR, NestFactory } from "@nestjs/core";

/**
 * Each route is `[decorators, handler]`. A handler gets the request, and with a second parameter the response, which it must then send.
 * `outer` are global interceptors, which run outside any that is added later.
 */
export async function createApp(platform, routes, { outer = [], ...options } = {}) {
  class Routes {}
  for (const [index, [decorators, handler]] of routes.entries()) {
    const name = `route${index}`;
    const descriptor = { value: (...args) => handler(...args), configurable: true };
    Req()(Routes.prototype, name, 0);
    if (handler.length > 1) Res()(Routes.prototype, name, 1);
    Object.defineProperty(Routes.prototype, name, Reflect.decorate(decorators, Routes.prototype, name, descriptor));
  }
  Controller()(Routes);

  class Root {}
  const providers = outer.map((intercept) => ({ provide: APP_INTERCEPTOR, useValue: { intercept } }));
  Module({ controllers: [Routes], providers })(Root);
  return NestFactory.create(Root, await adapterFor(platform), { logger: false, abortOnError: false, ...options });
}

async function adapterFor(platform) {
  if (platform === "express") return new (await import("@nestjs/platform-express")).ExpressAdapter();
  const { FastifyAdapter } = await import("@nestjs/platform-fastify");
  return new FastifyAdapter({ routerOptions: { maxParamLength: 4096 } });
}
