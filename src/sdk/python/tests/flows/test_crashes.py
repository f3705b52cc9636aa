"""A crash or a freeze at each place of each kind of step."""

import itertools
from collections import Counter

import pytest
import sqlalchemy
from databases import POSTGRESQL, booked, reset
from support import Frozen, Provider, end_lease, record

import hapax
from hapax.testing import crash_everywhere


class Shop:
    """A flow with a step of each kind."""

    def __init__(self, between=lambda key: None):
        reset("postgres")
        engine = sqlalchemy.create_engine(POSTGRESQL, poolclass=sqlalchemy.NullPool)
        self.keys, self.provider, self.payouts, self.mails, numbers = [], Provider(), Provider(), Counter(), itertools.count()

        @hapax.flow("pay", key=lambda key: key, wait_ms=0, lease_ms=1000)
        def flow(key, run):
            number = run.read("number", lambda: f"{key}:{next(numbers)}")
            run.transaction("row", engine, lambda db: db.exec_driver_sql("INSERT INTO ledger VALUES (%s, 1)", (number,)).rowcount)
            between(key)
            run.step("psp", self.provider.charge, repeat_within="23h")
            run.step("payout", self.payouts.charge, lookup=self.find, after="0s")
            run.step("mail", lambda _: self.mails.update([key]))
            return number

        self.flow = flow

    def find(self, key):
        if key not in self.payouts.charges:
            raise hapax.NothingHappened
        return self.payouts.charges[key]

    def call(self):
        self.keys.append(f"{len(self.keys):02}")
        return self.flow(self.keys[-1])

    def check(self, _=None):
        assert booked("postgres") == [self.flow(key) for key in self.keys]
        assert len(self.provider.charges) == self.payouts.calls.total() == len(self.keys)
        assert self.mails == Counter(self.keys)


def test_only_a_crash_within_a_plain_step_needs_an_operator():
    shop = Shop()
    crashes = crash_everywhere(shop.flow, shop.call, shop.check)
    for name in ("row", "psp", "payout", "mail"):
        assert {f"before {name}", f"after {name}"} <= {crash.place for crash in crashes}
    assert {crash.step_in_doubt for crash in crashes} == {None, "mail"}


def test_an_effect_between_steps_is_found():
    effects = Counter()
    shop = Shop(between=lambda key: effects.update([key]))

    def check(_):
        assert max(effects.values()) == 1

    with pytest.raises(AssertionError, match="after a crash before psp"):
        crash_everywhere(shop.flow, shop.call, check)


# A holder that freezes between its last look at the lease and its call breaks the promise of `after`, or the verdict's.
@pytest.mark.parametrize("place", [
    "before row", "after row", "before psp is recorded as begun", "before psp", "after psp", "before payout is recorded as begun",
    "after payout", "before mail is recorded as begun", "after mail", "before the flow is recorded as ended"])
def test_a_holder_that_wakes_after_its_successor_has_finished_repeats_nothing(client, monkeypatch, place):
    shop, frozen = Shop(), Frozen()
    monkeypatch.setattr("hapax._flows.crash_points.reach", lambda reached: reached == place and frozen.freeze())
    assert frozen.start(shop.call)
    end_lease(client, "00")
    if (row := record(client, "00"))["state"] == "in_doubt":
        assert shop.mails
        client.call("resolve", "pay", "00", token=row["token"], step="mail", verdict="complete", reason="it was sent")

    result = shop.flow("00")
    woken = frozen.wake()
    assert woken == result or isinstance(woken, hapax.InFlight)
    shop.check()
