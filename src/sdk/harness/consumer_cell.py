"""One consumer on one broker, and the troubles that it meets."""

import contextlib
import json
import os
import signal
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from .cluster import Cluster
from .consumer_judge import Fate, Ledger, Message, unsettled
from .processes import Server, until
from .queues import ask

#: More than RabbitMQ 4's delivery limit.
RETURNS = 23
ROUNDS = 30
#: Longer than a lease, than a call's timeout, and than Kafka waits for a poll.
OUTAGE_S = 12
#: A consumer that lets no message time out ends the outage of a limited queue after this time.
LONG_OUTAGE_S = 60
LOOK_INTERVAL_S = 0.3


@dataclass
class Cell:
    """Each trouble raises AssertionError or TimeoutError."""

    consumer: str
    broker: str
    name: str
    desk: Server
    cluster: Cluster
    ledger: Ledger
    #: By group.
    consumers: dict[str, Server]
    send_tasks: Callable[[list[str | None]], object]
    broker_log: Path

    def __post_init__(self) -> None:
        self._messages: list[Message] = []
        self._kind = "kafka" if self.broker.startswith("kafka") else "rabbit"
        self._resends = self.consumer != "celery" and self.broker != "kafka-compacted"

    def outage(self) -> None:
        self._pay("first")
        self._settle()
        with self.cluster.away():
            self._pay(*(f"waiting-{number:02}" for number in range(30)))
            if self.broker != "rabbit4-quorum":
                time.sleep(OUTAGE_S)
            elif self.consumer == "example":  # It holds a message through a timeout, and takes no other meanwhile.
                self._restart_often()
            else:
                self._time_out_often()
        self._settle()

    def doubt(self) -> None:
        self.ledger.traps |= {"arrived": lambda _: True, "vanished": lambda _: False}
        self._pay("arrived", "vanished")
        self._settle()

    def unreadable(self) -> None:
        texts: dict[str, str | None] = {"garbled": "{garbled", "keyless": '{"keyless": 1}'}
        if self._kind == "kafka":
            texts["tombstone"] = None
        self._send([Message(name, text, "parked") for name, text in texts.items()])
        self._pay("after-those")
        self._settle()

    def kill(self) -> None:
        group, victim = next(iter(self.consumers.items()))

        def trap(charging: str) -> bool:
            if charging == group:
                os.killpg(victim.process.pid, signal.SIGKILL)
            return True

        self.ledger.traps["interrupted"] = trap
        self._pay("before-it", "interrupted", "behind-it")
        until("the kill", lambda: victim.process.poll() is not None)
        self._restart(victim)
        self._settle()

    def resends(self) -> None:
        self._pay("never", fate="parked")
        self._settle(resends=False)
        for _ in range(ROUNDS if self._resends else 0):
            self._ask("resend")
            self._settle(resends=False)
        for _ in range(RETURNS if self._kind == "rabbit" else 0):  # Each look returns every parked message.
            self._settle(resends=False)

        if self._kind == "kafka":
            texts = self._ask("read")
            assert isinstance(texts, list)
            assert sum("garbled" in it for it in texts) <= 1, "what cannot be read is sent on a schedule"
            if not self._resends:
                with contextlib.suppress(AssertionError):
                    self._ask("resend")
                assert self._ask("read") == texts, "an old record is the newest of its key"
        self._pay("last")
        self._settle(resends=False)

    def _restart_often(self) -> None:
        (consumer,) = self.consumers.values()
        for _ in range(RETURNS):
            self._restart(consumer)
            tries = consumer.log().count("not paid")
            until("another try", lambda: consumer.log().count("not paid") > tries)  # noqa: B023

    def _time_out_often(self) -> None:
        end = time.monotonic() + LONG_OUTAGE_S

        def is_over() -> bool:
            self._supervise()
            timeouts = self.broker_log.read_text().count(f"queue '{self.name}' in vhost '/' has timed out")
            return timeouts >= RETURNS or time.monotonic() > end

        until("the consumer's timeouts", is_over)

    def _supervise(self) -> None:
        """A worker of Celery ends when the broker closes its channel."""
        for consumer in self.consumers.values():
            if self.consumer == "celery" and consumer.process.poll() is not None:
                self._restart(consumer)

    @staticmethod
    def _restart(consumer: Server) -> None:
        consumer.__exit__()
        consumer.__enter__()

    def _pay(self, *orders: str, fate: Fate | None = None) -> None:
        fate = fate or ("doubtful" if self.broker == "kafka-compacted" else "done")
        self._send([Message(order, json.dumps({"order": order, "amount": 1}), fate) for order in orders])

    def _send(self, messages: list[Message]) -> None:
        self._messages += messages
        texts = [it.text for it in messages]
        if self.consumer == "celery":
            self.send_tasks(texts)
        elif self.broker == "kafka-transactional":
            order = f"aborted-{len(self._messages):02}"
            self._messages.append(Message(order, None, "ignored"))
            self._ask("abort", json.dumps({"order": order, "amount": 1}))
            self._ask("commit", *texts)
        else:
            self._ask("send", *texts)

    def _settle(self, resends: bool = True) -> None:
        """Waits until each message has met its fate, while `resend` runs as on a schedule."""
        waiting: list[str] = []

        def is_settled() -> bool:
            self._supervise()
            # A message that was sent again is in no parked queue for a moment, although its key is still in doubt.
            states = () if self.broker == "kafka-compacted" else ("in_doubt", "claimed")
            open_keys = [f"a key is {state}" for group in self.consumers for state in states if self.cluster.count(group, state)]
            parked = self._ask("parked")
            assert isinstance(parked, list)
            waiting[:] = open_keys + unsettled(self._messages, list(self.consumers), self.ledger, parked)
            if waiting:
                if resends and self._resends:
                    self._ask("resend")
                time.sleep(LOOK_INTERVAL_S)
            return not waiting

        try:
            until("all messages to be done or parked", is_settled)
        except TimeoutError as error:
            raise TimeoutError(f"{error}: {waiting!s:.400}") from None

    def _ask(self, verb: str, *texts: str | None) -> object:
        return ask(self.desk, f"/{self._kind}/{verb}/{self.name}", texts)

    def troubles(self, has_outage: bool) -> Iterator[Callable[[], None]]:
        yield from [self.outage] if has_outage else [self.doubt, self.unreadable, self.kill, self.resends]
