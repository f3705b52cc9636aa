"""Makes the fixtures that a release's own program writes, in `tests/compat`:

    python3 -m make.fixtures write RELEASE PROGRAM [SDKS]
    python3 -m make.fixtures observe RELEASE PROGRAM

`write` makes the archives, whose records and certificates last ten years. `observe` records what the release answers about them
and about its configuration files. SDKS is `src/sdk` of the release; 88fed89 has no SDKs, gateway, certificates or backups.
"""

import json
import shutil
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from harness import COMPAT, Json, configs, shapes, stored
from harness.callers import Release, send_awkward_requests
from harness.cluster import serving, write_configs
from harness.processes import run

from . import records

FIRST_RELEASE = "88fed89"


def save(file: Path, value: Json) -> None:
    """Writes a line for each member."""
    members = ",\n".join(f"{json.dumps(name)}: {json.dumps(value[name], sort_keys=True)}" for name in sorted(value))
    file.write_text(f"{{\n{members}\n}}\n")


def pack(directory: Path, archive: Path) -> None:
    """Zeros are packed as holes, so that unpacking does not write them."""
    with TemporaryDirectory() as scratch:
        copy = Path(scratch, "copy")
        run("cp", "--archive", "--sparse=always", directory, copy)
        flags = ("--sparse", "--xz", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--exclude=./node-?.log")
        run("tar", "--create", *flags, "--file", archive, "--directory", copy, ".")


def write_cluster(program: Path, sdks: Path | None, out: Path, engine: str, nodes: int) -> None:
    """Half of the records are flushed by an orderly stop. The others are written just before all nodes are killed."""
    with TemporaryDirectory() as name:
        directory, backup = Path(name, "cluster"), Path(name, "backup")
        write_configs(directory, nodes, f'[storage]\nengine = "{engine}"\n\n{records.POLICIES}')
        with serving(program, directory) as cluster:
            records.write(cluster, "stopped", has_format_2=sdks is not None)
            if sdks and nodes > 1:
                answers = send_awkward_requests(Release(program, sdks), cluster, ["stored"])["stored"]
                save(out / "awkward.json", {case: it["value"] for case, it in answers.items() if it["reply"] == "fresh"})
                run(program, "cluster", "set", "--moves", "3", env=cluster.env)
                policies = Path(name, "policies.toml")
                policies.write_text(f'{records.POLICIES}\n[[policies.rules]]\ntenant = "trial"\nmode = "observe"\n')
                run(program, "policy", "set", policies, "--replaces", "0", env=cluster.env)
            cluster.stop()
        with serving(program, directory) as cluster:
            records.write(cluster, "killed", has_format_2=sdks is not None)
            if sdks:
                run(program, "backup", backup, env=cluster.env)
                pack(backup, out / f"backup-{engine}.tar.xz")
        pack(directory, out / f"cluster-{engine}.tar.xz")


def write_secure_cluster(program: Path, out: Path) -> None:
    """Certificates, the release's `access.toml`, and an audit log with a privileged call."""
    with TemporaryDirectory() as name:
        directory = Path(name)
        write_configs(directory, 1, f'[security]\ndir = "pki/node-1"\n\n{records.POLICIES}')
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


def write(release: Path, program: Path, sdks: Path | None) -> None:
    out = release / "data"
    out.mkdir()
    write_cluster(program, sdks, out, "fjall", nodes=3)
    write_cluster(program, sdks, out, "sled", nodes=1)
    if sdks:
        write_secure_cluster(program, out)


def observe(release: Path, program: Path) -> None:
    (release / "effective").mkdir()
    for file in configs.files(release):
        (release / "effective" / file.name).write_text(configs.output(program, file, "--dump-config")[0])
    for engine in ("fjall", "sled"):
        with stored.unpacked(release / f"data/cluster-{engine}.tar.xz") as directory, serving(program, directory) as cluster:
            save(release / f"data/cluster-{engine}.json", stored.observe(cluster))
    if release.name == FIRST_RELEASE:
        return
    for engine in ("fjall", "sled"):
        backup = release / f"data/backup-{engine}.tar.xz"
        with stored.restored(program, backup, engine) as directory, serving(program, directory) as cluster:
            save(release / f"data/backup-{engine}.json", stored.observe(cluster))
    (release / "effective/policies.toml").write_text(configs.policies(program, release / "config/policies.toml"))
    (release / "shapes").mkdir()
    # What differs between runs is nothing to rely on.
    runs = [shapes.observe(program) for _ in range(3)]
    for kind, lines in runs[0].items():
        common = lines.intersection(*(other[kind] for other in runs))
        (release / f"shapes/{kind}.txt").write_text("".join(f"{line}\n" for line in sorted(common)))


def main() -> None:
    match sys.argv[1:]:
        case ["write", release, program, *sdks]:
            write(COMPAT / release, Path(program).resolve(), Path(sdks[0]).resolve() if sdks else None)
        case ["observe", release, program]:
            observe(COMPAT / release, Path(program).resolve())
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
