"""The order in which calls ask the nodes, and the clock of their leases. No node is needed."""

import unittest
from unittest import mock

import hapax
from hapax._clock import SuspendAwareClock
from hapax._failover import Failure, Preference, Rounds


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
                return 200, b'{"reply":"state"}'

            client = hapax.Client([f"http://127.0.0.1:{port + 1}" for port in range(count)], timeout=timeout)
            with mock.patch("hapax._client.now", lambda clock=clock: clock[0]), mock.patch.object(client, "_exchange", exchange):
                self.assertEqual(client.call("get", "a", "b", wait_ms=wait_ms), {"reply": "state"})


class Clock(unittest.TestCase):
    def test_it_counts_a_suspend_and_never_goes_back(self):
        monotonic, wall = mock.Mock(return_value=0.0), mock.Mock(return_value=1000.0)
        now = SuspendAwareClock(monotonic, wall)
        for ticks, date, expected in [(1, 1001, 1), (2, 1062, 62), (3, 500, 63), (4, 501, 64), (4, 511, 74)]:
            monotonic.return_value, wall.return_value = ticks, date
            self.assertEqual(now(), expected)
