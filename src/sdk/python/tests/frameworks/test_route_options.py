"""Options whose effect the shared HTTP cases cannot show: warnings, a failing hook, and a node's refusals."""

import pytest
from werkzeug.test import Client

import hapax
from hapax._connections import Reply
from hapax.wsgi import IdempotencyMiddleware

KEY = {"Idempotency-Key": "k"}


class Refusing(hapax.Client):
    """Gets this answer to every call."""

    def __init__(self, status, **answer):
        super().__init__()
        self.reply = Reply(status, {"definite": True, **answer})

    def _send(self, *_):
        return self.reply


def client_of(**options):
    def app(environ, start_response):
        start_response("200 OK", [])
        return []

    return Client(IdempotencyMiddleware(app, **{"caller": hapax.ONE_CALLER, **options}))


@pytest.mark.parametrize(("first", "count"), [({}, 1), ({"X-Request": "k"}, 0)])
def test_an_optional_header_that_no_request_has_had_is_reported(logged, first, count):
    client = client_of(required=False, key_from="header:X-Request")
    client.post(headers=first), client.post(), client.post()
    assert logged("none has had the header x-request") == count


def test_a_nodes_warning_is_logged_once(logged):
    client = client_of(only=["/order", "/ammount"])
    client.post(json={"order": 1}, headers=KEY), client.post(json={"order": 1}, headers=KEY)
    assert logged("/ammount") == 1


@pytest.mark.parametrize(("verdict", "status"), [(True, 200), (False, 400), ("the signature is wrong", 400)])
def test_verify_also_guards_a_request_without_its_optional_key(verdict, status):
    assert client_of(required=False, verify=lambda environ, body: verdict).post().status_code == status


@pytest.mark.parametrize(("options", "headers", "status", "field"), [
    ({}, {}, 200, None), ({}, KEY, 400, "key"), ({"required": False}, KEY, 400, "key"),
    ({"verify": lambda environ, body: False}, KEY, 400, "signature"),
])
def test_a_request_that_calls_itself_grpc_evades_neither_its_key_nor_verify(options, headers, status, field):
    grpc = {"content_type": "application/grpc", "environ_overrides": {"SERVER_PROTOCOL": "HTTP/2"}}
    response = client_of(**options).post(headers=headers, **grpc)
    assert (response.status_code, (response.json or {}).get("field")) == (status, field)


@pytest.mark.parametrize(("refusal", "status", "member"), [
    (lambda environ, document: hapax.Response.json({"code": 1}, 422), 422, "code"),
    (lambda environ, document: {"code": 1}, 413, "code"), (lambda environ, document: 1 / 0, 413, "reply"),
])
def test_a_refusal_stays_one_whatever_its_hook_does(refusal, status, member):
    response = client_of(refusal=refusal, request_bytes=2).post(data="abc", headers=KEY)
    assert (response.status_code, member in response.json) == (status, True)


def test_the_default_text_of_an_object_is_no_caller(logged, states):
    assert (client_of(caller=lambda environ: str(object())).post(headers=KEY).status_code, states()) == (400, [])
    assert logged("return the client's id") == 1


def test_a_gap_is_no_outage(logged):
    node = Refusing(503, reply="unavailable", field="gap", detail="records may be lost")
    assert (client_of(client=node, unavailable="pass").post(headers=KEY).status_code, logged("records may be lost")) == (503, 1)
    with pytest.raises(hapax.Unavailable, match=r"^unavailable: records may be lost$"):
        node.execute("charge", "k", 1, pytest.fail)


def test_a_member_that_the_node_does_not_know_asks_for_its_upgrade(logged):
    node = Refusing(400, reply="invalid", field="route.secret", detail="route.secret is not a member of this call")
    client = client_of(client=node, webhook="github", operation="hooks", secret="s3cret")
    assert client.post(headers={"X-GitHub-Delivery": "k"}).status_code == 503
    assert (logged("upgrade the nodes first"), logged("s3cret")) == (1, 0)
