"""The rows of consumers. Each takes a full queue, one message after the other, and calls a bank for each.

Their floor is one caller of Redis, asked from Rust, with neither broker nor bank."""

import json
import subprocess
import time
import uuid
from functools import cache, partial

from fixture import neutral_environment
from harness import servers
from harness.json_http import fetch
from harness.processes import Server, until
from harness.queues import ask, create_topics
from sdks import Load, from_rust
from services import bank
from stand import LINES, Build, Figure, Row, Stand, peak_mib, sized

#: The first half warms the consumer up.
MESSAGES = 2000
SENT_AT_ONCE = 100
#: The tasks start Java without its optimising compiler.
OPTIMISING_JAVA = {"_JAVA_OPTIONS": "-XX:TieredStopAtLevel=4"}
CONSUMERS = [("Spring", "kafka"), ("Go", "kafka"), ("Spring", "rabbit"), ("pika", "rabbit"), ("Celery", "rabbit")]


@cache
def _broker(own: Build, kind: str) -> tuple[dict[str, str], Server]:
    """Its address, under both names since Spring wants both; and the desk that sends to it."""
    stand = own.stand
    started = stand.running.enter_context((servers.kafka if kind == "kafka" else servers.rabbitmq)(stand.new_path("")))
    addresses = dict.fromkeys(("KAFKA", "RABBITMQ"), *started.values())
    return addresses, stand.running.enter_context(stand.serving(own.consumer_task("java", "desk"), addresses))


def _command(consumer: str, build: Build) -> list[str]:
    if consumer == "Go":
        return [build.go_program(build.sdk / "go/examples/kafka", ".")]
    language, *name = {"Spring": ("java", "boot4"), "pika": ("python",), "Celery": ("python", "celery")}[consumer]
    return build.consumer_task(language, "consumer", *name)


def _fill(consumer: str, desk: Server, env: dict[str, str], build: Build) -> None:
    texts = [json.dumps({"order": str(uuid.uuid4()), "amount": 1234}) for _ in range(MESSAGES)]
    if consumer == "Celery":
        if subprocess.run(build.consumer_task("python", "send-tasks"), input=json.dumps(texts), text=True,
                          env=neutral_environment() | env).returncode:
            raise SystemExit("the tasks cannot be sent")
        return
    if env["BROKER"] == "kafka":
        create_topics(desk, env["QUEUE"], 1, "delete", with_parked=consumer == "Go")
    else:
        ask(desk, f"/rabbit/create/{env['QUEUE']}", ["classic"])
    for first in range(0, MESSAGES, SENT_AT_ONCE):
        ask(desk, f"/{env['BROKER']}/send/{env['QUEUE']}", texts[first:first + SENT_AT_ONCE])


def _consume(own: Build, consumer: str, kind: str, lines: int, build: Build) -> Figure:
    (addresses, desk), command, queue = _broker(own, kind), _command(consumer, build), f"payments-{uuid.uuid4()}"
    with build.nodes() as nodes, bank(own, lines) as port:
        env = {**addresses, **OPTIMISING_JAVA, "HAPAX_NODES": nodes.http, "BANK": f"http://127.0.0.1:{port}", "BROKER": kind,
               "QUEUE": queue, "GROUP": queue, "QUEUE_TYPE": "classic", "RECOVER_AFTER_MS": "900000"}
        _fill(consumer, desk, env, build)

        with Server(command, env, own.stand.new_path("consumer")) as server:
            def charged() -> int:
                if server.process.poll() is not None:
                    raise SystemExit(f"the consumer has ended:\n{server.tail()}")
                return int(fetch(port, "/count")[1])

            until("the warm-up", lambda: charged() >= MESSAGES // 2)
            began, before = time.perf_counter(), charged()
            until("the last message", lambda: charged() >= MESSAGES)
            return Figure((MESSAGES - before) / (time.perf_counter() - began), peak_mib=peak_mib(server.process.pid))


def rows(stand: Stand, own: Build) -> list[Row]:
    """With lines, the bank's receipt is large."""
    return [Row(sized(f"consumer, {consumer} on {kind}", lines), partial(_consume, own, consumer, kind, lines),
                {"Redis": partial(from_rust, Load("Rust", 1, lines), "redis", own)})
            for consumer, kind in CONSUMERS for lines in ((0,) if consumer == "Spring" else (0, stand.scaled(LINES)))]
