"""What the tests against a node share."""

import asyncio
import unittest
import uuid

import hapax

OPERATION = "sdk.python"


class KeyedTest(unittest.TestCase):
    """A test with a key of its own. `each_client` repeats a part of it with `Client` and with `AsyncClient`."""

    def setUp(self):
        self.client, self.is_async, self.ran = hapax.Client(), False, []
        self.new_key()

    def new_key(self):
        self.key = str(uuid.uuid4())

    def each_client(self):
        for self.is_async in (False, True):
            self.new_key()
            self.ran.clear()
            yield

    def execute(self, request, work, **options):
        if not self.is_async:
            return self.client.execute(OPERATION, self.key, request, work, **options)

        async def later(run):
            return work(run)

        return asyncio.run(hapax.AsyncClient().execute(OPERATION, self.key, request, later, **options))

    def replay(self, request=1, **options):
        done = self.execute(request, lambda run: self.fail("it ran again"), **options)
        self.assertTrue(done.replayed)
        return done.value

    def decorate(self, **options):
        return hapax.idempotent(OPERATION, key=lambda *_, **__: self.key, request=lambda *_, **__: 1, **options)

    def state(self, **members):
        return self.client.call("get", OPERATION, self.key, **members)["state"]


def raising(error):
    def work(run):
        raise error

    return work
