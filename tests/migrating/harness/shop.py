"""A shop with an idempotency scheme of its own, as the page describes it, in PostgreSQL or in Redis."""

import json
import subprocess
import threading
import time
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, Protocol

from compat.harness.processes import TIMEOUT_S, environment, run

#: `request`, `state`, `status` and `response`.
Row = dict[str, Any]
KEPT_S = 30 * 86_400


class Keys(Protocol):
    """Where the shop remembers its keys."""

    def begin(self, merchant: str, key: str, request: str) -> Row | None:
        """Notes a new key, or returns the row of a known one."""

    def finish(self, merchant: str, key: str, row: Row, age_s: int) -> None:
        """Stores the outcome, as of so long ago."""


@dataclass
class Table:
    env: Mapping[str, str]

    def sql(self, statement: str, **values: object) -> str:
        command = ["psql", "-qAt", "-v", "ON_ERROR_STOP=1", *(f"--set={name}={value}" for name, value in values.items())]
        ran = subprocess.run(command, input=statement, env=environment(self.env), capture_output=True, text=True, timeout=TIMEOUT_S)
        assert ran.returncode == 0, f"{statement}: {ran.stderr}"
        return ran.stdout

    def begin(self, merchant: str, key: str, request: str) -> Row | None:
        insert = "INSERT INTO idempotency_keys (merchant, key, request, state) VALUES (:'m', :'k', :'r', 'started')"
        if self.sql(f"{insert} ON CONFLICT DO NOTHING RETURNING 1", m=merchant, k=key, r=request):
            return None
        select = "SELECT to_json(it) FROM idempotency_keys it WHERE merchant = :'m' AND key = :'k'"
        return dict(json.loads(self.sql(select, m=merchant, k=key)))

    def finish(self, merchant: str, key: str, row: Row, age_s: int) -> None:
        changes = "state = :'state', status = :status, response = :'response', changed_at = now() - :age * interval '1 second'"
        self.sql(f"UPDATE idempotency_keys SET {changes} WHERE merchant = :'m' AND key = :'k'", m=merchant, k=key, age=age_s, **row)


@dataclass
class Cache:
    env: Mapping[str, str]

    def begin(self, merchant: str, key: str, request: str) -> Row | None:
        row = json.dumps({"request": request, "state": "started", "changed_at": int(time.time())})
        known = run("redis-cli", "SET", f"idem:{merchant}:{key}", row, "NX", "GET", "EX", str(KEPT_S), env=self.env).stdout
        return dict(json.loads(known)) if known.strip() else None

    def finish(self, merchant: str, key: str, row: Row, age_s: int) -> None:
        text = json.dumps(row | {"changed_at": int(time.time()) - age_s})
        run("redis-cli", "SET", f"idem:{merchant}:{key}", text, "EX", str(KEPT_S - age_s), env=self.env)


class Shop:
    """`POST /charges`. An amount above 1000 is declined."""

    def __init__(self, keys: Keys) -> None:
        self.keys = keys
        #: Whether its own scheme is on.
        self.checks_keys = True
        #: How long ago the next charges seem to have happened.
        self.age_s = 0
        #: The requests that arrived, and how often the charge of each merchant and key ran.
        self.requests = 0
        self.runs: Counter[tuple[str, str | None]] = Counter()
        #: Cleared to stall charges after their effect.
        self.may_finish = threading.Event()
        self.may_finish.set()

    def answer(self, merchant: str, key: str | None, request: str) -> tuple[int, str]:
        self.requests += 1
        checked = key if self.checks_keys else None
        if checked is not None and (known := self.keys.begin(merchant, checked, request)):
            if known.get("request") not in (None, request):
                return 422, '{"error": "the key was used for another request"}'
            return (409, '{"error": "in progress"}') if known["state"] == "started" else (known["status"], known["response"])
        self.runs[merchant, key] += 1
        order = json.loads(request)
        state, status = ("declined", 402) if order["amount"] > 1000 else ("paid", 201)
        response = json.dumps({"charge": self.runs.total(), "state": state, **order}, indent=1, ensure_ascii=False) + "\n"
        assert self.may_finish.wait(TIMEOUT_S)
        if checked is not None:
            self.keys.finish(
                merchant, checked, {"request": request, "state": state, "status": status, "response": response}, self.age_s
            )
        return status, response


@contextmanager
def serving(shop: Shop) -> Iterator[int]:
    """Yields its port."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            request = self.rfile.read(int(self.headers["Content-Length"])).decode()
            status, response = shop.answer(self.headers["X-Merchant"], self.headers["Idempotency-Key"], request)
            self.send_response(status)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(response.encode())))
            self.end_headers()
            self.wfile.write(response.encode())

        def log_message(self, *_: Any, **__: Any) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield server.server_port
        finally:
            shop.may_finish.set()
            server.shutdown()
