import bank
from flask import Flask, g, request

from hapax import NothingHappened
from hapax.flask import Idempotency

MERCHANTS = {"Bearer sk_test_1": "m-1"}


def ask_bank(request, doubt):
    if found := bank.find((request.form or request.json)["order"]):
        return found, 201
    raise NothingHappened()


app = Flask(__name__)
Idempotency(app, caller=lambda request: g.merchant, routes={
    "charge": {"operation": "payments.charge", "recover": ask_bank, "recover_after": bank.SETTLED_AFTER},
})


@app.before_request
def authenticate():
    g.merchant = MERCHANTS.get(request.headers.get("Authorization"))
    return None if g.merchant else ({"error": {"message": "unknown API key"}}, 401)


@app.post("/v1/charges")
def charge():
    order = request.form or request.json
    return bank.charge(order["order"], int(order["amount"])), 201
