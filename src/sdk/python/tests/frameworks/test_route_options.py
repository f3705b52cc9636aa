"""Options whose effect the shared HTTP cases cannot show: warnings, a failing hook, and nodes of 0.2.0."""

import json
from datetime import timedelta

import ledger
import pytest
from werkzeug.test import Client

import hapax
from hapax.wsgi import IdempotencyMiddleware

KEY = {"Idempotency-Key": "k"}
NEW_MEMBERS = {"route": ("strict", "any_path", "keep_body"), "http": ("body_sha256", "parameters", "begun")}


class OlderNode(hapax.Client):
    """Refuses these calls as a node of 0.2.0 does, and leaves the rest to the real one."""

    def __init__(self, *verbs):
        super().__init__()
        self.paths = [f"/v1/http/{verb}" for verb in verbs]

    def _ask(self, path, body, *args):
        if path in self.paths:
            call = json.loads(body)
            fields = [f"{part}.{name}" for part, names in NEW_MEMBERS.items() for name in names if name in call[part]]
            fields += ["route.key_from"] * isinstance(call["route"].get("key_from"), list)
            fields += ["route.webhook"] * (call["route"].get("webhook") in ("adyen", "svix", "twilio"))
            if fields:
                raise hapax.HapaxError({"reply": "invalid", "definite": True, "field": fields[0]})
        return super()._ask(path, body, *args)


def client_of(status=200, marks=False, **options):
    def app(environ, start_response):
        if marks:
            environ["hapax.execution"].mark()
        start_response(f"{status} As Told", [])
        return []

    return Client(IdempotencyMiddleware(app, **{"caller": hapax.ONE_CALLER, **options}))


@pytest.mark.parametrize(("options", "count"), [
    ({}, 1), ({"strict": True}, 0), ({"strict": False}, 0), ({"routes": {"/a": {"strict": True}}}, 1),
])
def test_not_choosing_strict_is_reported_once(logged, options, count):
    client_of(**options), client_of(**options)
    assert logged("`strict` is not set") == count


@pytest.mark.parametrize(("verify", "count"), [(None, 1), (max, 0)])
def test_a_webhook_that_recovers_unsigned_bodies_is_reported(logged, verify, count):
    client_of(**ledger.HOOK, recover=max, recover_after=timedelta(0), verify=verify)
    assert logged("without `verify`") == count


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


@pytest.mark.parametrize(("options", "status"), [({}, 200), ({"verify": lambda environ, body: False}, 400)])
def test_a_request_that_calls_itself_grpc_does_not_evade_verify(options, status):
    grpc = {"content_type": "application/grpc", "environ_overrides": {"SERVER_PROTOCOL": "HTTP/2"}}
    assert client_of(**options).post(headers=KEY, **grpc).status_code == status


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


@pytest.mark.parametrize("options", [{"strict": True}, {"key_from": ["header:a", "header:b"]}, {**ledger.HOOK, "webhook": "svix"}])
def test_an_older_node_grants_nothing_that_it_cannot_judge(logged, states, options):
    response = client_of(client=OlderNode("claim"), **options).post(headers=KEY)
    assert (response.status_code, response.json["reply"], states()) == (503, "version", [])
    assert logged("needs nodes of 0.3.0: upgrade") == 1


def test_an_older_node_serves_a_route_without_new_options(states):
    client = client_of(client=OlderNode("claim", "end"), strict=False, key_from=["header:Idempotency-Key"], any_path=False)
    assert (client.post(headers=KEY).status_code, states()) == (200, ["completed"])


@pytest.mark.parametrize(("status", "options", "state"), [
    (201, {"strict": True}, "completed"), (404, {"strict": True}, "in_doubt"), (404, {"marks": True}, "in_doubt"),
    (429, {"strict": True, "outcomes": {429: "release"}}, "open"), (402, {"marks": True}, "completed"),
    (200, {**ledger.HOOK, "webhook": "svix", "any_path": True}, "completed"),
    (400, {**ledger.HOOK, "on_failure": "in_doubt", "marks": True}, "in_doubt"),
])
def test_an_older_node_ends_a_claim_without_judging_laxly(logged, states, status, options, state):
    assert (client_of(status, client=OlderNode("end"), **options).post(headers=KEY).status_code, states()) == (status, [state])
    assert logged("needs nodes of 0.3.0") == 1


def test_an_older_node_stores_what_recover_has_found():
    client = client_of(503, client=OlderNode("resolve"), strict=True, recover=lambda *_: {"id": 1}, recover_after=timedelta(0))
    assert [client.post(headers=KEY).status_code for _ in range(2)] == [503, 200]
