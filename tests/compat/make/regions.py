"""Writes the regions that `harness/regions.py` describes, through the command line of a release."""

import time
from pathlib import Path

from harness.cluster import Cluster, write_configs
from harness.processes import run, until
from harness.regions import NAMES, change, claim, linked, route
from harness.stored import OPERATION, POLICIES, TENANT

IDS = {name: str(number) * 32 for number, name in enumerate(NAMES, 1)}


def write_config(directory: Path, name: str) -> None:
    more = f'[storage]\nengine = "{"sled" if name == "us" else "fjall"}"\n\n{POLICIES}'
    more += f'\n[region]\nname = "{name}"\nlisten = "127.0.0.1:0" # {name}\n'
    for peer in (it for it in NAMES if it != name):
        more += f'\n[region.peers.{peer}]\ncluster = "{IDS[peer]}"\naddresses = ["127.0.0.1:0"] # {peer}\ntenants = ["{TENANT}"]\n'
    write_configs(directory / name, 1, more, IDS[name])


def charge(cluster: Cluster, key: str, *more: str) -> None:
    """The result names the region."""
    result = cluster.directory / "result"
    result.write_text(f"paid in {cluster.directory.name}")
    token = claim(cluster, key, *more)["token"]
    cluster.expect("completed", "complete", OPERATION, key, "--tenant", TENANT, "--token", token, "--result", result)
    result.unlink()


def wait_until_copied(home: Cluster, standby: Cluster) -> None:
    until("the gap to close", lambda: route(home)["gap_end_ms"] is None)
    until("a whole copy", lambda: route(standby)["lag_ms"] is not None and route(standby)["lag_ms"] < 1000)
    # The standby saves its progress in the background, and nothing shows when.
    time.sleep(5)


def write(program: Path, directory: Path) -> None:
    """Fills `directory` with a directory for each region, `backup` of the home, and two times in files of their own."""
    for name in NAMES:
        write_config(directory, name)
    with linked(program, directory, {}) as regions, regions.serving("ap"):
        # A first failover leaves the conflict.
        with regions.serving("eu") as eu:
            with regions.serving("us") as us:
                timing = ("--horizon", "5s", "--max-skew", "1s", "--max-auto-lag", "0s", "--max-stale", "20s", "--grace", "48h")
                change(eu, "route", "add", TENANT, "--standby", "us", "--witness", "ap", *timing)
                charge(eu, "copied")
                wait_until_copied(eu, us)
            charge(eu, "twice")
        with regions.serving("us") as us:
            change(us, "failover", TENANT)
            charge(us, "twice")
            with regions.serving("eu") as eu:
                wait_until_copied(us, eu)

            # A second one leaves the gap.
            first_sent = str(int(time.time() * 1000))
            charge(us, "doubted", "--first-sent", first_sent)
            charge(us, "dated", "--first-sent", first_sent)
            charge(us, "undated")
        with regions.serving("eu") as eu:
            change(eu, "failover", TENANT)
            assert claim(eu, "doubted", "--first-sent", first_sent)["reply"] == "in_doubt"
            charge(eu, "undated")
            run(program, "backup", directory / "backup", env=eu.env)
            print(eu.ask("region", "status"), eu.ask("region", "conflicts", TENANT))
    (directory / "first-sent-ms").write_text(first_sent)
    (directory / "killed-s").write_text(str(int(time.time())))
