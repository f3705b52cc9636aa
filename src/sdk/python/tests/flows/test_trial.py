"""Payments through a real service, while its provider fails and its processes and nodes are killed."""

import contextlib
import json
import os
import random
import signal
import sys
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
import requests
from databases import POSTGRESQL, booked, reset
from harness.cluster import running_cluster
from harness.processes import Server, until

import hapax

ORDERS, KILLS, CLIENTS, FAILURES = 720, 8, 12, 0.03


class World(ThreadingHTTPServer):
    """A provider with keys, and a mail server without. `trigger` is called at each effect, before its answer."""

    request_queue_size = 128

    def __init__(self, seed):
        super().__init__(("127.0.0.1", 0), Handler)
        self.random, self.lock, self.charges, self.mails = random.Random(seed), threading.Lock(), {}, Counter()
        self.trigger = lambda path: None

    def handle_error(self, *_):
        """Its callers die."""


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        world, call = self.server, json.loads(self.rfile.read(int(self.headers["content-length"])))
        with world.lock:
            fault = world.random.random() < FAILURES and self.path == "/charges" and world.random.choice(["fails", "is silent"])
            status = 200 if self.path == "/mails" else 500 if fault == "fails" else 402 if call["amount"] == 0 else 200
            if self.path == "/mails":
                world.mails[call["order"]] += 1
            elif status == 200:
                world.charges[call["key"]] = call["order"]
        world.trigger(self.path)
        if fault == "is silent":
            self.rfile.read(1)  # Until the caller gives up.
            return
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps({"receipt": call["order"]}).encode())

    def log_message(self, *_):
        pass


def place(number, services, retries):
    """Returns the last status, or None."""
    order = {"id": f"{number:03}", "amount": number % 25}
    for attempt in range(1000 if retries else 1):
        service = services[(number + attempt) % len(services)]
        service.is_up.wait()
        with contextlib.suppress(requests.RequestException):
            url = f"http://127.0.0.1:{service.port}/orders"
            response = requests.post(url, json=order, headers={"Idempotency-Key": order["id"]})
            if response.status_code in (201, 402) or not retries or "in_doubt" in response.text:
                return response.status_code
            time.sleep(float(response.headers.get("Retry-After", 1)))
    return None


class Killer:
    """At the effects that the seed chooses, kills the services in turn, and a node with every fourth."""

    def __init__(self, seed, services, cluster):
        draw = random.Random(seed)
        self._due = [(ORDERS * (at + 1) // (KILLS + 2), draw.choice(["/charges", "/mails"])) for at in range(KILLS)]
        self._services, self._cluster, self._lock, self._calls, self.pids = services, cluster, threading.Lock(), Counter(), []

    def __call__(self, path):
        self._calls[path] += 1
        if not self._lock.acquire(blocking=False):
            return
        try:
            if self._due and self._due[0][1] == path and self._calls[path] >= self._due[0][0]:
                self._due.pop(0)
                self._kill(self._services[len(self.pids) % 2])
        finally:
            self._lock.release()

    def _kill(self, service):
        self.pids.append(service.process.pid)
        if len(self.pids) % 4 == 2:
            self._cluster.signal(1 + len(self.pids) // 4, signal.SIGKILL)
        service.is_up.clear()
        service.kill_and_restart()
        service.is_up.set()

    def wait(self):
        with self._lock:
            self._due.clear()


@pytest.mark.parametrize("retries", [False, True], ids=["no_client_retries", "all_clients_retry"])
def test_each_charge_is_booked_once_and_no_mail_goes_twice(tmp_path, retries):
    reset("postgres")
    seed = int(os.environ.get("SEED", 0))
    with World(seed) as world, contextlib.ExitStack() as stack:
        cluster = stack.enter_context(running_cluster(os.environ["HAPAX_PROGRAM"], tmp_path, count=3))
        threading.Thread(target=world.serve_forever, daemon=True).start()
        stack.callback(world.shutdown)
        env = {"HAPAX_NODES": cluster.nodes, "WORLD": f"http://127.0.0.1:{world.server_port}", "DATABASE": str(POSTGRESQL)}
        command = ["sh", "-c", 'exec "$0" -m uvicorn --app-dir "$1" --port $PORT --no-access-log trial_service:app']
        command += [sys.executable, os.path.dirname(__file__)]
        services = [stack.enter_context(Server(command, env, tmp_path / it)) for it in "ab"]
        for service in services:
            service.wait()
            service.is_up = threading.Event()
            service.is_up.set()

        killer = world.trigger = Killer(seed, services, cluster)
        with ThreadPoolExecutor(CLIENTS) as pool:
            statuses = list(pool.map(lambda number: place(number, services, retries), range(ORDERS)))
        killer.wait()

        client = stack.enter_context(contextlib.closing(hapax.Client(cluster.nodes, tenant="default")))

        def unended():
            return [row for row in client.records(operation="pay") if "flow" in row]

        until("the flows to end", lambda: all(row["state"] == "in_doubt" for row in unended()))
        doubts = unended()
        print(f"seed {seed}: {len(killer.pids)} kills, {len(world.charges)} charges, {len(doubts)} doubts, {Counter(statuses)}")
        assert len(killer.pids) >= KILLS - 1 and len(world.charges) > ORDERS * 0.8
        assert not retries or statuses.count(201) + statuses.count(402) + len(doubts) == ORDERS
        assert not list(client.records(operation="request", state="in_doubt"))

        for row in doubts:
            assert row["flow"]["step_in_doubt"] == "mail" and int(row["holder"]["name"].split()[-1]) in killer.pids, row
            verdict = "complete" if row["key"] in world.mails else "release"
            client.call("resolve", "pay", row["key"], token=row["token"], step="mail", verdict=verdict, reason="the mail log")
        until("the flows to end after their verdicts", lambda: not unended())

        charged, rows = sorted(world.charges.values()), booked("postgres")
        assert len(set(rows)) == len(rows)
        assert [row.split()[1] for row in rows if row.startswith("charge")] == charged
        assert [row[4:] for row in rows if row.startswith("row") and int(row[4:]) % 25] == charged
        assert sorted(world.mails.elements()) == charged
