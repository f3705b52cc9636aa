"""Podman with a store of its own, which holds the image of the packages."""

import functools
import json
import os

from .tools import directory, package, run

# Without systemd, and within the limits of a sandbox.
SETTINGS = """
[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
log_driver = "k8s-file"
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "none"
[network]
network_backend = "netavark"
network_config_dir = "{home}/networks"
"""
STORAGE = '[storage]\ndriver = "overlay"\ngraphroot = "{home}/store"\nrunroot = "/run/containers"\n'


def podman(*arguments, **options):
    return run("podman", *arguments, **options)


@functools.cache
def image():
    """Sets Podman up, loads the image as the manual says, and returns its name."""
    home = directory()
    for variable, text in [("CONTAINERS_CONF", SETTINGS), ("CONTAINERS_STORAGE_CONF", STORAGE)]:
        (home / variable).write_text(text.format(home=home))
        os.environ[variable] = str(home / variable)
    return podman("load", "--input", package("*.image.tar")).split()[-1]


def inspect(container):
    return json.loads(podman("inspect", container))[0]


def address(container):
    (network,) = inspect(container)["NetworkSettings"]["Networks"].values()
    return network["IPAddress"]


def remove_all():
    podman("rm", "--all", "--force", "--volumes", "--time=0")
    podman("system", "prune", "--force", "--volumes")
