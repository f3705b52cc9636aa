"""What the tests of flows share."""

import threading
from collections import Counter

from harness.processes import until

TIMEOUT_S = 60


class Declined(Exception):
    pass


class Provider:
    """Has one charge for each key, however often it is called."""

    def __init__(self):
        self.calls, self.charges = Counter(), {}

    def charge(self, key):
        self.calls[key] += 1
        return self.charges.setdefault(key, {"receipt": len(self.charges) + 1})


class Frozen:
    """Runs `call` in a thread, until that reaches `freeze`. Other threads pass it."""

    def __init__(self):
        self._reached, self._thawed, self._thread, self.result = threading.Event(), threading.Event(), None, None

    def freeze(self):
        if threading.current_thread() is self._thread and not self._reached.is_set():
            self._reached.set()
            assert self._thawed.wait(TIMEOUT_S)

    def start(self, call):
        """Returns whether it has frozen."""

        def run():
            try:
                self.result = call()
            except Exception as error:
                self.result = error

        self._thread = threading.Thread(target=run)
        self._thread.start()
        until("the holder to freeze or end", lambda: self._reached.is_set() or not self._thread.is_alive())
        return self._reached.is_set()

    def wake(self):
        self._thawed.set()
        self._thread.join(TIMEOUT_S)
        return self.result


def record(client, key):
    return next((row for row in client.records(operation="pay") if row["key"] == key), None)


def end_lease(client, key):
    """Ends the claim as a lapse would."""
    client.call("release", "pay", key, token=record(client, key)["token"], reason="frozen")


def wait_for(client, key, state):
    until(f"{key} to be {state}", lambda: record(client, key)["state"] == state)


def fails(error, times=1):
    """A function that raises so many times, and then returns None."""
    left = [error] * times

    def function(*_):
        if left:
            raise left.pop()

    return function
