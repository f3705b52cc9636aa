"""Stored records, and what a program answers about them.

An archive holds the directory of a cluster, or a backup. `observe` asks the same of the release that wrote it and of today's
program, and the answers must agree."""

import json
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from tempfile import TemporaryDirectory

from . import Json
from .cluster import OPEN, Cluster, write_configs
from .processes import run

TENANT, OPERATION = "acme", "payments.charge"
FINGERPRINT, OTHER_FINGERPRINT, NONCE = "11" * 32, "22" * 32, "000102030405060708090a0b0c0d0e0f"
#: Members that depend on when and where the question is asked.
TRANSIENT_MEMBERS = {"witness", "lease_left_ms", "retry_after_ms", "deadline_ms"}
#: The operation whose keys have revisions.
REVISED = "subscriptions.sync"
TEN_YEARS_MS = 3650 * 24 * 3600 * 1000
DURATIONS = ("lease", "lease_max", "max_hold", "abandoned", "memory", "retention_max")
RETENTIONS = ("retention_success", "retention_rejected", "retention_error")
#: Everything is kept for as long as a policy allows.
POLICIES = "[policies.default]\n" + "".join(f"{name}_ms = {TEN_YEARS_MS}\n" for name in DURATIONS + RETENTIONS)
NODES_CLOCK = datetime(2031, 1, 1, tzinfo=UTC).timestamp()


@contextmanager
def fixed_date(now_s: float = NODES_CLOCK, slow_ms: int = 0) -> Iterator[dict[str, str]]:
    """An environment in which `hapax-under-test` has a fixed date, and perhaps a slow disk. Other programs ignore it."""
    with TemporaryDirectory() as desk:
        clock = {"offset_ms": int((now_s - time.time()) * 1000), "drift": 0, "frozen": False}
        disk = {"sync_error": 0, "write_error": 0, "full": False, "slow_ms": slow_ms, "stalled": False}
        Path(desk, "orders").write_text(json.dumps({"number": 1, "clock": clock, "disk": disk}))
        yield {"UNDER_TEST_FAULTS": desk}


@contextmanager
def unpacked(archive: Path) -> Iterator[Path]:
    with TemporaryDirectory() as directory:
        run("tar", "--extract", "--no-same-owner", "--file", archive, "--directory", directory)
        yield Path(directory)


@contextmanager
def restored(program: Path, archive: Path, engine: str, env: Mapping[str, str] | None = None) -> Iterator[Path]:
    with unpacked(archive) as backup, restored_from(program, backup, engine, env) as directory:
        yield directory


@contextmanager
def restored_from(program: Path, backup: Path, engine: str, env: Mapping[str, str] | None = None) -> Iterator[Path]:
    """The directory of a new cluster of one node, restored from a backup."""
    with TemporaryDirectory() as name:
        directory = Path(name)
        write_configs(directory, 1, f'[storage]\nengine = "{engine}"\n')
        config = directory / "node-1.toml"
        config.write_text(config.read_text().replace('id = "6f', 'id = "7f'))
        run(program, "verify-data", backup)
        run(program, "restore", backup, "--config", config.name, "--trust-clock", cwd=directory, env={**OPEN, **(env or {})})
        yield directory


def close_gap(cluster: Cluster) -> None:
    """The last step of a restore. Nothing ran after the backups of the fixtures."""
    run(cluster.program, "gap", "close", "--imported", "--reason", "nothing was lost", env=cluster.env)


def lasting(answer: Json) -> Json:
    return {name: value for name, value in answer.items() if name not in TRANSIENT_MEMBERS}


def observe(cluster: Cluster) -> dict[str, Json]:
    """Lists all records, reads and claims each, and ends the running ones as their holders. This changes the records."""
    found: dict[str, Json] = {}
    listing = cluster.expect("page", "list", OPERATION, "--tenant", TENANT, "--limit", "1000")
    assert not listing["more"] and not listing["failed_shards"], listing
    for row in listing["rows"]:
        address = (OPERATION, row["key"], "--tenant", TENANT)
        steps = {
            "list": row,
            "get": cluster.ask("get", *address, "--fingerprint", FINGERPRINT),
            "claim": cluster.ask("claim", *address, "--fingerprint", FINGERPRINT),
        }
        if steps["claim"]["reply"] == "granted":
            assert int(steps["claim"].pop("token")) > int(row["token"]), f"the token of {row} did not rise"
            del steps["claim"]["lease_ms"]
        elif row["state"] == "completed":
            steps["other claim"] = cluster.ask("claim", *address, "--fingerprint", OTHER_FINGERPRINT)
        elif row["state"] == "claimed":
            steps["holder's claim"] = cluster.ask("claim", *address, "--fingerprint", FINGERPRINT, "--nonce", NONCE)
            steps["complete"] = {"reply": cluster.ask("complete", *address, "--token", row["token"])["reply"]}
        found[row["key"]] = {step: lasting(answer) for step, answer in steps.items()}
    return found


def doubts(observed: Mapping[str, Json]) -> list[Json]:
    """The answers that report a doubt, of those that `observe` or `observe_revisions` returns."""
    answers = (answer for steps in observed.values() for answer in steps.values())
    return [answer for answer in answers if "in_doubt" in (answer.get("state"), answer.get("reply"))]


def exported(text: str) -> dict[str, Json]:
    """The records of an export, by operation and key."""
    return {f"{it['operation']} {it['key']}": it for it in map(json.loads, text.splitlines()) if "key" in it}


def export(cluster: Cluster) -> str:
    return run(cluster.program, "export", "--tenant", TENANT, env=cluster.env).stdout


def observe_revisions(cluster: Cluster) -> dict[str, Json]:
    """Claims revisions below, at and above the last one of each entity. This changes the records."""
    found: dict[str, Json] = {}
    for row in cluster.expect("page", "list", REVISED, "--tenant", TENANT)["rows"]:
        steps = found[row["key"]] = {"list": row}
        for revision in ("6", "9 --expect 5", "8", "9"):
            claim = ("claim", REVISED, row["key"], "--tenant", TENANT, "--fingerprint", FINGERPRINT)
            answer = steps[revision] = lasting(cluster.ask(*claim, "--revision", *revision.split()))
            if answer["reply"] == "granted":
                assert int(answer.pop("token")) > int(row["token"]), f"the token of {row} did not rise"
                del answer["lease_ms"]
                break
    return found


def differences(old: Json, new: Json, path: str = "") -> Iterator[str]:
    """Where `new` lacks or changes something of `old`. It may have more members, and a value in place of null."""
    if isinstance(old, dict) and isinstance(new, dict):
        for name, member in old.items():
            if name in new:
                yield from differences(member, new[name], f"{path}.{name}" if path else name)
            else:
                yield f"{path}.{name} is gone"
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for position, pair in enumerate(zip(old, new, strict=True)):
            yield from differences(*pair, f"{path}[{position}]")
    elif old is not None and (old != new or type(old) is not type(new)):
        yield f"{path}: {json.dumps(old):.200} became {json.dumps(new):.200}"
