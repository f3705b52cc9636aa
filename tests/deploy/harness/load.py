"""Callers that race for the same keys over the HTTP API, and the ledger that judges them."""

import collections
import http.client
import itertools
import json
import random
import socket
import ssl
import threading
import time
import uuid

from .tools import until

CALLERS = 3
# Longer than any test, so that a second grant of a key is always wrong.
LEASE_MS = 3_000_000


class Caller:
    """Sends each request again, to any node, until it has a definite answer."""

    def __init__(self, addresses, name, security):
        self.addresses, self.name, self.connection = addresses, name, None
        self.tls = ssl.create_default_context(cafile=security / "ca.crt")
        self.tls.load_cert_chain(security / "own.crt", security / "own.key")

    def call(self, verb, key, **members):
        body = json.dumps({"operation": "payments.charge", "key": key} | members)
        return until(f"an answer to {verb} {key}", lambda: self.send(verb, body), interval=0.05)

    def send(self, verb, body):
        try:
            if not self.connection:
                plain = socket.create_connection((random.choice(self.addresses() or ["127.0.0.1"]), 7431), timeout=1)
                plain.settimeout(5)
                self.connection = http.client.HTTPConnection(self.name)
                self.connection.sock = self.tls.wrap_socket(plain, server_hostname=self.name)
                self.connection.auto_open = False
            self.connection.request("POST", f"/v1/{verb}", body, {"Content-Type": "application/json"})
            response = self.connection.getresponse()
            answer = json.load(response)
            if response.status >= 500 or response.status == 429:
                raise OSError(answer)
            return answer
        except (OSError, http.client.HTTPException) as error:
            self.close()
            raise OSError(error) from error

    def close(self):
        if self.connection:
            self.connection.close()
        self.connection = None


class Load:
    """Runs until `end`. `addresses` returns the nodes' IP addresses, whose certificates must have this DNS name."""

    def __init__(self, test, addresses, name, security):
        self.test, self.new_caller = test, lambda: Caller(addresses, name, security)
        self.grants, self.results, self.errors = collections.defaultdict(list), {}, []
        self.stopped = threading.Event()
        self.threads = [threading.Thread(target=self.work, daemon=True) for _ in range(CALLERS)]
        test.addCleanup(self.stopped.set)
        for thread in self.threads:
            thread.start()

    def work(self):
        caller = self.new_caller()
        try:
            for number in itertools.takewhile(lambda _: not self.stopped.is_set(), itertools.count()):
                self.charge(caller, f"order-{number}")
                # A retry of an old order, which a cluster that has lost records would grant.
                self.charge(caller, f"order-{random.randint(0, number)}")
                time.sleep(0.1)  # The pace: the nodes need the processors more.
        except Exception as error:
            self.errors.append(error)
        caller.close()

    def charge(self, caller, key):
        nonce = str(uuid.uuid4())
        answer = caller.call("claim", key, request=key, nonce=nonce, lease_ms=LEASE_MS)
        if answer["reply"] == "granted":
            self.grants[key].append(nonce)
            answer = caller.call("complete", key, token=answer["token"], result=nonce)
            assert answer["reply"] in ("completed", "already_completed"), answer
            self.results[key] = nonce
        else:
            assert answer["reply"] in ("replayed", "in_flight"), answer

    def goes_on(self):
        """Waits until more orders are charged."""
        wanted = len(self.results) + 10
        until("more orders are charged", lambda: self.errors or len(self.results) >= wanted)
        self.test.assertEqual(self.errors, [])

    def end(self):
        """Stops the callers; no key may have been granted twice."""
        self.goes_on()
        self.stopped.set()
        for thread in self.threads:
            thread.join()
        self.test.assertEqual(self.errors, [])
        self.test.assertEqual({key: grants for key, grants in self.grants.items() if len(grants) != 1}, {})
        self.replays_all(self.new_caller())
        print(f"{len(self.results)} orders, each granted once and replayed", flush=True)

    def replays_all(self, caller):
        for key, result in self.results.items():
            answer = caller.call("claim", key, request=key)
            self.test.assertEqual((answer["reply"], answer.get("result")), ("replayed", result), key)
        caller.close()
