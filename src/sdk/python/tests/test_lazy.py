"""Work that returns before it has run: success is recorded only after its end."""

import asyncio
import contextlib
import functools
import inspect
from concurrent.futures import ThreadPoolExecutor

import hapax

from .support import OPERATION, KeyedTest


def hidden(function):
    """A wrapper that shows nothing of the function's kind."""
    return lambda *args, **kwargs: function(*args, **kwargs)


async def collect(items):
    return [item async for item in items]


class Lazy(KeyedTest):
    async def charge(self, run=None):
        await asyncio.sleep(0)
        self.ran.append(self.state())
        return 7

    def pages(self, run=None):
        yield 1
        self.ran.append(self.state())
        yield 2

    async def async_pages(self, run=None):
        for page in self.pages():
            yield page

    def test_client_runs_a_coroutine_to_its_end(self):
        async def work(run):
            await run.mark()
            run.checkpoint(1)
            return await self.charge()

        self.assertEqual([self.execute(1, hidden(work), mark=False).value, self.replay()], [7, 7])
        self.assertEqual(self.ran, ["claimed"])

    def test_client_on_a_running_loop_refuses_a_coroutine(self):
        async def main():
            self.execute(1, hidden(self.charge))

        with self.assertRaisesRegex(TypeError, "AsyncClient"):
            asyncio.run(main())
        self.assertEqual((self.ran, self.state()), ([], "in_doubt"))

    def test_a_coroutine_that_returns_a_coroutine_is_not_the_end(self):
        self.is_async = True
        self.assertEqual([self.execute(1, self.charge).value, self.replay(), self.ran], [7, 7, ["claimed"]])

    def test_async_client_takes_a_plain_function(self):
        self.assertEqual(asyncio.run(hapax.AsyncClient().execute(OPERATION, self.key, 1, lambda run: 7)).value, 7)

    def test_all_callers_of_an_iterator_get_one(self):
        for work in (self.pages, lambda run: map(int, self.pages())):
            for _ in self.each_client():
                for items in (self.execute(1, work).value, self.replay()):
                    self.assertEqual((self.ran, next(items), list(items)), (["claimed"], 1, [2]))

    def test_all_callers_of_an_async_generator_get_one(self):
        for _ in self.each_client():
            for items in (self.execute(1, self.async_pages).value, self.replay()):
                self.assertEqual((self.ran, asyncio.run(collect(items))), (["claimed"], [1, 2]))

    def test_items_that_are_not_kept_reach_the_first_caller(self):
        item = object()
        with self.assertLogs("hapax"):
            self.assertEqual(list(self.execute(1, lambda run: iter([item])).value), [item])
        self.assertRaises(hapax.Spent, self.replay)

    def test_a_failure_after_the_first_item_is_a_failure_of_the_work(self):
        def work(run):
            yield 1
            raise KeyError

        for _ in self.each_client():
            self.assertRaises(KeyError, self.execute, 1, work)
            self.assertEqual(self.state(), "in_doubt")

    def test_work_that_is_left_inside_a_result_is_never_completed(self):
        for work in (lambda run: [self.charge(), self.charge()], lambda run: {"a": object(), "b": (self.pages(),)},
                     lambda run: (self.charge() for _ in "a"), contextlib.contextmanager(self.pages)):
            for _ in self.each_client():
                self.assertRaisesRegex(TypeError, "has not run", self.execute, 1, work)
                self.assertEqual((self.ran, self.state()), ([], "in_doubt"))

    def test_a_decorated_generator_runs_once(self):
        for wrap in (lambda it: it, hidden):
            self.setUp()
            for _ in range(2):
                items = self.decorate()(wrap(self.pages))()
                self.assertEqual((self.ran, inspect.isgenerator(items), list(items)), (["claimed"], True, [1, 2]))

    def test_a_decorated_async_generator_runs_once(self):
        async def main(pages):
            return [await collect(pages()), await collect(pages()), await collect(self.decorate()(pages.__wrapped__)())]

        for wrap in (lambda it: it, hidden):
            self.setUp()
            self.assertEqual((asyncio.run(main(self.decorate()(wrap(self.async_pages)))), self.ran), ([[1, 2]] * 3, ["claimed"]))

    def test_a_decorated_function_that_returns_a_coroutine_is_awaited_by_all_callers(self):
        async def main(function, options):
            charge, in_another_process = (self.decorate(**options)(function) for _ in range(2))
            return [*await asyncio.gather(charge(), charge()), await in_another_process()]

        for function in (hidden(self.charge), functools.partial(self.charge), self.charge):
            for options in ({}, {"client": hapax.Client()}, {"client": hapax.AsyncClient()}):
                with self.subTest(function=function, options=options):
                    self.setUp()
                    self.assertEqual((asyncio.run(main(function, options)), self.ran), ([7] * 3, ["claimed"]))

    def test_such_a_function_can_be_given_to_asyncio_run(self):
        charge = self.decorate()(hidden(self.charge))
        self.assertEqual([asyncio.run(charge()), asyncio.run(charge()), self.ran], [7, 7, ["claimed"]])

    def test_such_a_function_fails_like_any_work(self):
        async def decline():
            raise KeyError

        async def main():
            await self.decorate(rejected=KeyError)(hidden(decline))()

        self.assertRaises(hapax.Rejected, asyncio.run, main())
        self.assertRaises(hapax.Rejected, self.replay)

    def test_a_future_is_waited_for(self):
        with ThreadPoolExecutor(1) as pool:
            submit = self.decorate()(lambda: pool.submit(lambda: list(self.pages())))
            self.assertEqual([submit().result(0), submit().result(0), self.ran], [[1, 2], [1, 2], ["claimed"]])
