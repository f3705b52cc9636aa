"""Writes a record in every state, through the command line of a release."""

from harness import Json
from harness.cluster import Cluster
from harness.processes import until
from harness.stored import FINGERPRINT, NONCE, OPERATION, TENANT

TEN_YEARS_MS = 3650 * 24 * 3600 * 1000
DURATIONS = ("lease", "lease_max", "max_hold", "abandoned", "memory", "retention_max")
RETENTIONS = ("retention_success", "retention_rejected", "retention_error")
#: Everything is kept for as long as a policy allows.
POLICIES = "[policies.default]\n" + "".join(f"{name}_ms = {TEN_YEARS_MS}\n" for name in DURATIONS + RETENTIONS)
TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
FILES = {"text": b"paid", "json": b'{"receipt": 7}', "bytes": bytes(range(256)), "point": b'{"step": 1}'}


def write(cluster: Cluster, prefix: str, has_format_2: bool) -> None:
    """`has_format_2`: whether the release knows unknown releases, omitted results and corrections."""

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
    if has_format_2:
        verb("released", "release", "unknown", *claim("unknown"), "--unknown", "--reason", "timeout")
        verb("completed", "complete", "omitted", *claim("omitted"), "--result", "bytes", "--omit-result")
        token = in_doubt("corrected")
        verb("resolved", "resolve", "corrected", *token, *found)
        digest = verb("state", "get", "corrected", "--fingerprint", FINGERPRINT)["digest"]
        verb("resolved", "resolve", "corrected", *token, "--complete", "rejected", "--replaces", digest, "--reason", "wrong")
    for name in FILES:
        (cluster.directory / name).unlink()
