"""What only Python has: threads, forks, event loops, decorators."""

import asyncio
import contextvars
import functools
import inspect
import os
import pickle
import shutil
import signal
import sys
import tempfile
import time
import unittest
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from unittest import mock

import hapax

OPERATION = "sdk.python"
execute = functools.partial(hapax.Client().execute, OPERATION)


def in_child(work: Any) -> int:
    """The process id of a fork that ends with 0 if `work` does not raise."""
    if child := os.fork():
        return child
    try:
        work()
    except Exception as error:
        os.write(2, f"in a forked child: {error!r}\n".encode())
        os._exit(1)
    finally:
        os._exit(0)


class Secure(unittest.TestCase):
    node, user = os.environ.get("HAPAX_SECURE_NODE"), os.environ.get("HAPAX_SECURE_USER")

    def test_nothing_goes_in_plain_text_to_another_machine(self) -> None:
        for nodes, more in [("http://10.0.0.1:7431", {}), ("http://127.0.0.1:7431", {"security": self.user}),
                            ("http://127.example.com", {})]:
            with self.assertRaises(ValueError):
                hapax.Client(nodes, **more)
        hapax.Client("http://10.0.0.1:7431,http://[::1]:7431,http://localhost:7431", open=True)

    def test_a_certificate_opens_a_secure_node(self) -> None:
        client, key = hapax.Client(self.node, security=self.user), str(uuid.uuid4())
        for replayed in (False, True):
            done = client.execute(OPERATION, key, 1, lambda run: "once")
            self.assertEqual((done.value, done.replayed), ("once", replayed))

    def test_without_one_nothing_runs(self) -> None:
        with tempfile.TemporaryDirectory() as directory:
            shutil.copy(Path(str(self.user), "ca.crt"), directory)
            with self.assertRaisesRegex(hapax.HapaxError, "unauthenticated"):
                hapax.Client(self.node, security=directory).execute(OPERATION, "k", 1, lambda run: self.fail())

    def test_the_files_may_be_named_as_in_a_kubernetes_secret(self) -> None:
        with tempfile.TemporaryDirectory() as directory:
            for name in ("ca.crt", "own.crt", "own.key"):
                shutil.copy(Path(str(self.user), name), Path(directory, name.replace("own", "tls")))
            done = hapax.Client(self.node, security=directory).execute(OPERATION, str(uuid.uuid4()), 1, lambda run: "once")
            self.assertEqual(done.value, "once")


class Forks(unittest.TestCase):
    def test_children_share_a_client_with_their_parent(self) -> None:
        client = hapax.Client()
        client.execute(OPERATION, str(uuid.uuid4()), 1, lambda run: "first")

        together = time.monotonic() + 0.3

        def ask_often() -> None:
            key = str(uuid.uuid4())
            time.sleep(together - time.monotonic())
            for _ in range(100):
                assert client.execute(OPERATION, key, 1, lambda run: key).value == key

        children = [in_child(ask_often) for _ in range(4)]
        ask_often()
        self.assertEqual([os.waitpid(child, 0)[1] for child in children], [0] * 4)

    def test_a_child_that_leaves_its_parents_work_ends_nothing(self) -> None:
        key = str(uuid.uuid4())

        def work(run: hapax.Run) -> str:
            def leave() -> None:
                assert run.is_lost
                with self.assertRaises(hapax.LostLease):
                    run.checkpoint(1)
                with self.assertRaises(hapax.LostLease):
                    run._complete("success", "of the child", None)
                run._release("the child failed")

            self.assertEqual(os.waitpid(in_child(leave), 0)[1], 0)
            return "of the parent"

        self.assertEqual(execute(key, 1, work).value, "of the parent")


class Signals(unittest.TestCase):
    def test_a_signal_that_raises_leaves_the_record_in_doubt_at_once(self) -> None:
        key, (reads, writes) = str(uuid.uuid4()), os.pipe()

        def stop_at_work() -> None:
            signal.signal(signal.SIGTERM, lambda *_: sys.exit())
            hapax.Client().execute(OPERATION, key, 1, lambda run: os.write(writes, b"works") and time.sleep(60))

        child = in_child(stop_at_work)
        os.read(reads, 5)
        os.kill(child, signal.SIGTERM)
        with self.assertRaises(hapax.InDoubt):
            execute(key, 1, lambda run: self.fail(), wait_ms=10_000)  # The lease has 30 s.
        os.waitpid(child, 0)


class Threads(unittest.TestCase):
    def test_of_many_callers_one_runs(self) -> None:
        key, ran = str(uuid.uuid4()), []
        with ThreadPoolExecutor(20) as pool:
            done = [pool.submit(execute, key, 1, lambda run: ran.append(run.token) or run.attempt) for _ in range(20)]
            self.assertEqual({one.result().value for one in done}, {1})
        self.assertEqual(len(ran), 1)

    def test_nothing_keeps_running_after_the_work(self) -> None:
        runs: list[hapax.Run] = []
        execute(str(uuid.uuid4()), 1, runs.append)
        self.assertTrue(runs[0].wait_lost(0))


class Records(unittest.TestCase):
    def test_they_are_listed_page_by_page(self) -> None:
        client, operation = hapax.Client(tenant="acme/eu"), f"sdk.{uuid.uuid4()}"
        keys = {"a", "b", "c", b"\xff"}
        for key in keys:
            client.execute(operation, key, 1, lambda run: None)
        self.assertEqual({row["key"] for row in client.records(operation=operation, limit=1)}, keys)


class Loops(unittest.TestCase):
    def test_a_client_outlives_event_loops(self) -> None:
        client = hapax.AsyncClient()
        trace: contextvars.ContextVar[str] = contextvars.ContextVar("trace")

        async def work(run: hapax.AsyncRun) -> str:
            await run.checkpoint(1)
            return trace.get()

        async def run_once() -> Any:
            trace.set("of the caller")
            return await client.execute(OPERATION, str(uuid.uuid4()), 1, work)

        for _ in range(3):
            self.assertEqual(asyncio.run(run_once()).value, "of the caller")

    def test_work_runs_on_when_its_caller_is_cancelled(self) -> None:
        client, key = hapax.AsyncClient(), str(uuid.uuid4())

        async def hang_up() -> Any:
            began, go_on = asyncio.Event(), asyncio.Event()

            async def work(run: hapax.AsyncRun) -> str:
                began.set()
                await go_on.wait()
                return "done"

            caller = asyncio.create_task(client.execute(OPERATION, key, 1, work))
            await began.wait()
            caller.cancel()
            with self.assertRaises(asyncio.CancelledError):
                await caller
            go_on.set()
            return await client.execute(OPERATION, key, 1, work)

        done = asyncio.run(hang_up())
        self.assertEqual((done.value, done.replayed), ("done", True))

    def test_work_does_not_begin_for_a_caller_that_has_gone(self) -> None:
        client, key, ran = hapax.AsyncClient(), str(uuid.uuid4()), []

        async def work(run: hapax.AsyncRun) -> None:
            ran.append(run)

        async def hang_up() -> None:
            token = (await client.call("claim", OPERATION, key, request=1))["token"]
            with self.assertRaises(asyncio.TimeoutError):
                await asyncio.wait_for(client.execute(OPERATION, key, 1, work), 0.3)
            await client.call("release", OPERATION, key, token=token)
            state, until = {"state": "open", "attempt": 1}, time.monotonic() + 10
            while not (state["state"] == "open" and state["attempt"] == 2) and time.monotonic() < until:
                state = await client.call("get", OPERATION, key)
            self.assertEqual((state["state"], state["attempt"]), ("open", 2))

        asyncio.run(hang_up())
        self.assertEqual(ran, [])

    def test_work_ends_with_its_loop(self) -> None:
        loop, client, key, ended = asyncio.new_event_loop(), hapax.AsyncClient(), str(uuid.uuid4()), []

        async def work(run: hapax.AsyncRun) -> None:
            try:
                await asyncio.sleep(60)
            finally:
                ended.append(run)

        async def hang_up() -> None:
            with self.assertRaises(asyncio.TimeoutError):
                await asyncio.wait_for(client.execute(OPERATION, key, 1, work), 1)

        with mock.patch("hapax._aio._STOPPED_S", 0.3):
            loop.run_until_complete(hang_up())
            with self.assertRaises(hapax.InDoubt):
                execute(key, 1, lambda run: self.fail(), wait_ms=10_000)
        loop.run_until_complete(asyncio.sleep(0.1))
        self.assertEqual(len(ended), 1)
        loop.close()

    def test_work_does_not_begin_on_a_loop_that_has_stopped(self) -> None:
        for is_closed in (False, True):
            loop, client, key, ran = asyncio.new_event_loop(), hapax.AsyncClient(), str(uuid.uuid4()), []

            async def work(run: hapax.AsyncRun) -> None:
                ran.append(run)

            async def leave() -> None:
                self.caller = asyncio.ensure_future(client.execute(OPERATION, key, 1, work))
                await asyncio.sleep(0)

            call = hapax.Client().call
            token = call("claim", OPERATION, key, request=1)["token"]
            with mock.patch("hapax._aio._STOPPED_S", 0.3), self.subTest(is_closed=is_closed):
                loop.run_until_complete(leave())
                if is_closed:
                    self.caller.cancel()
                    loop.run_until_complete(asyncio.wait([self.caller]))
                    loop.close()
                call("release", OPERATION, key, token=token)
                state, until = {}, time.monotonic() + 10
                while (state.get("state"), state.get("attempt")) != ("open", 2) and time.monotonic() < until:
                    state = call("get", OPERATION, key)
                self.assertEqual((state["state"], state["attempt"]), ("open", 2))
                if not is_closed:
                    with self.assertRaises(hapax.TryAgain):
                        loop.run_until_complete(self.caller)
                    loop.close()
            self.assertEqual(ran, [])

    def test_a_loop_that_runs_now_and_then_has_not_stopped(self) -> None:
        loop = asyncio.new_event_loop()

        async def begin() -> Any:
            return asyncio.ensure_future(hapax.AsyncClient().execute(OPERATION, str(uuid.uuid4()), 1, work))

        async def work(run: hapax.AsyncRun) -> str:
            await asyncio.sleep(1.5)
            return "done"

        with mock.patch("hapax._aio._STOPPED_S", 0.3):
            caller = loop.run_until_complete(begin())
            while not caller.done():
                loop.run_until_complete(asyncio.sleep(0))
                time.sleep(0.02)  # As in a program with a loop of its own.
        self.assertEqual(caller.result().value, "done")
        loop.close()

    def test_work_that_holds_up_the_loop_keeps_its_lease(self) -> None:
        async def work(run: hapax.AsyncRun) -> bool:
            time.sleep(2.5)
            return run.is_lost

        done = asyncio.run(hapax.AsyncClient().execute(OPERATION, str(uuid.uuid4()), 1, work, lease_ms=2000))
        self.assertIs(done.value, False)


class Decorators(unittest.TestCase):
    def test_a_function_runs_once_per_key(self) -> None:
        ran = []

        @hapax.idempotent(OPERATION, key=lambda order, note="": order, request=lambda order, note="": {"note": note})
        def charge(order: str, note: str = "", *, run: hapax.Run) -> int:
            """Charges a card."""
            ran.append(run.attempt)
            return len(ran)

        order = str(uuid.uuid4())
        self.assertEqual([charge(order), charge(order, note=""), charge(order)], [1, 1, 1])
        with self.assertRaises(hapax.Mismatch):
            charge(order, "another")
        self.assertEqual(list(inspect.signature(charge).parameters), ["order", "note"])
        self.assertEqual((charge.__name__, charge.__doc__), ("charge", "Charges a card."))

    def test_a_coroutine_function_stays_one(self) -> None:
        @hapax.idempotent(OPERATION, key=lambda order: order, request=lambda order: order)
        async def charge(order: str) -> str:
            return "charged"

        self.assertTrue(inspect.iscoroutinefunction(charge))
        self.assertEqual(asyncio.run(charge(str(uuid.uuid4()))), "charged")


class Exceptions(unittest.TestCase):
    def test_they_can_be_pickled(self) -> None:
        in_doubt = hapax.InDoubt({"reply": "in_doubt", "token": "7"})
        for error in (in_doubt, hapax.Unrecorded({"reply": "conflict"}, {"receipt": 7})):
            copy = pickle.loads(pickle.dumps(error))
            self.assertEqual((type(copy), copy.answer, copy.value), (type(error), error.answer, error.value))
            self.assertEqual(str(copy), str(error))

    def test_a_doubt_and_a_mismatch_say_what_to_do(self) -> None:
        self.assertRegex(str(hapax.InDoubt({"reply": "in_doubt", "token": "7"})), "^in_doubt: .*`resolve`")
        self.assertRegex(str(hapax.Mismatch({"reply": "mismatch"})), "^mismatch: .*another key")

    def test_what_is_no_address_is_refused(self) -> None:
        for nodes in ("localhost:7431", "", ["ftp://localhost"]):
            if nodes:
                with self.assertRaises(ValueError):
                    hapax.Client(nodes)

    def test_a_request_over_the_limit_is_refused_at_once(self) -> None:
        with self.assertRaisesRegex(hapax.HapaxError, "too_large"):
            execute("k", "x" * (1 << 20), lambda run: self.fail())


if __name__ == "__main__":
    unittest.main()
