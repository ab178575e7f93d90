"""A private network of Linux namespaces, whose packets nftables can drop. It needs root.

The namespaces have no names and no link to the machine's network. The kernel removes each of them,
with its interfaces and rules, when its last process ends, so a killed test leaves nothing behind.

The receiver drops a packet. If the sender did, its kernel would tell TCP about the loss.
"""

import os
import subprocess
from collections.abc import Generator
from contextlib import contextmanager
from enum import Flag
from pathlib import Path
from typing import Final

_OF_THIS_THREAD: Final = Path("/proc/thread-self/ns/net")


def _enter_namespace(descriptor: int) -> None:
    try:
        os.setns(descriptor, os.CLONE_NEWNET)
    except OSError as error:
        error.add_note("network partitions need root, and a container must be privileged")
        raise


@contextmanager
def _restoring_namespace() -> Generator[None]:
    with _OF_THIS_THREAD.open("rb") as previous:
        _enter_namespace(previous.fileno())  # fails if we could not return
        try:
            yield
        finally:
            _enter_namespace(previous.fileno())


class Namespace:
    """A new network namespace, which at first has only loopback."""

    def __init__(self) -> None:
        with _restoring_namespace():
            os.unshare(os.CLONE_NEWNET)
            self._descriptor = os.open(_OF_THIS_THREAD, os.O_RDONLY)
        self.path: Final = f"/proc/{os.getpid()}/fd/{self._descriptor}"
        self.run("ip link set lo up")

    @contextmanager
    def entered(self) -> Generator[None]:
        """Put the sockets, threads and processes that this thread creates into the namespace."""
        with _restoring_namespace():
            _enter_namespace(self._descriptor)
            yield

    def run(self, command: str) -> str:
        with self.entered():
            return subprocess.check_output(command.split(), text=True)

    def close(self) -> None:
        os.close(self._descriptor)


class Direction(Flag):
    """Which packets a partition drops."""

    TO_SERVER = 1
    FROM_SERVER = 2
    BOTH = TO_SERVER | FROM_SERVER


class Link:
    """A virtual cable between a worker and the server. *number* is unique for that server."""

    def __init__(self, server: Namespace, worker: Namespace, number: int) -> None:
        self.server_address: Final = f"10.0.{number}.1"
        self.worker_address: Final = f"10.0.{number}.2"
        self._receivers = {Direction.TO_SERVER: server, Direction.FROM_SERVER: worker}
        name = f"link{number}"  # of the interface and of the table of rules, at both ends
        self._name = name
        server.run(f"ip link add name {name} type veth peer name {name} netns {worker.path}")
        for end, address in (server, self.server_address), (worker, self.worker_address):
            end.run(f"ip address add {address}/24 dev {name}")
            end.run(f"ip link set {name} up")
            end.run(f"nft add table ip {name}")
            end.run(f"nft add chain ip {name} incoming {{ type filter hook input priority 0; }}")

    def cut(self, direction: Direction, *, sparing: str = "") -> None:
        """Drop the packets, except for those that match *sparing*, an expression of nftables."""
        for way in direction:
            if sparing:
                self._receivers[way].run(f"nft add rule ip {self._name} incoming {sparing} accept")
            rule = f"iifname {self._name} drop"
            self._receivers[way].run(f"nft add rule ip {self._name} incoming {rule}")

    def heal(self) -> None:
        for end in self._receivers.values():
            end.run(f"nft flush chain ip {self._name} incoming")
