"""The mark within the claim, and how a claim is given up."""

import asyncio
import signal
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import Future
from pathlib import Path
from unittest import mock

import hapax

from .proxy import TIMEOUT_S, Proxy, problem
from .support import OPERATION, KeyedTest

LEASE_MS = 1000
#: It never closes its client. Its fork has no thread that releases, and would wait for the whole timeout.
EXITING_PROGRAM = """
import os, signal, sys, hapax
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
try:
    hapax.Client(sys.argv[1], timeout=120).execute(*sys.argv[2:], 1, print)
except hapax.HapaxError:
    if os.fork():
        os.wait()
        print("the fork has ended", flush=True)
"""


def is_marking(request):
    return request.verb == "claim" and request.body.get("mark", False)


class MarkingTest(KeyedTest):
    def connect(self, treat, **options):
        self.proxy = Proxy(self, treat)
        self.subject = (hapax.AsyncClient if self.is_async else hapax.Client)(self.proxy.url, **options)

    def run_once(self, **options):
        done = self.subject.execute(OPERATION, self.key, 1, self.work, **options)
        return asyncio.run(done) if self.is_async else done

    def work(self, run):
        self.ran.append(self.client.call("get", OPERATION, self.key)["marked"])
        return 7

    def close(self):
        closing = self.subject.close()
        if self.is_async:
            asyncio.run(closing)

    def sent(self):
        return ["marking" if is_marking(request) else request.verb for request in self.proxy.requests]

    def assert_free(self):
        self.assertEqual(self.ran, [])
        self.assertFalse(self.client.execute(OPERATION, self.key, 1, lambda run: 7, wait_ms=0).replayed)


class Marks(MarkingTest):
    def test_a_lost_grant_is_recovered_and_runs_once_with_two_writes(self):
        def lose_first_answer(request):
            answered = request.forward()
            return answered if len(self.proxy.requests) > 1 else None

        for _ in self.each_client():
            self.connect(lose_first_answer)
            self.assertEqual((self.run_once().value, self.ran), (7, [True]))
            self.close()
            self.assertEqual(self.sent(), ["marking", "marking", "complete"])
            first, again, _ = (request.body for request in self.proxy.requests)
            self.assertEqual((first, first.get("wait_ms")), (again, None))

    def test_a_slow_clock_gets_plain_claims(self):
        with mock.patch("hapax._marking.time", mock.Mock(time=lambda: time.time() - 3600)):
            for _ in self.each_client():
                self.connect(lambda request: request.forward())
                self.assert_falls_back()

    def assert_falls_back(self):
        for _ in range(2):
            self.new_key()
            self.run_once()
        self.assertEqual((self.sent(), self.ran), (["marking", *["claim", "renew", "complete"] * 2], [True, True]))
        marking, plain = (request.body for request in self.proxy.requests[:2])
        self.assertEqual((plain["nonce"], plain.get("not_after_ms"), plain["mark"]), (marking["nonce"], None, False))

    def test_a_waiter_marks_apart(self):
        def release_after_refusal(request):
            answered = request.forward()
            if is_marking(request):
                self.client.call("release", OPERATION, self.key, token=token)
            return answered

        for _ in self.each_client():
            token = self.client.call("claim", OPERATION, self.key, request=1)["token"]
            self.connect(release_after_refusal)
            self.run_once()
            self.assertEqual((self.sent(), self.ran), (["marking", "claim", "renew", "complete"], [True]))
            marking, waiting = (request.body for request in self.proxy.requests[:2])
            self.assertEqual((waiting["nonce"], waiting["wait_ms"], waiting.get("not_after_ms")), (marking["nonce"], 5000, None))

    def test_the_options_of_a_call_can_rule_the_mark_out(self):
        self.connect(lambda request: request.forward())
        with self.assertRaisesRegex(hapax.HapaxError, "too_late"):
            self.run_once(not_after_ms=1)
        self.run_once(mark=False)
        self.assertEqual((self.sent(), self.ran), (["claim", "claim", "complete"], [False]))


class GivingUp(MarkingTest):
    def test_a_caller_that_times_out_leaves_no_doubt(self):
        def lose_grants(request):
            if request.verb == "release":
                granted.wait(TIMEOUT_S)
            answered = request.forward()
            granted.set()
            return None if request.verb == "claim" else answered

        for _ in self.each_client():
            granted = threading.Event()
            self.connect(lose_grants, timeout=TIMEOUT_S)
            with self.assertRaises(hapax.Unavailable):
                self.run_once(timeout=0.3)
            self.close()
            self.assertEqual(len({request.body["nonce"] for request in self.proxy.requests}), 1)
            self.assert_free()

    def test_an_interrupted_caller_leaves_no_doubt(self):
        def interrupt(request):
            answered = request.forward()
            if request.verb != "claim":
                return answered
            signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)
            interrupted.wait(TIMEOUT_S)
            return None

        interrupted = threading.Event()
        self.addCleanup(signal.signal, signal.SIGUSR1, signal.signal(signal.SIGUSR1, signal.default_int_handler))
        self.connect(interrupt)
        with self.assertRaises(KeyboardInterrupt):
            self.run_once()
        interrupted.set()
        self.close()
        self.assertEqual(self.sent()[:2], ["marking", "release"])
        self.assert_free()

    def test_a_program_that_exits_leaves_no_doubt(self):
        for ending in ("error", "signal"):
            with self.subTest(ending):
                self.new_key()
                self.exit_after(ending)
                self.assert_free()

    def exit_after(self, ending):
        def treat(request):
            if request.verb == "release":
                if not may_release.wait(TIMEOUT_S):
                    return problem(403, "forbidden")
                return problem(503, "unavailable") if self.sent().count("release") < 3 else request.forward()
            request.forward()
            granted.set()
            if ending == "signal":
                ended.wait(TIMEOUT_S)
            return problem(401, "unauthenticated", definite=False)

        granted, may_release, ended = threading.Event(), threading.Event(), threading.Event()
        self.connect(treat)
        command = [sys.executable, "-c", EXITING_PROGRAM, self.proxy.url, OPERATION, self.key]
        with subprocess.Popen(command, cwd=Path(hapax.__file__).parents[1], stdout=subprocess.PIPE, text=True) as program:
            self.assertTrue(granted.wait(TIMEOUT_S))
            if ending == "signal":
                program.terminate()
            else:
                self.assertEqual(program.stdout.readline(), "the fork has ended\n")
            may_release.set()
        ended.set()
        self.assertEqual(program.returncode, 0)

    def test_a_cancelled_caller_leaves_no_doubt(self):
        self.is_async = True
        for moment in ("before the send", "before the node", "before the answer", "before a lost answer"):
            with self.subTest(moment):
                self.new_key()
                asyncio.run(self.cancel_at(moment))
                self.assertEqual(self.sent()[-1], "release")
                self.assert_free()

    def test_closing_waits_for_the_work_of_a_cancelled_caller(self):
        async def cancel_and_close():
            client = hapax.AsyncClient(Proxy(self, lambda request: request.forward()).url)
            began, closing = asyncio.Event(), asyncio.Event()

            async def work(run):
                began.set()
                await closing.wait()
                await run.checkpoint("a round trip, which outlasts a close that does not wait")
                return "paid"

            caller = asyncio.create_task(client.execute(OPERATION, self.key, 1, work))
            await began.wait()
            caller.cancel()
            await asyncio.wait([caller])
            asyncio.get_running_loop().call_soon(closing.set)
            await client.close()
            return self.client.call("get", OPERATION, self.key)["state"]

        self.assertEqual(asyncio.run(cancel_and_close()), "completed")

    def test_a_loop_that_ends_just_before_the_work_leaves_no_doubt(self):
        def closed(coroutine, loop):
            raise RuntimeError("Event loop is closed")

        def cancelled(coroutine, loop):
            coroutine.close()
            future = Future()
            future.cancel()
            future.set_running_or_notify_cancel()
            return future

        for ending in (closed, cancelled):
            self.new_key()
            client = hapax.AsyncClient(Proxy(self, lambda request: request.forward()).url)
            with mock.patch("asyncio.run_coroutine_threadsafe", ending), self.assertRaises(hapax.TryAgain):
                asyncio.run(client.execute(OPERATION, self.key, 1, self.fail))
            self.assertEqual(self.client.call("get", OPERATION, self.key)["state"], "open")

    async def cancel_at(self, moment):
        def hold(request):
            if request.verb != "claim":
                return request.forward()
            if len(self.proxy.requests) > 1:
                return problem(403, "forbidden")
            answered = request.forward() if "answer" in moment else None
            arrived.set()
            cancelled.wait(TIMEOUT_S)
            return None if "lost" in moment else answered or request.forward()

        arrived, cancelled = threading.Event(), threading.Event()
        self.connect(hold)
        caller = asyncio.create_task(self.subject.execute(OPERATION, self.key, 1, self.work))
        await (asyncio.sleep(0) if moment == "before the send" else asyncio.to_thread(arrived.wait, TIMEOUT_S))
        caller.cancel()
        await asyncio.wait([caller])
        cancelled.set()
        await self.subject.close()

    def test_a_claim_that_arrives_after_the_first_release_is_freed(self):
        def delay_claim(request):
            if request.verb == "claim":
                return None if len(self.proxy.requests) == 1 else problem(403, "forbidden")
            status, answer = request.forward()
            replies.append(answer["reply"])
            if len(replies) == 1:
                replies.append(self.proxy.requests[0].forward()[1]["marked"])
                answer["witness"]["time_ms"] = not_after_ms()
            else:
                answer["witness"]["time_ms"] = not_after_ms() + 1
            return status, answer

        def not_after_ms():
            return self.proxy.requests[0].body["not_after_ms"]

        replies = []
        self.connect(delay_claim)
        with self.assertRaisesRegex(hapax.HapaxError, "forbidden"):
            self.run_once()
        give_ups = self.subject._marks.give_ups
        with give_ups._changed:
            self.assertTrue(give_ups._changed.wait_for(lambda: not give_ups._unfinished, TIMEOUT_S))
        self.assertEqual(replies, ["fenced", True, "released"])
        self.assert_free()

    def lose_answer_until_doubt(self, refusal=None):
        """The first claim loses its answer, and its copy finds the key in doubt. `refusal` answers the first release."""
        def treat(request):
            if request.verb == "release" and refusal and len(self.proxy.requests) == 3:
                return refusal
            status, answer = request.forward()
            if len(self.proxy.requests) == 1:
                with self.assertRaises(hapax.InDoubt):
                    self.client.call("claim", OPERATION, self.key, request=1, wait_ms=30_000)
                return None
            if request.verb == "release" and len(self.proxy.requests) > 3:
                answer["witness"]["time_ms"] = self.proxy.requests[0].body["not_after_ms"] + 1
            return status, answer

        self.connect(treat)

    def test_the_doubt_of_a_lost_grant_is_not_reported(self):
        for _ in self.each_client():
            self.lose_answer_until_doubt()
            with self.assertRaises(hapax.Unavailable) as raised:
                self.run_once(lease_ms=LEASE_MS)
            self.assertEqual(raised.exception.reply, "ended")
            self.assert_free()
            self.close()
            self.assertEqual(self.sent(), ["marking", "marking", "release", "release"])

    def test_a_doubt_that_may_be_anothers_is_reported(self):
        token = self.client.call("claim", OPERATION, self.key, request=1)["token"]
        self.client.call("renew", OPERATION, self.key, token=token, seq=1, mark=True)
        self.client.call("release", OPERATION, self.key, token=token, unknown=True)
        for refusal in (None, problem(403, "forbidden")):
            self.lose_answer_until_doubt(refusal)
            self.assertRaises(hapax.InDoubt, self.run_once)
            self.close()
            self.assertRaises(hapax.InDoubt, self.run_once)
            self.close()
            self.assertEqual(self.sent(), ["marking", "marking", "release", "release", "marking"])

    def test_a_claim_without_any_effect_is_not_released(self):
        self.connect(lambda request: problem(503, "unavailable") if len(self.proxy.requests) == 1 else problem(403, "forbidden"))
        with self.assertRaisesRegex(hapax.HapaxError, "forbidden"):
            self.run_once()
        self.close()
        self.assertEqual(self.sent(), ["marking", "marking"])
        with socket.socket() as unused, mock.patch("hapax._give_ups.GiveUps.add") as add:
            unused.bind(("127.0.0.1", 0))
            self.subject = hapax.Client(f"http://127.0.0.1:{unused.getsockname()[1]}", timeout=0.1)
            self.assertRaises(hapax.Unavailable, self.run_once)
        add.assert_not_called()

    def test_too_many_unfinished_stop_the_marks_and_a_refused_one_is_logged(self):
        def refuse(request):
            if request.body["key"] != first_key:
                return request.forward()
            if request.verb == "release":
                has_run.wait(TIMEOUT_S)
            return None if len(self.proxy.requests) == 1 else problem(403, "forbidden")

        first_key, has_run = self.key, threading.Event()
        self.connect(refuse)
        with mock.patch("hapax._give_ups._UNFINISHED_MAX", 1), self.assertLogs("hapax") as logs:
            self.assertRaises(hapax.HapaxError, self.run_once)
            self.new_key()
            self.run_once()
            has_run.set()
            self.close()
        self.assertEqual([verb for verb in self.sent() if verb != "release"], ["marking", "marking", "claim", "renew", "complete"])
        self.assertIn(first_key, "".join(logs.output))
