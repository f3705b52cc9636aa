"""Options, exceptions of the work, and what the decorator passes on."""

import asyncio
import time
import typing
from datetime import datetime, timedelta, timezone
from unittest import mock

import hapax

from .support import OPERATION, KeyedTest, raising


class Throttled(Exception):
    pass


class Unprintable(hapax.NothingHappened):
    def __str__(self):
        raise RuntimeError


class Checks(KeyedTest):
    def test_a_bad_option_is_refused_before_the_claim(self):
        bad = {
            "retention_ms": [1500.5, -1, "1000", True, 2**64, float("nan"), float("inf")],
            "wait_ms": ["1", None, float("nan")],
            "mark": ["false"],
            "rejected": ["KeyError", (KeyError, 5), [KeyError()], (int,), KeyError | OSError, typing.Optional[KeyError]],  # noqa: UP045
            "retryable": [5, (KeyError, None), lambda: True, asyncio.sleep],
            "encode": [5, lambda one, two: 1],
            "decode": ["json", asyncio.sleep],
        }
        for _ in self.each_client():
            for name, values in bad.items():
                for value in values:
                    with self.subTest(name, value=value), self.assertRaisesRegex(TypeError, name):
                        self.replay(**{name: value})
            self.assertEqual(self.state(), "absent")

    def test_work_that_cannot_be_called_is_refused_before_the_claim(self):
        for work in (None, 7, lambda: 7):
            self.assertRaises(TypeError, self.execute, 1, work)
            self.assertRaises(TypeError, asyncio.run, hapax.AsyncClient().execute(OPERATION, self.key, 1, work))
        self.assertRaises(TypeError, self.decorate()(lambda order: 7), "order", "one too many")
        self.assertEqual(self.state(), "absent")

    def test_a_whole_float_is_a_retention(self):
        self.execute(1, lambda run: 7, retention_ms=3_600_000.0)
        self.assertEqual(self.replay(), 7)

    def test_rejected_takes_a_class_a_predicate_or_several(self):
        for rejected in (KeyError, [OSError, LookupError], lambda error: error.args == (51,)):
            for _ in self.each_client():
                self.assertRaises(hapax.Rejected, self.execute, 1, raising(KeyError(51)), rejected=rejected)
                self.assertRaises(hapax.Rejected, self.replay)


class Messages(KeyedTest):
    def test_no_message_prevents_a_release(self):
        for error in [Unprintable(), *map(hapax.NothingHappened, ["x" + "😀" * 600, "\ud83d", "\0" * 2_000_000])]:
            for _ in self.each_client():
                self.assertRaises(hapax.TryAgain, self.execute, 1, raising(error))
                self.assertEqual(self.state(), "open")

    def test_no_message_prevents_a_refusal(self):
        class Declined(Exception):
            __str__ = Unprintable.__str__

        for error in (Declined(), Throttled("\ud83d"), Throttled("\0" * 2_000_000)):
            self.new_key()
            self.assertRaises(hapax.Rejected, self.execute, 1, raising(error), rejected=Exception)
            with self.assertRaises(hapax.Rejected) as caught:
                self.replay()
            self.assertEqual(caught.exception.value["error"], type(error).__name__)

    def test_operators_see_the_class_of_an_exception(self):
        self.assertRaises(TimeoutError, self.execute, 1, raising(TimeoutError("card 4242")))
        self.assertEqual(self.client.call("get", OPERATION, self.key)["release_reason"], "the work raised TimeoutError")

    def test_the_reason_of_a_call_is_cut(self):
        token = self.client.call("claim", OPERATION, self.key, request=1)["token"]
        self.client.call("release", OPERATION, self.key, token=token, reason="\ud83d" + "😀" * 600)
        self.assertEqual(self.state(), "open")


class Exceptions(KeyedTest):
    def test_a_retryable_exception_releases_and_is_raised_as_it_is(self):
        for retryable in (Throttled, (KeyError, Throttled), lambda error: error.args == (429,)):
            for _ in self.each_client():
                error = Throttled(429)
                with self.assertRaises(Throttled) as caught:
                    self.execute(1, raising(error), retryable=retryable)
                self.assertIs(caught.exception, error)
                self.assertEqual(self.execute(1, lambda run: run.attempt).value, 2)

    def test_a_corrected_request_runs_after_a_release(self):
        for error, raised in [(Throttled(), Throttled), (hapax.NothingHappened("no such card"), hapax.TryAgain)]:
            self.new_key()
            self.assertRaises(raised, self.execute, {"card": 1}, raising(error), retryable=Throttled)
            self.assertEqual(self.execute({"card": 2}, lambda run: 7).value, 7)

    def test_what_is_not_clearly_retryable_stays_in_doubt(self):
        for retryable in (KeyError, lambda error: False, lambda error: error.status == 429):
            self.new_key()
            with mock.patch("hapax._options._log"):
                self.assertRaises(Throttled, self.execute, 1, raising(Throttled()), retryable=retryable)
            self.assertEqual(self.state(), "in_doubt")

    def test_rejected_comes_before_retryable(self):
        self.assertRaises(hapax.Rejected, self.execute, 1, raising(Throttled()), rejected=Throttled, retryable=Exception)

    def test_an_inner_refusal_can_be_final_for_the_outer_key(self):
        def work(run):
            self.client.execute(OPERATION, self.key + "/inner", 1, raising(hapax.Reject("no money")))

        self.assertRaises(hapax.Rejected, self.execute, 1, work, rejected=hapax.Rejected)
        self.assertRaises(hapax.Rejected, self.replay)

    def test_nesting_on_the_same_key_fails_at_once(self):
        def work(run):
            with self.assertRaisesRegex(hapax.InFlight, "nested"):  # Were it to wait, the test would run out of time.
                hapax.Client().execute(OPERATION, self.key.encode(), 1, self.fail, wait_ms=3_600_000)
            return hapax.Client(tenant="other").execute(OPERATION, self.key, 1, lambda run: 7).value

        for _ in self.each_client():
            self.assertEqual([self.execute(1, work).value, self.replay()], [7, 7])

    def test_a_coroutine_that_calls_itself_fails_at_once(self):
        @self.decorate(wait_ms=3_600_000)
        async def charge():
            with self.assertRaisesRegex(hapax.InFlight, "nested"):
                await charge()
            return 7

        self.assertEqual(asyncio.run(charge()), 7)


class Decorators(KeyedTest):
    def test_options_can_be_functions_of_the_arguments(self):
        client = hapax.Client(tenant="own")
        options = {"tenant": lambda shop: shop, "value": lambda shop: "12.34EUR", "trace": lambda shop: f"of {shop}"}
        charge = self.decorate(client=client, **options)(lambda shop: shop)
        with mock.patch.object(client, "call", wraps=client.call) as call:
            self.assertEqual([charge("eu"), charge("us"), charge("eu"), charge(None)], ["eu", "us", "eu", None])
        self.assertEqual([call.call_args_list[0].kwargs[name] for name in options], ["eu", "12.34EUR", "of eu"])
        self.assertEqual([self.state(tenant=it) for it in ("eu", "us", "own", "default")], ["completed"] * 3 + ["absent"])

    def test_each_call_says_when_it_was_first_sent(self):
        charge = self.decorate(first_sent_ms=lambda sent: sent)(lambda sent: "charged")
        with self.assertRaisesRegex(hapax.HapaxError, "too_old"):
            charge(1)
        self.assertEqual(charge(int(time.time() * 1000)), "charged")

    def test_first_sent_is_a_time_or_an_error(self):
        charge = self.decorate(first_sent=lambda sent: sent)(lambda sent: "charged")
        now = datetime.now(timezone(timedelta(hours=9)))
        for sent in (None, True, time.time(), now.replace(tzinfo=None)):
            with self.subTest(sent), self.assertRaisesRegex(ValueError, "first_sent must be"):
                charge(sent)
        for sent, why in ((int(time.time()), "seconds"), (now + timedelta(1), "future"), (now - timedelta(99), "too_old")):
            with self.subTest(sent), self.assertRaisesRegex(hapax.HapaxError, why):
                charge(sent)
        self.assertEqual([charge(sent) for sent in (now, now.isoformat(), int(time.time() * 1000))], ["charged"] * 3)

    def test_run_can_stand_anywhere(self):
        for function in (lambda run, a, b: [a, b, run.attempt], lambda a, run, b: [a, b, run.attempt],
                         lambda a, b, run, /: [a, b, run.attempt], lambda *args, run: [*args, run.attempt]):
            self.new_key()
            self.assertEqual(self.decorate()(function)("a", "b"), ["a", "b", 1])

    def test_a_method_gets_its_instance(self):
        class Shop:
            name = "acme"

            @self.decorate(tenant=lambda shop: shop.name)
            def charge(self, run):
                return [self.name, run.attempt]

        self.assertEqual((Shop().charge(), self.state(tenant="acme")), (["acme", 1], "completed"))
