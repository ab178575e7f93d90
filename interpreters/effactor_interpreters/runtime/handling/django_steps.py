"""What steps need in a process of Django, whose ORM keeps a connection for each thread.

Django closes that connection at the end of a request, and a step has no request. So it is closed
here. No step then finds a stale one, and the number of threads bounds the number of connections.
"""

from __future__ import annotations

import asyncio
import sys
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, Final, final

from effactor_interpreters.storage.django_databases import django_connections

if TYPE_CHECKING:
    from collections.abc import Generator

DJANGO_THREADS: Final = 20
"""With its own 12 connections, a worker then has a third of the 100 that Postgres allows."""


def close_connections() -> None:
    """Close Django's connections of this thread, or give them back to Django's pool."""
    connections = django_connections()
    if connections is not None:
        # The step has its outcome, and Django forgets a connection that fails to close.
        with suppress(Exception):
            connections.close_all()


@final
class SharedOrmThread:
    """The one thread in which all `async def` steps run their queries, such as `aget`."""

    def __init__(self) -> None:
        self._steps = 0
        self._closing: set[asyncio.Task[None]] = set()  # the loop keeps no task alive

    @contextmanager
    def used_by_step(self) -> Generator[None]:
        """Enclose a step. The last one closes the connections, and any other those that broke.

        No step waits for that: the query of another may have the thread beyond its timeout.
        """
        self._steps += 1
        try:
            yield
        finally:
            self._steps -= 1
            # Django has imported it. Another step may be amid a cursor, as that of `aiterator`.
            close_unused = sys.modules["asgiref.sync"].sync_to_async(self._close_unused)
            task = asyncio.create_task(close_unused())
            self._closing.add(task)
            task.add_done_callback(self._closing.remove)

    def _close_unused(self) -> None:
        for connection in django_connections().all(initialized_only=True):
            if connection.connection is None:
                continue
            if not self._steps or (connection.errors_occurred and not connection.is_usable()):
                with suppress(Exception):  # as in `close_connections`
                    connection.close()
