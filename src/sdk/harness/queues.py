"""Payments through Kafka and RabbitMQ, while consumers are killed and frozen, a node is killed, and the cluster is away.

Each broker has three consumers in one group: the starter under Spring Boot 3 and 4, and the example in Go or Python."""

import contextlib
import json
import os
import signal
import subprocess
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

from . import servers
from .cluster import Cluster, running_cluster
from .json_http import fetch, json_handler, serving
from .languages import Languages
from .processes import Result, Server, until

PAYMENTS = 5000
WAVES = 10
MISMATCHES = 12  # Some for each consumer.
OUTAGE_S = 60
FREEZE_S = 20  # Longer than a lease, and than a broker waits for a silent consumer.
RECOVER_AFTER_S = 30  # A frozen consumer can still charge.
ALWAYS_FAILING = (json.dumps({"order": "never", "amount": 1}),)
POLICIES = "policies.default.lease_ms = 10000"


def ask(desk: Server, path: str, texts: Sequence[str | None] = ()) -> Any:
    """Asks Java's `Desk`."""
    status, answer = fetch(desk.port, path, list(texts))
    assert status == 200, f"{path}: {answer}"
    return answer


def create_topics(desk: Server, name: str, partitions: int, cleanup: str, with_parked: bool) -> None:
    ask(desk, f"/kafka/create/{name}", [str(partitions), cleanup])
    for place in (".parked", ".parked-for-review") if with_parked else ():
        ask(desk, f"/kafka/create/{name}{place}", ["1", "delete"])


class Bank:
    """Charges whenever it is asked. The first path segment names the consumer, which can be hit in the middle of a charge."""

    def __init__(self) -> None:
        self.charges: Counter[str] = Counter()
        self.declines: Counter[str] = Counter()
        self.lookups: Counter[str] = Counter()
        #: Called once in a consumer's next charge. Each returns whether that charge arrives.
        self.traps: dict[str, Callable[[], bool]] = {}
        self._lock = threading.Lock()

    def answer(self, path: str, body: Any) -> tuple[int, object]:
        _, consumer, _, *looked_up = path.split("/")
        order = looked_up[0] if looked_up else body["order"]
        with self._lock:
            if looked_up:
                self.lookups["found" if order in self.charges else "not found"] += 1
                return 200 if order in self.charges else 404, {"id": order}
            if order == "never":
                return 429, {}
            if order.startswith("declined"):
                self.declines[order] += 1
                return 402, {}
            if not self.traps.pop(consumer, lambda: True)():
                return 502, {}
            self.charges[order] += 1
            return 201, {"id": order}


class Drill:
    """One broker. Raises AssertionError or TimeoutError."""

    def __init__(self, broker: str, desk: Server, bank: Bank, cluster: Cluster, unacknowledged: Callable[[], int]) -> None:
        self._broker = broker
        self._desk = desk
        self._bank = bank
        self._cluster = cluster
        self._unacknowledged = unacknowledged
        self._orders = iter(range(PAYMENTS))

    def run(self, consumers: list[Server]) -> str:
        self._outage(consumers)

        for number, consumer in enumerate(consumers):
            self._hit(consumer, signal.SIGKILL, arrives=number % 2 == 0)
            consumer.__exit__()
            consumer.__enter__()
            self._send(PAYMENTS // WAVES)
        self._cluster.signal(2, signal.SIGKILL)
        for consumer in consumers:
            self._hit(consumer, signal.SIGSTOP, arrives=True)
            self._send(PAYMENTS // WAVES)
            time.sleep(FREEZE_S)
            consumer.process.send_signal(signal.SIGCONT)

        self._send(PAYMENTS)
        self._ask("send", [*ALWAYS_FAILING, *2 * [json.dumps({"order": "declined", "amount": 1})]])
        parked = self._drain_and_resend()
        until("all doubts to be recovered", lambda: self._drain_and_resend() <= len(ALWAYS_FAILING))
        self._judge()
        return f"{parked} were parked; lookups: {dict(self._bank.lookups)}"

    def _outage(self, consumers: list[Server]) -> None:
        for consumer in consumers:
            self._hit(consumer, signal.SIGCONT, arrives=True)  # It is at work.

        self._send(PAYMENTS // WAVES)
        until("the consumers to be busy", lambda: len(self._bank.charges) >= PAYMENTS // WAVES // 2)
        with self._cluster.away():
            time.sleep(OUTAGE_S)
        assert self._drain_and_resend() == 0, "the outage has parked messages"
        assert not any("poll timeout has expired" in it.log() for it in consumers), "a consumer has left its group"

    def _hit(self, consumer: Server, which: signal.Signals, arrives: bool) -> None:
        """Sends a few payments at a time until the consumer is in a charge, and signals it there."""
        sprung = threading.Event()

        def trap() -> bool:
            consumer.process.send_signal(which)
            sprung.set()
            return arrives

        def is_hit() -> bool:
            self._send(6)
            return sprung.wait(3)

        self._bank.traps[consumer.name] = trap
        until(f"{consumer.name} to charge", is_hit)

    def _send(self, count: int) -> None:
        orders = [order for _, order in zip(range(count), self._orders, strict=False)]
        self._ask("send", [json.dumps({"order": f"o-{it}", "amount": it}) for it in orders for _ in range(1 + (it % 5 == 0))])

    def _drain_and_resend(self) -> int:
        while left := self._unacknowledged():
            until(f"one of {left} messages to be acknowledged", lambda: self._unacknowledged() < left)
        return self._ask("resend")

    def _judge(self) -> None:
        wrong = {order: count for it in range(PAYMENTS) if (count := self._bank.charges[order := f"o-{it}"]) != 1}
        assert not wrong, f"these were not charged once: {wrong!s:.500}"
        assert self._bank.declines == {"declined": 1}, self._bank.declines

        self._ask("send", MISMATCHES * [json.dumps({"order": "o-1", "amount": 2})])
        assert self._drain_and_resend() == len(ALWAYS_FAILING), "exactly the messages that always fail must be parked"
        assert self._ask("review") == MISMATCHES, "exactly the mismatches must be parked for review"
        assert self._cluster.count(self._broker, "in_doubt") == 0, "keys are left in doubt"

    def _ask(self, verb: str, body: Sequence[str] = ()) -> int:
        return int(ask(self._desk, f"/{self._broker}/{verb}/payments", body))


def _in_rabbitmq(directory: Path, address: str) -> int:
    env = os.environ | servers.rabbitmq_environment(directory, int(address.split(":")[1]))
    listing = subprocess.check_output([servers.RABBITMQ / "rabbitmqctl", "--silent", "list_queues"], env=env, text=True)
    return int(dict(map(str.split, listing.splitlines()))["payments"])


def check(program: str, languages: Languages, directory: Path) -> Iterator[Result]:
    java, go, python = map(languages.get, ("java", "go", "python"))
    for language in (java, go, python):
        language.run("prepare-consumers")

    with (
        servers.kafka(directory) as kafka,
        servers.rabbitmq(directory) as rabbitmq,
        running_cluster(program, directory, 3) as cluster,
        Server(java.command("desk"), kafka | rabbitmq, directory / "desk") as desk,
    ):
        cluster.set_policies(POLICIES)
        desk.wait()
        create_topics(desk, "payments", 6, "delete", with_parked=True)
        ask(desk, "/rabbit/create/payments", ["classic"])  # A quorum queue's count lags.
        unacknowledged: dict[str, Callable[[], int]] = {
            "kafka": lambda: int(ask(desk, "/kafka/left/payments")),
            "rabbit": lambda: _in_rabbitmq(directory, rabbitmq["RABBITMQ"]),
        }

        for broker, example in (("kafka", go), ("rabbit", python)):
            bank = Bank()
            commands = {f"{broker}-{boot}": java.command("consumer", boot) for boot in ("boot3", "boot4")}
            commands[f"{broker}-{example.name}"] = example.command("consumer")
            env = {**kafka, **rabbitmq, "BROKER": broker, "HAPAX_NODES": cluster.nodes, "HAPAX_TENANT": broker,
                   "RECOVER_AFTER_MS": str(RECOVER_AFTER_S * 1000), "FAILURES_MAX": "3"}

            with serving(json_handler(bank.answer)) as url, contextlib.ExitStack() as running:
                consumers = [running.enter_context(Server(command, {**env, "BANK": f"{url}/{name}"}, directory / name))
                             for name, command in commands.items()]
                try:
                    summary = Drill(broker, desk, bank, cluster, unacknowledged[broker]).run(consumers)
                except (AssertionError, OSError) as error:
                    yield Result(broker, repr(error) + "".join(f"\n{it.name}:\n{it.tail()}" for it in (desk, *consumers)))
                else:
                    print(f"{broker}: {PAYMENTS} payments were charged once; {summary}", flush=True)
                    yield Result(broker)
