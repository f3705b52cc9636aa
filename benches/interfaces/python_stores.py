"""The same work behind each store, as its manual shows it. A process imports only the store that it calls."""

import warnings
from collections.abc import Callable
from dataclasses import dataclass
from decimal import Decimal
from importlib import import_module
from typing import Any

#: A dict, or a `TypedOrder`.
Order = Any
OPERATION = "payments.charge"

#: The key of each run of the work.
runs: list[str] = []


@dataclass(frozen=True)
class Load:
    language: str
    callers: int
    lines: int
    steps: int
    is_async: bool
    is_typed: bool
    store: str
    address: str
    sdk: str
    seconds: float
    warm_up: float


@dataclass
class Line:
    sku: str
    title: str
    quantity: int
    price: Decimal
    taxed: bool


@dataclass
class TypedOrder:
    order: str
    amount: Decimal
    currency: str
    lines: list[Line]

    def __getitem__(self, name: str) -> Any:
        return getattr(self, name)


def work(order: Order) -> Order:
    runs.append(order["order"])
    return order


def typed_work(order: TypedOrder) -> TypedOrder:
    runs.append(order.order)
    return order


def hapax(load: Load) -> Any:
    package = import_module("hapax")
    client = package.Client(load.address)
    if not load.steps:
        protect = package.idempotent(OPERATION, key=lambda order: order["order"], request=lambda order: order, client=client)
        return protect(typed_work if load.is_typed else work)

    def place(run: Any, order: Order) -> Order:
        for step in range(load.steps):
            run.step(f"step-{step}", lambda _: work(order))
        return order

    return package.flow(OPERATION, key=lambda order: order["order"], client=client)(place)


def hapax_async(load: Load) -> Any:
    client = import_module("hapax").AsyncClient(load.address)

    async def execute(order: Order) -> Any:
        async def charge(_: object) -> Order:
            return work(order)

        return (await client.execute(OPERATION, order["order"], order, charge)).value

    return execute


def powertools(load: Load) -> Any:
    """It compares the request, as Hapax does."""
    package = import_module("aws_lambda_powertools.utilities.idempotency")
    store = import_module(f"{package.__name__}.persistence.cache").CachePersistenceLayer(url=load.address)
    config = package.IdempotencyConfig(event_key_jmespath="order", payload_validation_jmespath="@")
    warnings.simplefilter("ignore")  # Outside of Lambda, each call warns that it has no deadline.
    serializer = import_module(f"{package.__name__}.serialization.dataclass").DataclassSerializer if load.is_typed else None
    charge = package.idempotent_function(typed_work if load.is_typed else work, data_keyword_argument="order", config=config,
                                         persistence_store=store, output_serializer=serializer)
    return lambda order: charge(order=order)


def dbos(load: Load) -> Any:
    """Without steps the workflow does the work itself, which saves a write. It does not compare the request."""
    package = import_module("dbos")
    package.DBOS(config={"name": "shop", "system_database_url": load.address, "run_admin_server": False, "log_level": "ERROR"})
    step = package.DBOS.step()(work)

    def place(order: Order) -> Order:
        for _ in range(load.steps):
            step(order)
        return order if load.steps else work(order)

    workflow = package.DBOS.workflow()(place)
    package.DBOS.launch()

    def execute(order: Order) -> Any:
        with package.SetWorkflowID(order["order"]):
            return workflow(order)

    return execute


STORES: dict[str, Callable[[Load], Any]] = {"Hapax": hapax, "Powertools": powertools, "DBOS": dbos}
