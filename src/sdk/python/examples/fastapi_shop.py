import asyncio
from typing import Annotated

import bank
from fastapi import Body, FastAPI
from fastapi.responses import JSONResponse

from hapax import NothingHappened
from hapax.asgi import IdempotencyMiddleware

MERCHANTS = {"Bearer sk_test_1": "m-1"}


async def ask_bank(request, doubt):
    if found := await asyncio.to_thread(bank.find, (await request.json())["order"]):
        return JSONResponse(found, 201)
    raise NothingHappened()


app = FastAPI()
app.add_middleware(IdempotencyMiddleware, caller=lambda request: request.state.merchant, routes={
    "/v1/charges": {"operation": "payments.charge", "recover": ask_bank, "recover_after": bank.SETTLED_AFTER},
})


@app.middleware("http")  # Added later, so it runs earlier.
async def authenticate(request, call_next):
    request.state.merchant = MERCHANTS.get(request.headers.get("Authorization"))
    if not request.state.merchant:
        return JSONResponse({"error": {"message": "unknown API key"}}, 401)
    return await call_next(request)


@app.post("/v1/charges", status_code=201)
def charge(order: Annotated[str, Body()], amount: Annotated[int, Body()]):
    return bank.charge(order, amount)
