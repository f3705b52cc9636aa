"""What kind of value something is, judged once for each class: `isinstance` with an abstract class is slow."""

import asyncio
import concurrent.futures
import dataclasses
import enum
import functools
import types
from collections import ChainMap, UserDict, UserList, deque
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, KeysView, ValuesView
from typing import Any, Final

BYTES: Final = (bytes, bytearray, memoryview)
# Named types only: another mapping may hide content from `items()`, as those with several values for a key do.
_MAPPINGS: Final = (dict, frozendict, types.MappingProxyType, UserDict, ChainMap)
_SEQUENCES: Final = (list, tuple, deque, UserList, KeysView, ValuesView)
_LAZY: Final = (Awaitable, Iterator, AsyncIterator, asyncio.Future, concurrent.futures.Future)
_CLASSES_MAX: Final = 1024


class Traits:
    """Those of the instances of a class. `claimed` is their `__class__`, which for a proxy is the class behind it."""

    def __init__(self, kind: type, claimed: type) -> None:
        def is_a(*bases: type) -> bool:
            return issubclass(kind, bases) or (isinstance(claimed, type) and issubclass(claimed, bases))

        def bases_from(package: str) -> set[str]:
            return {base.__name__ for base in kind.__mro__ if str(base.__module__).startswith(package)}

        #: Whether `json` writes it as null, a boolean, a number or a string.
        self.is_scalar = is_a(type(None), str, int, float)
        self.is_enum, self.is_bytes = is_a(enum.Enum), is_a(*BYTES)
        self.is_mapping, self.is_sequence, self.is_set = is_a(*_MAPPINGS), is_a(*_SEQUENCES), is_a(set, frozenset)
        self.may_be_lazy = is_a(*_LAZY) or kind.__module__ == "contextlib"

        # Neither pydantic nor Stripe's client need be installed.
        of_pydantic = bases_from("pydantic")
        self.is_model = "BaseModel" in of_pydantic
        self.is_secret = not of_pydantic.isdisjoint(("SecretStr", "SecretBytes", "Secret"))
        self.is_url = not of_pydantic.isdisjoint(("Url", "MultiHostUrl", "_BaseUrl", "_BaseMultiHostUrl"))
        #: Before version 15 of that client, each such object is a dict.
        self.is_of_stripe = "StripeObject" in bases_from("stripe.")

        #: The fields of a dataclass; None for other classes.
        self.fields = tuple(it.name for it in dataclasses.fields(kind)) if dataclasses.is_dataclass(kind) else None
        self.slots = [name for base in kind.__mro__ for name, it in vars(base).items()
                      if isinstance(it, types.MemberDescriptorType)]


_of_classes: Final[Callable[[type, type], Traits]] = functools.lru_cache(maxsize=_CLASSES_MAX)(Traits)


def traits_of(value: Any) -> Traits:
    return _of_classes(type(value), value.__class__)
