"""The matrix of consumers: each on each broker that it can use, in each trouble of `consumer_cell`.

A consumer meets the outage on a broker whose timeouts are short, and the other troubles in turn on one with default settings.
`CELLS` is a pattern that chooses among them."""

import contextlib
import json
import os
import random
import re
import subprocess
from collections import defaultdict
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from . import servers
from .cluster import running_cluster
from .consumer_cell import Cell
from .consumer_judge import Ledger
from .json_http import json_handler, serving
from .languages import Languages
from .processes import Result, Server
from .queues import ask, create_topics

RABBITS = ("rabbit3-classic", "rabbit3-quorum", "rabbit4-classic", "rabbit4-quorum")
KAFKAS = ("kafka-one", "kafka-three", "kafka-compacted", "kafka-transactional")
CONSUMER_TIMEOUT_MS = 1000
POLICIES = "policies.default.lease_ms = 5000"
AT_ONCE = 3
SETTINGS = {
    "RECOVER_AFTER_MS": "8000", "FAILURES_MAX": "1", "HAPAX_CONSUMERS_RETRYFOR": "0s",
    "SPRING_APPLICATION_JSON": json.dumps({"spring.kafka.consumer.properties.max.poll.interval.ms": 10_000}),
}
SHORT_TIMEOUTS = {"TIMEOUT_S": "0.5", "HAPAX_TIMEOUT": "500ms"}


@dataclass(frozen=True)
class Plan:
    consumer: str
    broker: str
    has_outage: bool

    @property
    def name(self) -> str:
        return f"{self.broker}-{self.consumer}-{'outage' if self.has_outage else 'others'}"

    @property
    def server(self) -> str:
        product = self.broker.split("-")[0]
        return product + "-hasty" * (self.has_outage and product != "kafka")


PLANS = [Plan(consumer, broker, has_outage) for broker in (*RABBITS, *KAFKAS) for has_outage in (True, False)
         for consumer in ("boot3", "boot4", "example", *["celery"] * (broker in RABBITS))]


def _command(plan: Plan, languages: Languages) -> list[str]:
    if plan.consumer == "example":
        return languages.get("go" if plan.broker in KAFKAS else "python").command("consumer")
    return languages.get("python" if plan.consumer == "celery" else "java").command("consumer", plan.consumer)


def _run(plan: Plan, program: str, languages: Languages, directory: Path, desk: Server, addresses: dict[str, str]) -> list[Result]:
    kind, variant = plan.broker.split("-")
    if kind == "kafka":
        create_topics(desk, plan.name, 1, "compact" if variant == "compacted" else "delete", with_parked=plan.consumer == "example")
    elif plan.consumer != "celery":
        ask(desk, f"/rabbit/create/{plan.name}", [variant])

    home, ledger = directory / plan.name, Ledger()
    results: list[Result] = []
    home.mkdir()
    with running_cluster(program, home) as cluster, serving(json_handler(ledger.answer)) as bank, contextlib.ExitStack() as running:
        cluster.set_policies(POLICIES)
        env = {**addresses, **SETTINGS, **(SHORT_TIMEOUTS if plan.has_outage else {}), "HAPAX_NODES": cluster.nodes,
               "BROKER": kind.rstrip("34"), "QUEUE": plan.name, "QUEUE_TYPE": variant}
        consumers = {
            group: running.enter_context(Server(
                _command(plan, languages),
                {**env, "GROUP": f"{plan.name}-{group}", "HAPAX_TENANT": group, "BANK": f"{bank}/{group}"}, home / group))
            for group in ("abc" if variant == "three" else "a")
        }

        def send_tasks(texts: Sequence[str | None]) -> None:
            subprocess.run([*languages.get("python").command("send-tasks")], input=json.dumps(texts), text=True, check=True,
                           env={**os.environ, **env, "BANK": bank})

        cell = Cell(plan.consumer, plan.broker, plan.name, desk, cluster, ledger, consumers, send_tasks, directory / "rabbitmq/log")
        for trouble in cell.troubles(plan.has_outage):
            name = f"{plan.consumer} on {plan.broker}: {trouble.__name__}"
            try:
                trouble()
            except (AssertionError, OSError) as error:
                return [*results, Result(name, repr(error) + "".join(f"\n{it.name}:\n{it.tail()}" for it in consumers.values()))]
            print(f"ok {name}", flush=True)
            results.append(Result(name))
    return results


def _check(plans: Sequence[Plan], program: str, languages: Languages, directory: Path) -> Iterator[Result]:
    for name in ("java", "go", "python"):
        languages.get(name).run("prepare-consumers")

    by_server = defaultdict(list)
    for plan in plans:
        by_server[plan.server].append(plan)
    for server, own in by_server.items():
        home = directory / server
        home.mkdir()
        broker = servers.kafka(home) if server == "kafka" else servers.rabbitmq(
            home, int(server[len("rabbit")]), CONSUMER_TIMEOUT_MS if own[0].has_outage else None)
        with broker as env, ThreadPoolExecutor(AT_ONCE) as pool:
            addresses = dict.fromkeys(("KAFKA", "RABBITMQ"), *env.values())  # Spring wants both, and uses one.
            with Server(languages.get("java").command("desk"), addresses, home / "desk") as desk:
                desk.wait()
                run = partial(_run, program=program, languages=languages, directory=home, desk=desk, addresses=addresses)
                for results in pool.map(run, own):
                    yield from results


def check(program: str, languages: Languages, directory: Path) -> Iterator[Result]:
    return _check([it for it in PLANS if re.search(os.environ.get("CELLS", ""), it.name)], program, languages, directory)


def check_sample(program: str, languages: Languages, directory: Path) -> Iterator[Result]:
    """One consumer on a quorum queue of RabbitMQ 4, and one on Kafka."""
    draw = random.Random(os.environ.get("SEED", "0"))
    kinds = [[it for it in PLANS if it.broker in brokers] for brokers in (("rabbit4-quorum",), KAFKAS)]
    return _check(list(map(draw.choice, kinds)), program, languages, directory)
