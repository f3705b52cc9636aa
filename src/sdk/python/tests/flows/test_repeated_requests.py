"""A refusal that only the repeat of a request has met is not stored."""

import flask
import pytest

import hapax
from hapax.flask import Idempotency


@pytest.mark.parametrize("option", [{"only_flows": True}, {"repeat_within": "1h"}])
def test_a_repeat_that_is_refused_has_no_last_word(option):
    statuses = iter([504, 409, 201])
    app = flask.Flask(__name__)
    Idempotency(app, caller=hapax.ONE_CALLER, operation="request", **option)
    app.post("/pay")(lambda: ("", next(statuses)))

    sent = [app.test_client().post("/pay", headers={"Idempotency-Key": "k"}) for _ in range(4)]
    assert [response.status_code for response in sent] == [504, 409, 201, 201]
