"""Writes a record in every state, through the command line of a release."""

from harness import Json
from harness.cluster import Cluster
from harness.processes import run, until
from harness.stored import FINGERPRINT, NONCE, OPERATION, REVISED, TENANT

TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
FILES = {"text": b"paid", "json": b'{"receipt": 7}', "bytes": bytes(range(256)), "point": b'{"step": 1}'}


def write(cluster: Cluster, prefix: str) -> None:
    def verb(reply: str, name: str, key: str, *more: str) -> Json:
        return cluster.expect(reply, name, OPERATION, f"{prefix}-{key}", "--tenant", TENANT, *more)

    def claim(key: str, *more: str) -> tuple[str, str]:
        return "--token", verb("granted", "claim", key, "--fingerprint", FINGERPRINT, *more)["token"]

    def reaches(key: str, state: str) -> None:
        until(f"{key} to be {state}", lambda: verb("state", "get", key)["state"] == state)

    def in_doubt(key: str) -> tuple[str, str]:
        token = claim(key, "--lease", "2s")
        verb("renewed", "renew", key, *token, "--mark", "--checkpoint", "point", "--lease", "1s")
        reaches(key, "in_doubt")
        return token

    for name, content in FILES.items():
        (cluster.directory / name).write_bytes(content)
    token = claim("success", "--label", "first", "--value", "12.34EUR", "--trace", TRACE)
    verb("completed", "complete", "success", *token, "--result", "text", "--status", "201", "--header", "Location: /7")
    verb("completed", "complete", "json", *claim("json"), "--result", "json", "--content-type", "application/json")
    verb("completed", "complete", "rejected-é", *claim("rejected-é"), "--outcome", "rejected", "--result", "bytes")
    verb("completed", "complete", "error", *claim("error"), "--outcome", "error")
    verb("completed", "complete", "spent", *claim("spent"), "--result", "text", "--retention", "1s")
    verb("completed", "complete", "erased", *claim("erased"), "--result", "text")
    verb("forgotten", "forget", "erased", "--reason", "erasure")
    verb("completed", "complete", "reset", *claim("reset"), "--result", "text")
    verb("forgotten", "forget", "reset", "--reset", "--reason", "again")
    claim("running", "--nonce", NONCE)
    verb("renewed", "renew", "marked", *claim("marked", "--nonce", NONCE), "--mark", "--checkpoint", "point")
    verb("released", "release", "released", *claim("released"), "--reason", "busy")
    verb("renewed", "renew", "lapsed", *claim("lapsed", "--lease", "2s"), "--checkpoint", "point", "--lease", "1s")
    in_doubt("in-doubt")
    found = ("--complete", "success", "--result", "text", "--reason", "in the ledger")
    verb("resolved", "resolve", "resolved", *in_doubt("resolved"), *found)
    verb("resolved", "resolve", "resolved-open", *in_doubt("resolved-open"), "--release", "--reason", "not in the ledger")
    reaches("spent", "spent")
    reaches("lapsed", "open")
    verb("released", "release", "unknown", *claim("unknown"), "--unknown", "--reason", "timeout")
    verb("completed", "complete", "omitted", *claim("omitted"), "--result", "bytes", "--omit-result")
    token = in_doubt("corrected")
    verb("resolved", "resolve", "corrected", *token, *found)
    digest = verb("state", "get", "corrected", "--fingerprint", FINGERPRINT)["digest"]
    verb("resolved", "resolve", "corrected", *token, "--complete", "rejected", "--replaces", digest, "--reason", "wrong")
    for name in FILES:
        (cluster.directory / name).unlink()


def write_revisions(cluster: Cluster, prefix: str) -> None:
    """Each entity has succeeded at revision 7. Its key says how revision 8 ended."""
    endings = {
        "success": ("completed", "complete"),
        "rejected": ("completed", "complete", "--outcome", "rejected"),
        "released": ("released", "release"),
        "unknown": ("released", "release", "--unknown"),
        "running": ("renewed", "renew", "--mark"),
        "erased": ("completed", "complete"),
    }
    for key, last in endings.items():
        address = (REVISED, f"{prefix}-{key}", "--tenant", TENANT)
        for revision, ending in (("7", endings["success"]), ("8", last)):
            token = cluster.expect("granted", "claim", *address, "--fingerprint", FINGERPRINT, "--revision", revision)["token"]
            cluster.expect(*ending, *address, "--token", token)
    cluster.expect("forgotten", "forget", REVISED, f"{prefix}-erased", "--tenant", TENANT, "--reason", "erasure")


def write_imports(cluster: Cluster, prefix: str) -> None:
    table = cluster.directory / "table.csv"

    def load(operation: str, rows: list[str], *options: str) -> None:
        table.write_text("".join(f"{row}\n" for row in rows))
        address = ("--tenant", TENANT, "--operation", operation, "--key", f"{prefix}-imported-{{id}}")
        run(cluster.program, "import", table, *address, *options, env=cluster.env)

    rows = [f"{state},{state},{FINGERPRINT},paid" for state in ("success", "rejected", "error")]
    rows += [f"in-doubt,in_doubt,{FINGERPRINT},", f"no-result,success,{FINGERPRINT},", "no-request,success,,paid"]
    load(OPERATION, ["id,state,print,result", *rows], "--state", "state", "--fingerprint", "print", "--result", "result")
    load(OPERATION, ["id,result", "unchecked,paid"], "--result", "result", "--replay-unchecked", "--status", "201")
    load(REVISED, ["id,version", "entity,8", "entity,7"], "--revision", "version")
    table.unlink()
