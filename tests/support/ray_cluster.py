"""A Ray cluster, for the tests and the benchmarks.

Ray listens on every interface, so it starts only in a network namespace that has only loopback:

    python tests/support/ray_cluster.py pytest tests/hosts

runs a command there. The namespace also has its own process ids, so all that the command has
started ends with it. `ray stop` is never used: it ends each Ray of the machine.
"""

import fcntl
import os
import shutil
import socket
import struct
import subprocess
import sys
from collections.abc import Generator
from contextlib import contextmanager
from importlib import import_module
from tempfile import TemporaryDirectory
from typing import Any, Final
from unittest.mock import patch

INSIDE: Final = "EFFACTOR_TEST_ISOLATED"  # is set in the namespace
UNSHARE: Final = ("unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc")
# See netdevice(7).
GET_FLAGS: Final = 0x8913
SET_FLAGS: Final = 0x8914
UP: Final = 1
WHY: Final = "Ray listens on every interface, so it runs only in a network namespace of its own"


def isolated(*command: str) -> list[str]:
    """Return the command that runs *command* in a new namespace, or raise why there is none."""
    refusals = ["the program unshare, of util-linux, is missing"]
    if shutil.which("unshare"):
        refusals.clear()
        for user in ((), ("--user", "--map-root-user")):  # the second needs no root
            prefix = [*UNSHARE, *user, sys.executable, __file__, "--first"]
            tried = subprocess.run([*prefix, "true"], capture_output=True, text=True, check=False)
            if tried.returncode == 0:
                return [*prefix, *command]
            refusals.append(f"{' '.join((*UNSHARE, *user))}: {tried.stderr.strip()}")
    way_out = "Run as root, allow user namespaces, or give the container CAP_SYS_ADMIN."
    raise OSError("\n".join([f"{WHY}, and none can be made:", *refusals, way_out]))


def flags(interface: str, request: int = GET_FLAGS, value: int = 0) -> int:
    """Read or set the flags of a network interface."""
    argument = struct.pack("16sH22x", interface.encode(), value)
    with socket.socket() as any_socket:
        answer = fcntl.ioctl(any_socket, request, argument)
    return int(struct.unpack("16sH22x", answer)[1])


def first_process(command: list[str]) -> int:
    """Be process 1 of the namespace: switch loopback on, run *command*, and reap all orphans."""
    flags("lo", SET_FLAGS, flags("lo") | UP)
    child = os.posix_spawnp(command[0], command, {**os.environ, INSIDE: "1"})
    while True:
        pid, status = os.wait()
        if pid == child:
            return os.waitstatus_to_exitcode(status)


def add_node(cluster: Any, **options: object) -> Any:
    return cluster.add_node(object_store_memory=80 << 20, include_dashboard=False, **options)


@contextmanager
def new_cluster(nodes: int, cpus: int) -> Generator[Any]:
    """Start a cluster with *cpus* on each node, connect this process, and yield Ray's `Cluster`."""
    up = [name for _, name in socket.if_nameindex() if flags(name) & UP]
    if up != ["lo"] or INSIDE not in os.environ:
        raise OSError(f"{WHY}: run `python tests/support/ray_cluster.py COMMAND`")
    # Not pytest's folder: the path of a Unix socket has at most 107 bytes.
    with TemporaryDirectory(prefix="ray", ignore_cleanup_errors=True) as folder:
        environment = {
            "HOME": folder,  # Ray writes its token there
            "RAY_TMPDIR": folder,
            "RAY_USAGE_STATS_ENABLED": "0",
            "PYTHONPATH": os.pathsep.join(sys.path),  # the workers import the classes of actors
        }
        with patch.dict(os.environ, environment):
            ray: Any = import_module("ray")
            cluster = import_module("ray.cluster_utils").Cluster()
            try:
                for _ in range(nodes):
                    add_node(cluster, num_cpus=cpus)
                os.environ["RAY_ADDRESS"] = cluster.address  # for `ray.init()` of other processes
                ray.init(log_to_driver=False, logging_level="ERROR")
                yield cluster
            finally:
                ray.shutdown()
                cluster.shutdown()


if __name__ == "__main__":
    if sys.argv[1] == "--first":
        sys.exit(first_process(sys.argv[2:]))
    os.execvp("unshare", isolated(*sys.argv[1:]))  # noqa: S606, S607 - wherever it is
