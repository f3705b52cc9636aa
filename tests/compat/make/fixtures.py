"""Makes the last release's fixtures with its own program. Run it in `tests/compat`:

    python3 -m make.fixtures PROGRAM SOURCES [STEP ...]

PROGRAM is the release's `hapax-under-test`, and SOURCES its tree. Records and certificates last ten years.
"""

import json
import re
import shutil
import sys
from collections.abc import Iterable
from pathlib import Path
from tempfile import TemporaryDirectory

from harness import LAST, Json, configs, own, regions, services, shapes, states, stored
from harness.callers import Release, send_awkward_requests
from harness.cluster import Cluster, serving, write_configs
from harness.processes import run

from . import records
from .regions import write as write_regions
from .states import write as write_states
from .states import write_lagging

DATA = LAST / "data"
RUNS = 2
#: Lines that depend on the machine or on its speed, even if all runs have them.
UNSTABLE = re.compile(
    r"""^cli\ (doctor|explain\t\.lines).*\ =\  | ^cli\ doctor.*\.next: | ^\w+\ (monitor-state|anomalies).*\[] | ^cli\ top.*p99_ms:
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
        write_configs(directory, nodes, f'[storage]\nengine = "{engine}"\nwindow_bytes = 16384\n\n{stored.POLICIES}')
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


def make_services(release: Release) -> None:
    """A node with the results of each SDK and middleware, and of the program's own callers."""
    with TemporaryDirectory() as name:
        write_configs(Path(name), 1, f"[explain]\nbytes = 0\n\n{stored.POLICIES}")
        with serving(release.program, Path(name)) as cluster:
            answers = services.send(release, cluster, ["stored"])["stored"] | own.send(cluster)
            assert all(it["reply"] == "fresh" for it in answers.values()), answers
            save(DATA / "services.json", {case: it["value"] for case, it in answers.items()})
            cluster.stop()
        pack(Path(name), DATA / "services.tar.xz")


def make_clusters(release: Release) -> None:
    program = release.program
    write_secure_cluster(program, DATA)
    for engine, nodes in (("fjall", 3), ("sled", 1)):
        write_cluster(program, release.sdks, DATA, engine, nodes)
        for kind, opened in (
            ("cluster", stored.unpacked(DATA / f"cluster-{engine}.tar.xz")),
            ("backup", stored.restored(program, DATA / f"backup-{engine}.tar.xz", engine)),
        ):
            with opened as directory, serving(program, directory) as cluster:
                save(DATA / f"{kind}-{engine}.json", stored.observe(cluster))
                save(DATA / f"{kind}-{engine}.revisions.json", stored.observe_revisions(cluster))


def make_states(release: Release) -> None:
    with TemporaryDirectory() as name:
        write_states(release.program, Path(name), lambda directory, state: pack(directory, DATA / f"{state}.tar.xz"))
    with stored.unpacked(DATA / "held-at-4.tar.xz") as directory, serving(release.program, directory) as cluster:
        save(DATA / "states.json", states.observe_anywhere(cluster))


def make_lagging(release: Release) -> None:
    with TemporaryDirectory() as name:
        write_lagging(release.program, Path(name))
        pack(Path(name), DATA / "lagging.tar.xz")


def make_regions(release: Release) -> None:
    with TemporaryDirectory() as name:
        write_regions(release.program, Path(name))
        pack(Path(name), DATA / "regions.tar.xz")
    runs = [regions.observe(release.program, DATA / "regions.tar.xz") for _ in range(RUNS)]
    save(DATA / "regions.json", runs[0][0])
    save_names("regions", set.intersection(*(lines for _, lines in runs)))


def make_configs(release: Release) -> None:
    for file in configs.FILES:
        (LAST / "effective" / file.name).write_text(configs.output(release.program, file.name, file.read_text(), "--dump-config"))
    (LAST / "effective/policies.toml").write_text(configs.policies(release.program, LAST / "config/policies.toml"))


def save_names(kind: str, lines: Iterable[str]) -> None:
    """Writes a row for each subject, without the lines that a longer one implies."""
    stable = {line for line in lines if not UNSTABLE.search(line)}
    implied = {line.rpartition(": ")[0] for line in stable}
    implied |= {f"{line.partition(' = ')[0]}: {kind}" for line in stable if " = " in line for kind in shapes.TYPES.values()}
    rows: dict[str, list[str]] = {}
    for subject, rest in sorted(line.split("\t") for line in stable - implied):
        rows.setdefault(subject, [subject]).append(rest)
    (LAST / f"names/{kind}.txt").write_text("".join("\t".join(row) + "\n" for row in rows.values()))


def make_names(release: Release) -> None:
    """What differs between runs is nothing to rely on."""
    save_names("flags", shapes.flags(release.program))
    save_names("metrics", shapes.metrics(release.sdks.parents[1] / "docs/reference/metrics.md"))
    save_names("members", set.intersection(*(shapes.members(release.program) for _ in range(RUNS))))


STEPS = {
    "clusters": make_clusters,
    "states": make_states,
    "lagging": make_lagging,
    "services": make_services,
    "regions": make_regions,
    "configs": make_configs,
    "names": make_names,
}


def main() -> None:
    if len(sys.argv) < 3 or not set(sys.argv[3:]) <= set(STEPS):
        sys.exit(f"{__doc__}\nSteps: {', '.join(STEPS)}")
    for folder in ("data", "effective", "names"):
        (LAST / folder).mkdir(exist_ok=True)
    for step in sys.argv[3:] or STEPS:
        STEPS[step](Release(Path(sys.argv[1]).resolve(), Path(sys.argv[2], "src/sdk").resolve()))


if __name__ == "__main__":
    main()
