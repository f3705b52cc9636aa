"""Calls of `AsyncClient` that are ready together."""

import asyncio
import threading
import unittest
import uuid
from unittest import mock

import hapax

from .proxy import TIMEOUT_S, Proxy, Request, problem
from .support import OPERATION

FIRST, SECOND = (f"00-{digit * 32}-{digit * 16}-01" for digit in "12")


def keys(count):
    return [str(uuid.uuid4()) for _ in range(count)]


class Batches(unittest.IsolatedAsyncioTestCase):
    def setUp(self):
        # On a busy machine, a thread may be late for its turn.
        patcher = mock.patch.multiple("hapax._turn", _STALL_TIMEOUT_S=TIMEOUT_S, _GATHER_TIMEOUT_S=TIMEOUT_S)
        patcher.start()
        self.addCleanup(patcher.stop)
        self.ran = []

    def connect(self, treat=Request.forward):
        self.proxy = Proxy(self, treat)
        self.client = hapax.AsyncClient(self.proxy.url, timeout=TIMEOUT_S)

    def get(self, key="none", **members):
        return self.client.call("get", OPERATION, key, **members)

    def execute(self, key, **options):
        return self.client.execute(OPERATION, key, 1, lambda run: self.ran.append(key) or key, **options)

    def sizes(self):
        return sorted((request.verb, len(request.body.get("calls", [0]))) for request in self.proxy.requests)

    async def test_each_call_gets_the_answer_that_it_would_get_alone(self):
        self.connect()
        (done,) = keys(1)
        await self.execute(done)
        alone = await self.get(done)
        self.assertEqual(self.proxy.verbs, ["claim", "complete", "get"])
        calls = [self.get(done), self.client.call("claim", OPERATION, done, request=2), self.get(unknown=1), self.execute(done)]
        state, mismatch, invalid, replay = await asyncio.gather(*calls, return_exceptions=True)
        self.assertEqual(self.proxy.verbs[3:], ["batch"])
        self.assertEqual({**state, "witness": None}, {**alone, "witness": None})
        self.assertEqual((type(mismatch), invalid.answer["field"], replay.value), (hapax.Mismatch, "unknown", done))

    async def test_work_that_ends_together_is_recorded_together(self):
        async def work(run):
            self.ran.append(run)
            if len(self.ran) == 20:
                asyncio.get_running_loop().call_soon(all_run.set)
            await all_run.wait()

        self.connect()
        all_run = asyncio.Event()
        await asyncio.gather(*(self.client.execute(OPERATION, key, 1, work) for key in keys(20)))
        self.assertEqual(self.sizes(), [("batch", 20)] * 2)

    async def test_calls_that_wait_large_ones_and_those_of_other_traces_or_clients_stay_apart(self):
        self.connect()
        waits, large = keys(2)
        await asyncio.gather(
            *(self.get(str(parent), traceparent=parent) for parent in (FIRST, SECOND, None) * 2),
            hapax.AsyncClient(self.proxy.url).call("get", OPERATION, "none"),
            self.client.call("claim", OPERATION, waits, request=1, wait_ms=1),
            self.client.call("claim", OPERATION, large, request="x" * 20_000),
        )
        self.assertEqual(self.sizes(), [*[("batch", 2)] * 3, ("claim", 1), ("claim", 1), ("get", 1)])
        for request in self.proxy.requests:
            self.assertLessEqual({call["key"] for call in request.body.get("calls", [])}, {str(request.traceparent)})

    async def test_a_batch_has_a_limited_size(self):
        self.connect()
        await asyncio.gather(*(self.client.call("claim", OPERATION, key, request="x" * 16_000) for key in keys(40)))
        self.assertEqual(self.sizes(), [("batch", 8), ("batch", 32)])

    async def test_what_a_batch_does_not_take_goes_alone(self):
        def leave_one_out(request):
            status, whole = request.forward()
            return status, {"answers": [problem(413, "too_large")[1], *whole["answers"][1:]]}

        for treat, alone in [(leave_one_out, 1), (lambda _: problem(503, "overloaded"), 3), (lambda _: (404, "no route"), 3),
                             (lambda _: (200, {"answers": []}), 3)]:
            self.connect(lambda request, treat=treat: treat(request) if request.verb == "batch" else request.forward())
            answers = await asyncio.gather(*map(self.get, keys(3)))
            self.assertEqual(([it["state"] for it in answers], self.proxy.verbs), (["absent"] * 3, ["batch", *["get"] * alone]))

    async def test_a_lost_batch_is_an_unanswered_send_of_each_call(self):
        def lose_batch(request):
            if request.verb == "claim" and request.body["key"] == refused:
                return problem(403, "forbidden")
            answered = request.forward()
            return answered if len(self.proxy.requests) > 1 else None

        self.connect(lose_batch)
        refused, *others = keys(3)
        await asyncio.gather(*map(self.execute, [refused, *others]), return_exceptions=True)
        await self.client.close()
        self.assertCountEqual(self.ran, others)
        self.assertEqual([(await self.get(key))["state"] for key in (refused, *others)], ["open", "completed", "completed"])

    async def test_a_cancelled_call_and_one_out_of_time_do_not_harm_the_others(self):
        def hold(request):
            if request.verb == "get":
                return None
            arrived.set()
            go_on.wait(TIMEOUT_S)
            return request.forward()

        self.connect(hold)
        arrived, go_on, (gone, stays) = threading.Event(), threading.Event(), keys(2)
        cancelled, hasty, patient = map(asyncio.create_task, [self.execute(gone), self.get(timeout=0.5), self.execute(stays)])
        await asyncio.to_thread(arrived.wait, TIMEOUT_S)
        cancelled.cancel()
        with self.assertRaises(hapax.Unavailable):
            await hasty
        go_on.set()
        self.assertEqual((await patient).value, stays)
        await self.client.close()
        self.assertEqual((self.ran, hapax.Client().call("get", OPERATION, gone)["state"]), ([stays], "open"))

    async def test_a_loop_that_is_held_up_does_not_hold_up_a_call(self):
        async def hold_up_the_loop():
            return arrived.wait(TIMEOUT_S)

        arrived = threading.Event()
        self.connect(lambda request: arrived.set() or request.forward())
        with mock.patch("hapax._turn._STALL_TIMEOUT_S", 0.001):
            self.assertIs((await asyncio.gather(self.get(), hold_up_the_loop()))[1], True)

    async def test_a_hint_at_the_leader_counts_in_a_batch(self):
        leader = Proxy(self)
        follower = Proxy(self, lambda request: (*request.forward(), f"Hapax-Leader: 127.0.0.1:{leader.server_port}"))
        self.client = hapax.AsyncClient([follower.url, leader.url])
        for _ in range(2):
            await asyncio.gather(self.get(), self.get())
        self.assertEqual((follower.verbs, leader.verbs), (["batch"], ["batch"]))
