"""What the subjects of src/sdk/README.md share: their routes, and the calls of the script that instructs them."""

import asyncio
import base64
import hashlib
import json
import os
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from pathlib import Path
from urllib.request import ProxyHandler, Request, build_opener

import hapax

ROUTES = json.loads((Path(__file__).parents[3] / "http-cases.json").read_text())["routes"]
METHODS = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"]
OPENER = build_opener(ProxyHandler({}))
THREADS = ThreadPoolExecutor(64)  # The script holds many calls at once.


def routes(recover):
    def options(given):
        own = dict(given)
        if own.get("caller") == "one":
            own["caller"] = hapax.ONE_CALLER
        if "recover_after_ms" in own:
            own.update(recover=recover, recover_after=timedelta(milliseconds=own.pop("recover_after_ms")))
        if own.get("verify"):
            own["verify"] = is_signed
        if own.get("refusal"):
            own["refusal"] = lambda request, document: {"code": document["reply"]}
        return own

    return {path: options(given) for path, given in ROUTES.items()}


def is_signed(request, body):
    return (request.get("HTTP_X_SIGNATURE") if isinstance(request, dict) else request.headers.get("x-signature")) == "good"


def with_angles(path):
    return path.replace("{", "<").replace("}", ">")


def caller(headers):
    return headers.get("x-caller", "").encode("latin-1").decode(errors="replace")


def handle(headers, body, execution):
    token = str(execution.token) if execution else None
    return ask("handle", headers.get("x-step"), execution, body_sha256=hashlib.sha256(body).hexdigest(), token=token,
               accept_encoding=headers.get("accept-encoding"))


def recover(headers, body):
    instruction = ask("recover", headers.get("x-step"), body_sha256=hashlib.sha256(body).hexdigest())
    return instruction if instruction.status else None


def ask(verb, step, execution=None, **members):
    body = json.dumps({"step": step, **members}).encode()
    with OPENER.open(Request(f"{os.environ['SCRIPT']}/{verb}", body, {"Content-Type": "application/json"})) as response:
        given = json.load(response)
    if given.get("mark"):
        execution.mark()
    if given.get("checkpoint"):
        execution.checkpoint("half")
    if given.get("raise"):
        raise {"crash": RuntimeError, "nothing_happened": hapax.NothingHappened}[given["raise"]]("as instructed")
    return Instruction(step, given)


class Instruction:
    def __init__(self, step, given):
        self.step, self.status, self.more = step, given.get("status"), given.get("more")
        self.headers = [(name, value) for name, value in given.get("headers") or ()]
        self.body = base64.b64decode(given.get("body") or "")

    def chunks(self):
        instruction = self
        yield instruction.body
        while instruction.more:
            instruction = ask("more", self.step)
            yield instruction.body

    async def async_chunks(self):
        chunks = self.chunks()
        while (chunk := await in_thread(next, chunks, None)) is not None:
            yield chunk


async def in_thread(function, *args):
    return await asyncio.get_running_loop().run_in_executor(THREADS, function, *args)
