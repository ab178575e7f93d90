"""`CommitThread`: waits for the disk, so that the event loop does not.

Rejected: `run_in_executor`. Its second future and its locks cost a seventh of the processor time of
a durable step.
"""

from __future__ import annotations

import asyncio
import weakref
from contextlib import suppress
from queue import SimpleQueue
from threading import Thread
from typing import TYPE_CHECKING, NamedTuple, final

if TYPE_CHECKING:
    from sqlite3 import Connection


class _Commit(NamedTuple):
    connection: Connection
    done: asyncio.Future[None]


@final
class CommitThread:
    """A thread that commits, one connection after the other."""

    def __init__(self) -> None:
        self._commits: SimpleQueue[_Commit | None] = SimpleQueue()
        # A daemon, or a store that nobody closes would keep its process from ending.
        self._thread = Thread(
            target=_serve, name="effactor-store", args=[self._commits], daemon=True
        )
        self._stop = weakref.finalize(self, self._commits.put, None)
        self._thread.start()

    def commit(self, connection: Connection) -> asyncio.Future[None]:
        """Commit. To cancel the future does not cancel the commit."""
        done: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._commits.put(_Commit(connection, done))
        return done

    def close(self) -> None:
        """Wait for the commits, and end the thread."""
        self._stop()
        self._thread.join()


def _serve(commits: SimpleQueue[_Commit | None]) -> None:
    while (commit := commits.get()) is not None:
        _perform(commit)
        del commit  # an idle thread must not keep a connection open


def _perform(commit: _Commit) -> None:
    failure: Exception | None = None
    try:
        commit.connection.commit()
    except Exception as error:
        failure = error
    with suppress(RuntimeError):  # the loop has closed
        commit.done.get_loop().call_soon_threadsafe(_settle, commit.done, failure)


def _settle(done: asyncio.Future[None], failure: Exception | None) -> None:
    if done.cancelled():
        return
    if failure is None:
        done.set_result(None)
    else:
        done.set_exception(failure)
