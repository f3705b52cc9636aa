"""What one step says of itself does not release or close the key of a work with several steps."""

import asyncio
import contextlib
import logging
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import hapax

from .support import OPERATION, KeyedTest, raising


async def gathered(fee, charge):
    await asyncio.gather(asyncio.to_thread(fee), charge())


async def gathered_in_time(fee, charge):
    await asyncio.wait_for(gathered(fee, charge), 60)


async def awaited(fee, charge):
    tasks = [asyncio.create_task(asyncio.to_thread(fee)), asyncio.create_task(charge())]
    await asyncio.wait(tasks)
    for task in tasks:
        await task


async def as_completed(fee, charge):
    for step in asyncio.as_completed([charge(), asyncio.to_thread(fee)]):
        await step


def in_a_pool(fee, charge):
    with ThreadPoolExecutor() as pool:
        for future in [pool.submit(fee), pool.submit(asyncio.run, charge())]:
            future.result()


def mapped(fee, charge):
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda step: step(), [lambda: asyncio.run(charge()), fee]))


class Steps(KeyedTest):
    def setUp(self):
        super().setUp()
        logging.disable(logging.ERROR)
        self.addCleanup(logging.disable, logging.NOTSET)

    async def charge(self):
        self.ran.append("charge")

    def test_the_charge_beside_a_failed_fee_runs_once(self):
        for steps in (gathered, gathered_in_time, awaited, as_completed, in_a_pool, mapped):
            for kind in (hapax.NothingHappened, ConnectionRefusedError, hapax.Reject):
                with self.subTest(steps=steps.__name__, kind=kind):
                    self.new_key()
                    self.ran.clear()
                    for _ in range(2):
                        with contextlib.suppress(hapax.HapaxError, ConnectionRefusedError):
                            work = lambda run: steps(lambda: raising(kind())(run), self.charge)  # noqa: B023, E731
                            self.execute(1, work, retryable=ConnectionRefusedError)
                    self.assertEqual((self.ran, self.state()), (["charge"], "in_doubt"))

    def test_another_task_does_not_release_and_the_error_names_the_remedy(self):
        async def fee():
            raise hapax.NothingHappened

        async def work(run):
            await asyncio.create_task(fee())

        self.assertRaisesRegex(hapax.InDoubt, "raise a new one in the work", self.execute, 1, work)
        self.assertEqual(self.state(), "in_doubt")

    def test_the_works_own_word_releases(self):
        def refuse():
            raise hapax.NothingHappened

        async def raised_again(run):
            try:
                await asyncio.gather(asyncio.to_thread(refuse), asyncio.to_thread(refuse))
            except hapax.NothingHappened as error:
                raise hapax.NothingHappened from error

        async def in_one_thread(run):
            await asyncio.to_thread(refuse)

        for _ in self.each_client():
            for work in (raised_again, in_one_thread):
                self.assertRaises(hapax.TryAgain, self.execute, 1, work)
                self.assertEqual(self.state(), "open")

    def test_a_step_with_a_key_of_its_own_speaks_for_that_key(self):
        async def step():
            self.assertRaises(hapax.TryAgain, self.execute, 1, lambda run: raising(hapax.NothingHappened())(run))

        async def work(run):
            await asyncio.create_task(step())

        self.client.execute(OPERATION, f"{self.key}/outer", 1, work)
        self.assertEqual(self.state(), "open")

    def test_one_step_of_a_lookup_does_not_release(self):
        async def lookup(doubt):
            if doubt.key == self.key:
                await gathered(lambda: raising(hapax.NothingHappened())(None), self.charge)

        self.assertRaises(TimeoutError, self.execute, 1, raising(TimeoutError()))
        self.client.reconcile(OPERATION, lookup, timedelta(0))
        self.assertEqual(self.state(), "in_doubt")
        self.assertRaises(hapax.InDoubt, self.replay, recover=lookup, recover_after=timedelta(0))
