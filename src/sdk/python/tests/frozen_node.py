"""Three real nodes, one of them frozen. `src/sdk/check` runs this by itself, after the other tests."""

import asyncio
import os
import signal
import unittest
import uuid
from concurrent.futures import ThreadPoolExecutor

import hapax

from .support import OPERATION

CALLS = 200


class FrozenNode(unittest.TestCase):
    def test_concurrent_calls_all_succeed_and_run_once(self):
        nodes, first_pid = os.environ["HAPAX_THREE_NODES"], int(os.environ["HAPAX_THREE_PIDS"].split(",")[0])
        client, async_client, ran = hapax.Client(nodes), hapax.AsyncClient(nodes), []
        keys = [str(uuid.uuid4()) for _ in range(2 * CALLS)]

        def charge(key):
            ran.append(key)
            return key

        async def charge_async(key):
            return charge(key)

        def call(key):
            return client.execute(OPERATION, key, 1, lambda run: charge(key))

        def call_async(key):
            return async_client.execute(OPERATION, key, 1, lambda run: charge_async(key))

        async def call_all():
            return await asyncio.gather(*map(call_async, keys[CALLS:]))

        client.execute(OPERATION, str(uuid.uuid4()), 1, lambda run: None)  # Leaves a connection to the node.
        os.kill(first_pid, signal.SIGSTOP)
        self.addCleanup(os.kill, first_pid, signal.SIGCONT)
        with ThreadPoolExecutor(CALLS) as pool:
            in_threads = pool.map(call, keys[:CALLS])
            in_tasks = asyncio.run(call_all())
            self.assertEqual([done.value for done in [*in_threads, *in_tasks]], keys)
        self.assertCountEqual(ran, keys)
