"""Lets effactor open its own connections in a test that blocks sockets, as pytest-socket does."""

import socket
from collections.abc import Generator
from typing import Final

from effactor._internal.context_managers import contextmanager
from effactor_interpreters.simulation.internals.patches import Patches

_OF_MODULE: Final = ("socket", "socketpair", "create_connection", "getaddrinfo", "gethostbyname")
_OF_CLASS: Final = ("connect", "connect_ex")

_originals: Final[dict[tuple[object, str], object]] = {}
"""The original socket functions, keyed by (module or class, attribute name). Empty unless pytest
runs with `--races`.
"""


def remember_real_sockets() -> None:
    """Save the functions of the module `socket`, before a test or a plugin replaces them."""
    if _originals:
        return
    for owner, names in (socket, _OF_MODULE), (socket.socket, _OF_CLASS):
        _originals.update({(owner, name): getattr(owner, name) for name in names})


@contextmanager
def real_sockets() -> Generator[None]:
    """Restore the original socket functions for the duration of the block."""
    patches = Patches()
    try:
        for (owner, name), original in _originals.items():
            if getattr(owner, name) is not original:
                patches.put(owner, name, original)
        yield
    finally:
        patches.undo()
