"""The addresses of actors in other processes: `redis://host/shop/inventory`."""

from __future__ import annotations

from typing import NamedTuple

from effactor._quoting import quoted


class RemoteAddress(NamedTuple):
    """The parts of an address.

    Attributes:
        server: Host and port of the server that connects the processes.
        system: Name of the actor's system.
        path: The actor's path in that system, such as `/inventory`.
    """

    server: str
    system: str
    path: str


def remote_address(path: str) -> RemoteAddress | None:
    """Take the path of an actor apart; return None if it is in this process."""
    scheme, is_remote, rest = path.partition("://")
    if not is_remote:
        return None
    server, *segments = rest.split("/")
    port = server.rpartition("]")[2].partition(":")[2] or "0"
    if "@" in server or "password=" in rest or not port.isdigit():
        raise ValueError(
            "the address of an actor must not contain credentials, and its port must be a number: "
            "write redis://host/..., and give the credentials to the system's RedisBroker"
        )
    if scheme != "redis" or len(segments) < 2 or not all(segments) or not server:  # noqa: PLR2004
        like = "'redis://host/shop/inventory'"
        raise ValueError(f"the address of an actor must look like {like}, got {quoted(path)}")
    system, *actor = segments
    return RemoteAddress(server, system, f"/{'/'.join(actor)}")
