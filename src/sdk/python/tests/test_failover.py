"""The order in which calls ask the nodes, and the clock and the threads of their leases. No node is needed."""

import threading
import unittest
from unittest import mock
from urllib.parse import urlsplit

import hapax
from hapax._clock import SuspendAwareClock
from hapax._connections import Reply
from hapax._failover import Failure, Preference, Rounds, numbers_by_address
from hapax._renewers import start_renewing


class Failover(unittest.TestCase):
    def test_many_failures_of_one_node_move_the_preference_once(self):
        preference = Preference(3)
        calls = [Rounds(preference) for _ in range(30)]
        for call in calls:
            call.failed(Failure.SILENT)
        self.assertEqual({preference.node, *(call.node for call in calls)}, {1})

    def test_a_silent_node_is_left_out_only_while_another_is_about_to_serve(self):
        for failure, expected in [(Failure.BUSY, [0, 1, 2, 1, 2, 1]), (Failure.BROKEN, [0, 1, 2, 0, 1, 2])]:
            rounds, asked = Rounds(Preference(3)), []
            for _ in expected:
                asked.append(rounds.node)
                rounds.failed(failure if rounds.node else Failure.SILENT)
            self.assertEqual(asked, expected)

    def test_a_silent_minority_never_uses_up_the_time_of_a_call(self):
        for count, timeout, wait_ms in [(3, 10, 5000), (3, 1, 0), (3, 2, 5000), (5, 10, 0), (7, 10, 5000)]:
            clock = [0.0]

            def exchange(node, path, body, within, traceparent, clock=clock, count=count, wait_ms=wait_ms):
                takes = float("inf") if node.port <= count // 2 else wait_ms / 1000 + 0.1
                clock[0] += min(takes, within)
                if takes > within:
                    raise TimeoutError
                return Reply(200, {"reply": "state"})

            client = hapax.Client([f"http://127.0.0.1:{port + 1}" for port in range(count)], timeout=timeout)
            client._connections.exchange = exchange
            with mock.patch("hapax._client.now", lambda clock=clock: clock[0]):
                self.assertEqual(client.call("get", "a", "b", wait_ms=wait_ms), {"reply": "state"})


class Hints(unittest.TestCase):
    def setUp(self):
        self.client = hapax.Client("http://a:1,http://b:1,http://c:1", open=True)
        self.client._connections.exchange = self.exchange
        #: What each host names as the leader. One that is missing refuses connections.
        self.hints, self.asked = {}, []
        patcher = mock.patch("hapax._failover.now", return_value=0.0)
        self.now = patcher.start()
        self.addCleanup(patcher.stop)

    def exchange(self, node, *_):
        self.asked.append(node.hostname)
        if node.hostname not in self.hints:
            raise ConnectionRefusedError
        return Reply(200, {"reply": "state"}, self.hints[node.hostname])

    def route(self, calls, **hints):
        self.hints, self.asked = hints, []
        for _ in range(calls):
            self.client.call("get", "a", "b")
        return "".join(self.asked)

    def test_only_a_configured_leader_is_asked_first(self):
        for other in ("d:1", "c:2", "c", ""):
            self.assertEqual(self.route(2, a=other), "aa")
        self.assertEqual(self.route(3, a="C:1", c=None), "acc")

    def test_a_node_that_has_just_failed_is_not_returned_to(self):
        self.assertEqual(self.route(3, b="a:1"), "abbb")
        self.now.return_value = 11.0
        self.assertEqual(self.route(2, a=None, b="a:1"), "ba")

    def test_nodes_that_name_each_other_cause_no_flapping(self):
        self.assertEqual(self.route(4, a="b:1", b="a:1"), "abbb")

    def test_addresses_are_written_as_in_a_hint(self):
        nodes = [urlsplit(node) for node in ("https://Node.example", "http://[::1]:7431/path", "http://a:port")]
        self.assertEqual(numbers_by_address(nodes), {"node.example:443": 0, "[::1]:7431": 1})


class Clock(unittest.TestCase):
    def test_it_counts_a_suspend_and_never_goes_back(self):
        monotonic, wall = mock.Mock(return_value=0.0), mock.Mock(return_value=1000.0)
        now = SuspendAwareClock(monotonic, wall)
        for ticks, date, expected in [(1, 1001, 1), (2, 1062, 62), (3, 500, 63), (4, 501, 64), (4, 511, 74)]:
            monotonic.return_value, wall.return_value = ticks, date
            self.assertEqual(now(), expected)


class Renewers(unittest.TestCase):
    def test_only_work_that_lasts_gets_a_thread(self):
        ended, renewed, never = threading.Event(), threading.Event(), mock.Mock()
        ended.set()
        start_renewing(never, 10, ended)
        start_renewing(renewed.set, 10, threading.Event())
        self.assertTrue(renewed.wait(60))
        never.assert_not_called()
