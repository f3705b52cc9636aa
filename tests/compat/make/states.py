"""Writes the states that `harness/states.py` describes, through the command line of a release."""

import time
from collections.abc import Callable
from pathlib import Path

from harness.cluster import Cluster, serving, write_configs
from harness.processes import run, until
from harness.states import FILLER, FILLER_KEYS, RECENT, filler_result
from harness.stored import FINGERPRINT, POLICIES, TENANT, fixed_date

from . import records

LAG_S = 24 * 3600
#: With a disk this slow, a kill finds a job half done.
SLOW_MS = 150


def fill(cluster: Cluster, keys: list[str]) -> None:
    table = cluster.directory / "table.csv"
    table.write_text("id,print,result\n" + "".join(f"{key},{FINGERPRINT},{filler_result(key)}\n" for key in keys))
    columns = ("--key", "{id}", "--fingerprint", "print", "--result", "result")
    run(cluster.program, "import", table, "--tenant", TENANT, "--operation", FILLER, *columns, env=cluster.env)
    table.unlink()


def write(program: Path, directory: Path, pack: Callable[[Path, str], None]) -> None:
    """`pack` saves a directory under the name of its state."""
    node, held = directory / "cluster", {"HAPAX_CLUSTER_PROTOCOL_VERSION": "4"}
    write_configs(node, 1, f"[storage]\nwindow_bytes = 16384\n\n[explain]\nbytes = 0\n\n{POLICIES}")
    with serving(program, node, held) as cluster:
        fill(cluster, FILLER_KEYS)
        cluster.stop()
    with serving(program, node, held) as cluster:
        records.write(cluster, "killed")
        assert cluster.gauges("hapax_command_format") == [3]
    pack(node, "held-at-4")

    with fixed_date(time.time(), SLOW_MS) as slow, serving(program, node, slow) as cluster:
        until("a window", lambda: any(cluster.gauges("hapax_records_windows")))
    assert "converted the records" not in (node / "node-1.log").read_text()
    pack(node, "converting")

    with serving(program, node) as cluster:
        until("the conversion", lambda: not any(cluster.gauges("hapax_records_unconverted")))
        cluster.stop()
    with fixed_date(time.time(), SLOW_MS) as slow, serving(program, node, slow) as cluster:
        run(program, "cluster", "set", "--shards", "4", env=cluster.env)
        until("a copy", lambda: any(cluster.gauges("hapax_split_records_total")))
        assert cluster.ask("cluster", "show")["shards"] < 4
    pack(node, "splitting")

    with serving(program, node) as cluster:
        run(program, "cluster", "set", "--shards", "4", "--wait", env=cluster.env)
        run(program, "backup", directory / "split", env=cluster.env)
        cluster.stop()
    pack(directory / "split", "split")


def write_lagging(program: Path, node: Path) -> None:
    """The node is founded a day ago. Then its wall clock jumps to today, and log time does not follow."""
    write_configs(node, 1, f"[explain]\nbytes = 0\n\n{POLICIES}")
    with fixed_date(time.time() - LAG_S) as behind, serving(program, node, behind) as cluster:
        cluster.expect("granted", "claim", FILLER, "early", "--fingerprint", FINGERPRINT)
        cluster.stop()
    with serving(program, node) as cluster:
        token = cluster.expect("granted", "claim", *RECENT, "--fingerprint", FINGERPRINT)["token"]
        cluster.expect("completed", "complete", *RECENT, "--token", token, "--retention", "1h")
        until("clocks.held", (node / "node-1/clocks.held").exists)
        run(program, "backup", node / "backup", env=cluster.env)
    (node / "killed-s").write_text(str(int(time.time())))
