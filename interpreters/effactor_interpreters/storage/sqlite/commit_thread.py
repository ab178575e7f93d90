"""`CommitThread`: commits SQLite transactions in a thread, so the event loop is not blocked.

Rejected: `run_in_executor`. Its second future and its locks cost a seventh of the processor time of
a durable step.
"""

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
    """A thread that performs commits, one at a time."""

    def __init__(self) -> None:
        self._commits: SimpleQueue[_Commit | None] = SimpleQueue()
        # Use a daemon thread, so that a store that is never closed does not keep the process alive.
        self._thread = Thread(
            target=_serve, name="effactor-store", args=[self._commits], daemon=True
        )
        self._stop = weakref.finalize(self, self._commits.put, None)
        self._thread.start()

    def commit(self, connection: Connection) -> asyncio.Future[None]:
        """Start a commit. Cancelling the returned future does not cancel the commit."""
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
        del commit  # do not keep the connection alive while waiting for the next commit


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
