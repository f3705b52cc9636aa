"""The callers that are part of the program: `hapax run`, and the Rust layer in `hapax-under-test`."""

import json
import subprocess
import threading
import uuid
from base64 import b64encode
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.server import ThreadingHTTPServer
from pathlib import Path
from socket import create_connection
from tempfile import TemporaryDirectory

from . import Json, services
from .callers import Shop
from .cluster import Cluster
from .processes import environment, ports, run, until

#: A key that has a record keeps it, also if a new one like it is refused.
JOBS = {"plain": 0, "refused": 3, "m1:None": 0, "undefined": 0}


class Script(Shop):
    """Tells the layer's handler to answer with a new receipt. `src/sdk/README.md` describes the script of a subject."""

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({"status": 201, "body": b64encode(uuid.uuid4().hex.encode()).decode()}).encode())


def is_listening(port: int) -> bool:
    with suppress(OSError), create_connection(("127.0.0.1", port)):
        return True
    return False


@contextmanager
def layer(cluster: Cluster) -> Iterator[int]:
    """Serves all paths through the layer. Yields its port."""
    with ThreadingHTTPServer(("127.0.0.1", 0), Script) as script, ports() as port, TemporaryDirectory() as directory:
        threading.Thread(target=script.serve_forever, args=(0.02,), daemon=True).start()
        table = Path(directory, "table.json")
        table.write_text(json.dumps({"routes": {"/{*path}": {"strict": True, "caller": "one", "ignore": ["/sent"]}}}))
        env = {"PORT": str(port), "SCRIPT": f"http://127.0.0.1:{script.server_port}", "HAPAX_TENANT": "layer"}
        with subprocess.Popen((cluster.program, "subject", table), env=environment(cluster.env | env)) as subject:
            try:
                until("the layer", lambda: is_listening(port))
                yield port
            finally:
                subject.kill()
                script.shutdown()


def job(cluster: Cluster, key: str, status: int) -> Json:
    with TemporaryDirectory() as directory:
        command = ("run", "jobs.nightly", key, "--no-stdin", "--", "sh", "-c", f"touch ran; echo $$; exit {status}")
        ran = run(cluster.program, *command, cwd=Path(directory), env=cluster.env, check=False)
        return {"reply": "fresh" if Path(directory, "ran").exists() else "replayed", "value": [ran.returncode, ran.stdout]}


def send(cluster: Cluster) -> dict[str, Json]:
    """Returns `reply` and `value`, by case."""
    found = {f"run-{key}": job(cluster, key, status) for key, status in JOBS.items()}
    with layer(cluster) as port:
        return found | {f"layer-{name}": services.post(port, name, request) for name, request in services.REQUESTS.items()}
