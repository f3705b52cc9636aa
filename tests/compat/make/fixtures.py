"""Makes the fixtures that a release's own program writes, in `tests/compat`:

    python3 -m make.fixtures write RELEASE PROGRAM SDKS
    python3 -m make.fixtures observe RELEASE PROGRAM

`write` makes the archives, whose records and certificates last ten years. `observe` records what the release answers about them
and about its configuration files. SDKS is `src/sdk` of the release, and PROGRAM its `hapax-under-test`.
"""

import json
import re
import shutil
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from harness import COMPAT, RELEASES, Json, configs, regions, services, shapes, stored
from harness.callers import Release, send_awkward_requests
from harness.cluster import Cluster, serving, write_configs
from harness.processes import run

from . import records
from .regions import write as write_regions

RUNS = 3
#: Lines that depend on the machine or on its speed, even if all runs have them.
UNSTABLE = re.compile(
    r"""^(doctor|explain\.lines).*\ =\  | ^doctor.*\.next: | ^(monitor-state|anomalies).*\[] | ^top.*p99_ms:
      | ^hapax_(anomal|in_doubt_|region_clock_skew|region_lag)\w*\{
      | \.routes\[].*\.(lag_ms|clock_skew_ms|horizon_left_ms|error|feed_error):""",
    re.VERBOSE,
)


def save(file: Path, value: Json) -> None:
    """Writes a line for each member."""
    members = ",\n".join(f"{json.dumps(name)}: {json.dumps(value[name], sort_keys=True)}" for name in sorted(value))
    file.write_text(f"{{\n{members}\n}}\n")


def pack(directory: Path, archive: Path) -> None:
    """Zeros are packed as holes, so that unpacking does not write them."""
    with TemporaryDirectory() as scratch:
        copy = Path(scratch, "copy")
        run("cp", "--archive", "--sparse=always", directory, copy)
        flags = ("--sparse", "--xz", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--exclude=node-?.log")
        run("tar", "--create", *flags, "--file", archive, "--directory", copy, ".")


def write_records(cluster: Cluster, prefix: str) -> None:
    records.write(cluster, prefix)
    records.write_revisions(cluster, prefix)
    records.write_imports(cluster, prefix)


def write_cluster(program: Path, sdks: Path, out: Path, engine: str, nodes: int) -> None:
    """Half of the records are flushed by an orderly stop. The others are written just before all nodes are killed."""
    with TemporaryDirectory() as name:
        directory, backup = Path(name, "cluster"), Path(name, "backup")
        write_configs(directory, nodes, f'[storage]\nengine = "{engine}"\n\n{stored.POLICIES}')
        with serving(program, directory) as cluster:
            write_records(cluster, "stopped")
            if nodes > 1:
                answers = send_awkward_requests(Release(program, sdks), cluster, ["stored"])["stored"]
                save(out / "awkward.json", {case: it["value"] for case, it in answers.items() if it["reply"] == "fresh"})
                run(program, "cluster", "set", "--moves", "3", env=cluster.env)
                policies = Path(name, "policies.toml")
                policies.write_text(f'{stored.POLICIES}\n[[policies.rules]]\ntenant = "trial"\nmode = "observe"\n')
                run(program, "policy", "set", policies, "--replaces", "0", env=cluster.env)
                (out / "export.jsonl").write_text(stored.export(cluster))
            cluster.stop()
        with serving(program, directory) as cluster:
            write_records(cluster, "killed")
            run(program, "backup", backup, env=cluster.env)
            pack(backup, out / f"backup-{engine}.tar.xz")
        pack(directory, out / f"cluster-{engine}.tar.xz")


def write_secure_cluster(program: Path, out: Path) -> None:
    """Certificates, the release's `access.toml`, and an audit log with a privileged call."""
    with TemporaryDirectory() as name:
        directory = Path(name)
        write_configs(directory, 1, f'[security]\ndir = "pki/node-1"\n\n{stored.POLICIES}')
        run(program, "cert", "init", "--config", "node-1.toml", "--days", "3650", cwd=directory)
        for client in ("payments", "support", "stranger"):
            run(program, "cert", "client", client, "--out", f"pki/{client}", "--days", "3650", cwd=directory)
        shutil.copy(out.parent / "config/access.toml", directory / "pki/node-1")
        with serving(program, directory) as cluster:
            address = (stored.OPERATION, "erased", "--tenant", stored.TENANT)
            payments = (*address, "--security-dir", "pki/payments")
            token = cluster.expect("granted", "claim", *payments, "--fingerprint", stored.FINGERPRINT)["token"]
            cluster.expect("completed", "complete", *payments, "--token", token)
            cluster.expect("forgotten", "forget", *address, "--reason", "erasure")
            cluster.stop()
        pack(directory, out / "secure.tar.xz")


def write_services(release: Release, out: Path) -> None:
    """A node with the results of each language's SDK and middleware."""
    with TemporaryDirectory() as name:
        write_configs(Path(name), 1, stored.POLICIES)
        with serving(release.program, Path(name)) as cluster:
            answers = services.send(release, cluster, ["stored"])["stored"]
            assert all(it["reply"] == "fresh" for it in answers.values()), answers
            save(out / "services.json", {case: it["value"] for case, it in answers.items()})
            cluster.stop()
        pack(Path(name), out / "services.tar.xz")


def write(release: Path, program: Path, sdks: Path) -> None:
    out = release / "data"
    out.mkdir()
    write_cluster(program, sdks, out, "fjall", nodes=3)
    write_cluster(program, sdks, out, "sled", nodes=1)
    write_secure_cluster(program, out)
    write_services(Release(program, sdks), out)
    with TemporaryDirectory() as name:
        write_regions(program, Path(name))
        pack(Path(name), out / "regions.tar.xz")


def observe_configs(release: Path, program: Path) -> None:
    for file in configs.files(release):
        (release / "effective" / file.name).write_text(configs.output(program, file, "--dump-config")[0])
    (release / "effective/policies.toml").write_text(configs.policies(program, release / "config/policies.toml"))


def observe_records(data: Path, program: Path) -> None:
    for engine in ("fjall", "sled"):
        for kind, opened in (
            ("cluster", stored.unpacked(data / f"cluster-{engine}.tar.xz")),
            ("backup", stored.restored(program, data / f"backup-{engine}.tar.xz", engine)),
        ):
            with opened as directory, serving(program, directory) as cluster:
                save(data / f"{kind}-{engine}.json", stored.observe(cluster))
                save(data / f"{kind}-{engine}.revisions.json", stored.observe_revisions(cluster))


def save_shapes(release: Path, kind: str, runs: list[set[str]]) -> None:
    """Leaves out what differs between runs, which is nothing to rely on, and what an earlier release has promised."""
    lines = set.intersection(*runs) - shapes.promised(kind, RELEASES[: RELEASES.index(release.name)])
    (release / f"shapes/{kind}.txt").write_text("".join(f"{line}\n" for line in sorted(lines) if not UNSTABLE.search(line)))


def observe_shapes(release: Path, program: Path) -> None:
    runs = [shapes.observe(program) for _ in range(RUNS)]
    for kind in runs[0]:
        save_shapes(release, kind, [it[kind] for it in runs])


def observe_regions(release: Path, program: Path) -> None:
    runs = [regions.observe(program, release / "data/regions.tar.xz") for _ in range(RUNS)]
    unstable = [line for answers, _ in runs for line in stored.differences(runs[0][0], answers)]
    assert not unstable, unstable
    save(release / "data/regions.json", runs[0][0])
    save_shapes(release, "regions", [lines for _, lines in runs])


def observe(release: Path, program: Path) -> None:
    (release / "effective").mkdir()
    (release / "shapes").mkdir()
    observe_configs(release, program)
    observe_records(release / "data", program)
    observe_shapes(release, program)
    observe_regions(release, program)


def main() -> None:
    match sys.argv[1:]:
        case ["write", release, program, sdks]:
            write(COMPAT / release, Path(program).resolve(), Path(sdks).resolve())
        case ["observe", release, program]:
            observe(COMPAT / release, Path(program).resolve())
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
