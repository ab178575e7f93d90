"""`SharedLoopWatch`: notice that a test uses the real event loop of a shared async fixture.

A shared fixture runs once, outside of the simulation. Most of its values work on any loop. A task
or a connection does not, because only its own loop can run it. Trying to use it in the simulator
can break it for all later tests. So we watch whether the test wakes a real task, or writes to a
connection that was opened before the search. If the test then fails, the report names that use
instead of blaming a schedule.

Invariant: no simulated code writes to a real connection.

Rejected: looking for tasks and connections in the fixture's value. Many tests do not use them, and
the pools of database drivers do work in a simulation.

asyncio has no hook for either event, so we patch its classes. The patches can go if it gets one:
https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/selector_events.py
"""

import asyncio
import threading
from collections.abc import Callable, Generator, Iterator
from typing import Final

import pytest

from effactor._internal.context_managers import contextmanager
from effactor_interpreters.simulation.internals.current import is_simulated
from effactor_interpreters.simulation.sandbox.call_sites import call_site
from effactor_interpreters.simulation.sandbox.escapes import escape

_SENDING: Final = ("write", "writelines", "sendto")


class SharedLoopWatch:
    """Detects when simulated code uses a real event loop in this thread.

    Args:
        fixtures: Names of the test's shared async fixtures. Without any, nothing is watched.

    Attributes:
        use: A description of the first use that was detected, or "" if there was none.
    """

    def __init__(self, fixtures: list[str]) -> None:
        self.fixtures: list[str] = fixtures
        self.use: str = ""
        self._thread = threading.get_ident()
        # The `id()` of each transport created while we watch. A `WeakSet` would not work, because
        # some transports do not support weak references.
        self._new_transports: set[int] = set()

    @contextmanager
    def watching(self) -> Generator[None]:
        """Patch asyncio during the block, to detect uses of real tasks and connections."""
        with pytest.MonkeyPatch.context() as patch:
            if self.fixtures:
                self._observe(patch, asyncio.BaseEventLoop, "call_soon", self._on_callback)
                self._observe(patch, asyncio.BaseTransport, "__init__", self._on_transport)
                for kind in _transport_classes(asyncio.BaseTransport):
                    for name in vars(kind).keys() & _SENDING:
                        self._observe(patch, kind, name, self._on_send)
            yield

    def _observe(
        self, patch: pytest.MonkeyPatch, owner: type, name: str, observer: Callable[..., None]
    ) -> None:
        """Patch a method so that it first calls *observer* with the same positional arguments."""
        method = getattr(owner, name)

        def observed(*args: object, **kwargs: object) -> object:
            if threading.get_ident() == self._thread:
                observer(*args)
            return method(*args, **kwargs)

        patch.setattr(owner, name, observed)

    def _on_callback(
        self, _loop: asyncio.AbstractEventLoop, callback: object = None, *_: object
    ) -> None:
        # Only real event loops get here, because the simulated loop has its own `call_soon`.
        woken = getattr(callback, "__self__", None)
        if issubclass(type(woken), asyncio.Task) and is_simulated():
            self.use = self.use or f"it wakes a task at {call_site()}"

    def _on_transport(self, transport: asyncio.BaseTransport, *_: object) -> None:
        self._new_transports.add(id(transport))

    def _on_send(self, transport: asyncio.BaseTransport, *_: object) -> None:
        if id(transport) in self._new_transports or not is_simulated():
            return
        self.use = self.use or f"it writes to a connection at {call_site()}"
        # Raise here, before the write reaches the socket. An error from the socket itself would
        # make asyncio close the fixture's connection.
        raise escape("a connection of a real event loop")


def _transport_classes(base: type[asyncio.BaseTransport]) -> Iterator[type[asyncio.BaseTransport]]:
    """Yield asyncio's transport classes for sockets and pipes.

    TLS transports are left out, because they write through one of these classes.
    """
    for kind in base.__subclasses__():
        if kind.__module__.startswith("asyncio.") and kind.__module__.endswith("_events"):
            yield kind
        yield from _transport_classes(kind)
