import { Body, Controller, type ExecutionContext, Module, Post, UnauthorizedException } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { NothingHappened } from "hapax";
import { Idempotent, useIdempotency } from "hapax/nestjs";

const { BANK = "http://127.0.0.1:9000", PORT = 8000, RECOVER_AFTER_MS = 15 * 60_000 } = process.env;
const merchants = new Map([["Bearer sk_test_1", "m-1"]]);

async function askBank(request: { body: { order: string } }) {
  const found = await fetch(`${BANK}/charges/${encodeURIComponent(request.body.order)}`);
  if (found.status === 404) throw new NothingHappened();
  if (found.ok) return Response.json(await found.json(), { status: 201 });
}

function canActivate(context: ExecutionContext) {
  const request = context.switchToHttp().getRequest();
  request.merchant = merchants.get(request.headers.authorization);
  if (!request.merchant) throw new UnauthorizedException("unknown API key");
  return true;
}

@Controller("v1/charges")
class Charges {
  @Post()
  @Idempotent({ operation: "payments.charge", recover: askBank, recover_after_ms: Number(RECOVER_AFTER_MS) })
  async create(@Body() order: object) {
    const body = JSON.stringify(order);
    const charged = await fetch(`${BANK}/charges`, { method: "POST", headers: { "Content-Type": "application/json" }, body });
    if (!charged.ok) throw new Error(`the bank answered ${charged.status}`);
    return charged.json();
  }
}
@Module({ controllers: [Charges] })
class Shop {}

const app = await NestFactory.create(Shop);
useIdempotency(app, { caller: (request) => request.merchant });
await app.useGlobalGuards({ canActivate }).enableShutdownHooks().listen(Number(PORT), "127.0.0.1");
