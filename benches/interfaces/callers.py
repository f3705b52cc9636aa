"""The callers of one row in Python. Each executes a new key when its last one has returned, and checks the answer."""

import asyncio
import json
import sys
import time
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from typing import Any

from python_stores import STORES, Line, Load, Order, TypedOrder, hapax_async, runs


class Tally:
    """Counts the executions that end after the warm-up."""

    def __init__(self, load: Load) -> None:
        self._lines = [{"sku": f"sku-{n:05}", "title": f"Article number {n}", "quantity": 1 + n % 5, "cents": 199 + n,
                        "taxed": n % 3 > 0} for n in range(load.lines)]
        self._typed = [Line(f"sku-{n:05}", f"Article number {n}", 1 + n % 5, Decimal(199 + n) / 100, n % 3 > 0)
                       for n in range(load.lines)]
        self._is_typed = load.is_typed
        self._seconds, self._from = load.seconds, time.perf_counter() + load.warm_up
        self._times: list[tuple[float, float]] = []
        self.made: list[Order] = []

    def orders(self) -> Iterator[Order]:
        while time.perf_counter() < self._from + self._seconds:
            key = str(uuid.uuid4())
            yield (TypedOrder(key, Decimal("12.34"), "EUR", self._typed) if self._is_typed
                   else {"order": key, "amount": 1234, "currency": "EUR", "lines": self._lines})

    def ended(self, order: Order, result: Order) -> None:
        check(order, result)
        self.made.append(order)
        if (now := time.perf_counter()) >= self._from:
            self._times.append((now, time.process_time()))

    def figures(self) -> dict[str, float]:
        (began, used_before), (ended, used) = min(self._times), max(self._times)
        count = len(self._times) - 1
        return {"rate": count / (ended - began), "processor_us": 1e6 * (used - used_before) / count}


def check(order: Order, result: Order) -> None:
    if result["order"] != order["order"] or len(result["lines"]) != len(order["lines"]):
        raise ValueError(f"{order['order']} got another result")


def with_threads(load: Load) -> Tally:
    execute: Callable[[Order], Order] = STORES[load.store](load)
    tally = Tally(load)

    def call(_: int) -> None:
        for order in tally.orders():
            tally.ended(order, execute(order))

    with ThreadPoolExecutor(load.callers) as threads:
        list(threads.map(call, range(load.callers)))
    check(tally.made[0], execute(tally.made[0]))
    return tally


async def with_tasks(load: Load) -> Tally:
    execute: Callable[[Order], Any] = hapax_async(load)
    tally = Tally(load)

    async def call() -> None:
        for order in tally.orders():
            tally.ended(order, await execute(order))

    await asyncio.gather(*(call() for _ in range(load.callers)))
    check(tally.made[0], await execute(tally.made[0]))
    return tally


def main() -> None:
    load = Load(**json.loads(sys.argv[1]))
    tally = asyncio.run(with_tasks(load)) if load.is_async and load.store == "Hapax" else with_threads(load)
    if len(runs) != len(tally.made) * max(load.steps, 1):
        raise SystemExit(f"the work ran {len(runs)} times for {len(tally.made)} keys")
    print(json.dumps(tally.figures()))


if __name__ == "__main__":
    main()
