"""What providers' clients return, and what deployments change: a model's fields, and a token."""

import dataclasses
import json
import threading
from datetime import timedelta
from http.server import BaseHTTPRequestHandler, HTTPServer

import pydantic
import pytest
import stripe

import hapax

KEY = "sk_test_never_stored"
INTENT = {"id": "pi_1", "object": "payment_intent", "amount": 5, "metadata": {"order": "o-1"}, "customer": None,
          "latest_charge": {"id": "ch_1", "object": "charge", "paid": True}}


@pytest.fixture
def provider():
    """Stripe's client on a fake, and the requests that arrive there."""
    requests = []

    class Fake(BaseHTTPRequestHandler):
        def do_POST(self):
            requests.append(self.rfile.read(int(self.headers["Content-Length"] or 0)))
            body = json.dumps(INTENT if self.command == "POST" else {"object": "list", "data": [INTENT], "has_more": False})
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body.encode())

        do_GET = do_POST

    with HTTPServer(("127.0.0.1", 0), Fake) as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        yield stripe.StripeClient(KEY, base_addresses={"api": f"http://127.0.0.1:{server.server_port}"}).v1, requests
        server.shutdown()


def test_every_caller_gets_an_object_of_stripe_and_the_node_no_api_key(provider, hapax_client):
    client, requests = provider

    @hapax.idempotent("charge", key=str)
    def charge(order):
        return {"intent": client.payment_intents.create({"amount": 5, "currency": "eur"}), "all": client.payment_intents.list()}

    for result in (charge("o-1"), charge("o-1")):
        assert isinstance(result["intent"], stripe.PaymentIntent) and result["intent"].to_dict() == INTENT
        assert [it.latest_charge.paid for it in result["all"]] == [True]
    assert len(requests) == 2
    assert KEY not in str(hapax_client.call("get", "charge", "o-1"))


def test_a_lookup_may_return_one_and_any_result_without_a_form_leaves_doubt(provider, states, caplog):
    found = [provider[0].payment_intents.create({}), object()]

    @hapax.idempotent("charge", key=str, recover=lambda order, doubt: found.pop(), recover_after=timedelta(0))
    def charge(order):
        raise TimeoutError

    for error in (TimeoutError, hapax.InDoubt):
        with pytest.raises(error):
            charge("o-1")
    assert states() == ["in_doubt"] and "`encode`" in caplog.text
    assert charge("o-1").latest_charge.id == "ch_1"


def test_an_object_of_its_second_api_keeps_its_class(hapax_client):
    account = stripe.v2.core.Account.construct_from({"id": "acct_1", "object": "v2.core.account"}, KEY)
    assert {type(hapax_client.execute("open", "k", 1, lambda run: account).value) for _ in "12"} == {type(account)}


def test_any_other_result_is_stored_by_its_to_dict_but_is_no_request(hapax_client):
    class Receipt:
        def to_dict(self):
            return {"id": 7, "fee": (1, 2)}

    assert [hapax_client.execute("charge", "k", 1, lambda run: [Receipt()]).value for _ in "12"] == 2 * [[{"id": 7, "fee": (1, 2)}]]
    with pytest.raises(TypeError):
        hapax_client.execute("charge", "other", Receipt(), lambda run: 1)


def is_replayed(client, key, first, retry):
    client.execute("charge", key, first, lambda run: 1)
    try:
        return client.execute("charge", key, retry, lambda run: 2).replayed
    except hapax.Mismatch:
        return False


def test_an_event_is_a_request_whatever_its_pending_deliveries(hapax_client):
    def event(pending, amount):
        return stripe.Event.construct_from({"id": "evt", "pending_webhooks": pending, "data": {"object": {"amount": amount}}}, KEY)

    assert is_replayed(hapax_client, "same", event(2, 5), event(1, 5))
    assert not is_replayed(hapax_client, "other", event(2, 5), event(2, 6))


def model(**fields):
    return pydantic.create_model("Order", __config__={"extra": "allow"}, **dict.fromkeys(fields, object))(**fields)


def dataclass(**fields):
    return dataclasses.make_dataclass("Order", fields)(**fields)


@pytest.mark.parametrize("order", [model, dataclass])
def test_a_new_field_that_is_none_is_no_mismatch_and_any_other_none_is(hapax_client, order):
    undeclared = order(id=1)
    undeclared.coupon = None
    pairs = [
        (order(id=1), order(id=1, coupon=None), True),
        ({"lines": [order(patch={"a": None})]}, {"lines": [order(patch={"a": None}, coupon=None)]}, True),
        (order(id=1), order(id=1, coupon=0), False),
        (order(id=1), order(id=2, coupon=None), False),
        (order(id=1), undeclared, False),
        (order(patch={}), order(patch={"a": None}), False),
        ({"id": 1}, {"id": 1, "coupon": None}, False),
    ]
    for number, (one, other, is_same) in enumerate(pairs):
        assert is_replayed(hapax_client, f"up-{number}", one, other) == is_same, number
        assert is_replayed(hapax_client, f"down-{number}", other, one) == is_same, number


def test_a_token_may_be_saved_by_notepad(tmp_path):
    (tmp_path / "token").write_bytes(b"\xef\xbb\xbfsecret\r\n")
    assert hapax._security.headers(str(tmp_path)) == {"Authorization": "Bearer secret"}
