"""What a user's type checker must conclude. `lint` gives this file to mypy, which reports an ignore that is not needed."""

from collections.abc import Iterator

import hapax


@hapax.idempotent("payments.charge", key=lambda order, amount: order)
def charge(order: str, amount: int) -> float:
    return amount / 100


@hapax.idempotent("payments.refund", key=str)
async def refund(order: str) -> int:
    return len(order)


@hapax.idempotent("payments.export", key=str)
def export(day: str, *, run: hapax.Run) -> Iterator[int]:
    yield run.attempt


async def attempt(run: hapax.Run) -> int:
    return run.attempt


async def use() -> None:
    _right: tuple[float, int, int] = charge("order-1", amount=1234), await refund("order-1"), next(export("monday"))
    _executed: int = (await hapax.AsyncClient().execute("a", "b", 1, attempt)).value
    _executed = hapax.Client().execute("a", "b", 1, attempt).value
    charge("order-1", "1234")  # type: ignore[arg-type]
    _wrong: str = await refund("order-1")  # type: ignore[assignment]
    _wrong = next(export("monday"))  # type: ignore[assignment]
