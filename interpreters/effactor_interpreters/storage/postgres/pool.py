"""`ConnectionPool`: hands out connections in order, and survives forks and new event loops.

Invariants:

* We keep no session state, because a pooler may switch sessions between transactions. So a
  connection does not need a reset when it is released. One with an open transaction is closed.
* A connection is aborted if a statement on it has failed or was cancelled. asyncpg would wait for
  the server to confirm the cancellation, which a frozen server never does.
* Callers are served in order, and keep waiting as long as the server answers those ahead of them.
  A fixed timeout would mistake a long queue for a dead server. All connections would then be
  replaced, which makes the queue even longer.
* If the server refuses another connection, callers share the connections that the pool already has.
* A connection that has been idle for `_MAX_IDLE_SECONDS` is closed, unless the pool is reserved.
* A forked child makes its own connections, and leaves its parent's connections alone.

The pool skips an idle connection that is known to be closed. It cannot know of every such
connection, so the caller must expect the first statement to fail.

Rejected: asyncpg's pool. It lets new callers jump the queue, tries to connect to a full server for
each caller, and starts a task and a timer for each release:
https://github.com/MagicStack/asyncpg/blob/v0.32.0/asyncpg/pool.py
"""

import asyncio
import math
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AbstractAsyncContextManager, suppress
from contextvars import Context
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol, final

from effactor_interpreters.storage.forks import never_finalize, watch_forks
from effactor_interpreters.storage.loop_time import LoopTimeout

if TYPE_CHECKING:
    from effactor_interpreters.storage.transactions import Row

TOO_MANY_CONNECTIONS: Final = "53300"
"""The SQLSTATE error code of a server that has reached its connection limit."""
_MAX_IDLE_SECONDS: Final = 300.0


class AsyncpgConnection(Protocol):
    """The methods of an asyncpg connection that we use. asyncpg has no type hints itself."""

    async def execute(self, query: str, /) -> object:
        """Run statements without parameters."""

    async def fetch(self, query: str, /, *arguments: object, timeout: float = ...) -> Sequence[Row]:
        """Run one statement, and return its rows."""
        ...

    async def fetchmany(
        self, query: str, arguments: Sequence[Sequence[object]], /
    ) -> Sequence[Row]:
        """Run a statement once per argument tuple, and return all rows."""
        ...

    def transaction(self) -> AbstractAsyncContextManager[object]:
        """Begin a transaction, or a savepoint if a transaction is already open."""
        ...

    def is_in_transaction(self) -> bool:
        """Return whether a transaction is open."""
        ...

    async def add_listener(self, channel: str, callback: Callable[..., None], /) -> None:
        """Call a function for each NOTIFY."""

    def add_termination_listener(self, callback: Callable[[object], None], /) -> None:
        """Call a function when the connection has ended."""

    def get_server_pid(self) -> int:
        """Return the pid that the server announced when we connected. A pooler makes one up."""
        ...

    def is_closed(self) -> bool:
        """Return whether the event loop has seen the end of the connection."""
        ...

    def terminate(self) -> None:
        """Close the connection immediately, without waiting for the server."""


class _IdleConnection(NamedTuple):
    connection: AsyncpgConnection
    since: float  # the `loop.time()` of its release


@final
class _WaitQueue:
    """A first-in, first-out semaphore for the tasks that want a connection.

    Attributes:
        free: The number of slots that no task has.
        last_answer: The `loop.time()` at which a healthy connection was last released.
    """

    def __init__(self, size: int) -> None:
        self.last_answer = -math.inf
        self.free = size
        self._turns: deque[asyncio.Future[None]] = deque()

    async def enter(self, timeout: float) -> float:
        """Wait for a free slot, and return how much of *timeout* is left.

        The timeout restarts whenever a healthy connection is released, because that shows that the
        server is alive.
        """
        if self.free:
            self.free -= 1
            return timeout
        turn: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._turns.append(turn)
        try:
            with LoopTimeout(timeout, progress=lambda: self.last_answer) as limit:
                await turn
                return limit.seconds_left()
        except BaseException:
            turn.cancel()
            if not turn.cancelled():
                self.leave()
            raise

    def leave(self) -> None:
        """Give our slot to the next waiting task, or mark it as free."""
        if not _wake_first(self._turns, None):
            self.free += 1


@final
class ConnectionPool:
    """A pool that opens its connections on demand."""

    def __init__(
        self,
        connect: Callable[[], Awaitable[AsyncpgConnection]],
        size: int,
        *,
        is_reserved: bool = False,
    ) -> None:
        """Create a pool of up to *size* connections.

        Args:
            connect: Opens a connection.
            size: The largest number of open connections.
            is_reserved: Whether to keep idle connections for ever, because a full server might
                refuse to reopen them.
        """
        self._connect = connect
        self._size = size
        self._is_reserved = is_reserved
        self._is_closed = False
        self._reset(None)
        watch_forks(self)

    def _reset(self, loop: asyncio.AbstractEventLoop | None) -> None:
        """Forget all connections and waiting tasks, which work only on the loop that made them."""
        self._loop = loop
        self._queue = _WaitQueue(self._size)
        # The oldest is first. We reuse the newest, so that those we no longer need grow old.
        self._idle: deque[_IdleConnection] = deque()
        self._idle_timer: asyncio.TimerHandle | None = None
        self._in_use: set[AsyncpgConnection] = set()
        # The connections that were in use at the last `expire`. They are closed when released.
        self._expired: set[AsyncpgConnection] = set()
        # The tasks that have a slot, but that the server has refused a connection. Each gets a
        # released connection, or None if it should try to connect again.
        self._refused: deque[asyncio.Future[AsyncpgConnection | None]] = deque()

    @property
    def is_in_use(self) -> bool:
        """Whether any task holds a connection or is waiting for one."""
        return self._queue.free < self._size

    # ------------------------------------------------------------ checking out

    async def acquire(self, timeout: float) -> AsyncpgConnection:
        """Check out a connection. Return it with `release` or `abort`.

        Raises:
            TimeoutError: If no connection is opened or released for *timeout* seconds.
        """
        loop = asyncio.get_running_loop()
        if self._loop is not loop:
            self._close_idle()
            for abandoned in self._in_use:
                _terminate(abandoned)
            self._reset(loop)
        queue = self._queue  # `_reset` may replace it while we wait
        try:
            seconds_left = await queue.enter(timeout)
            try:
                return self._take_idle() or await self._open_or_share(seconds_left)
            except BaseException:
                queue.leave()
                raise
        except BaseException:
            self._finish_closing()
            raise

    def _take_idle(self) -> AsyncpgConnection | None:
        while self._idle:
            connection = self._idle.pop().connection
            if not connection.is_closed():
                self._in_use.add(connection)
                return connection
        return None

    async def _open_or_share(self, timeout: float) -> AsyncpgConnection:
        """Open a connection. If the server accepts no more, wait until a task releases one."""
        with LoopTimeout(timeout):
            while True:
                if not self._refused and (connection := await self._open()):
                    return connection
                if connection := await self._wait_for_release():
                    return connection

    async def _open(self) -> AsyncpgConnection | None:
        """Open a connection. Return None if the server is full, but we can wait for one of ours."""
        try:
            connection = await self._connect()
        except Exception as error:
            if getattr(error, "sqlstate", None) != TOO_MANY_CONNECTIONS:
                raise
            released_meanwhile = self._take_idle()
            if not self._in_use:
                raise
            return released_meanwhile
        self._in_use.add(connection)
        return connection

    async def _wait_for_release(self) -> AsyncpgConnection | None:
        turn: asyncio.Future[AsyncpgConnection | None] = asyncio.get_running_loop().create_future()
        self._refused.append(turn)
        try:
            return await turn
        except asyncio.CancelledError:
            if turn in self._refused:
                self._refused.remove(turn)
            elif not turn.cancelled() and (connection := turn.result()) is not None:
                self._discard(connection)
            raise

    # ------------------------------------------------------------ checking in

    def release(self, connection: AsyncpgConnection) -> None:
        """Return a connection whose last statement the server has answered."""
        if self._loop is None or connection not in self._in_use:
            return  # it was checked out before a fork, or on an earlier loop
        now = self._loop.time()
        self._queue.last_answer = now
        if connection in self._expired or connection.is_closed() or connection.is_in_transaction():
            self._discard(connection)
        elif not _wake_first(self._refused, connection):
            self._in_use.remove(connection)
            self._idle.append(_IdleConnection(connection, now))
            if self._idle_timer is None and not self._is_reserved:
                self._close_old_connections(self._loop, now)
        self._queue.leave()
        self._finish_closing()

    def abort(self, connection: AsyncpgConnection) -> None:
        """Close a checked-out connection immediately, which rolls back its transaction."""
        if connection not in self._in_use:
            return  # it was checked out before a fork, or on an earlier loop
        self._discard(connection)
        self._queue.leave()
        self._finish_closing()

    def _discard(self, connection: AsyncpgConnection) -> None:
        """Close a connection, and wake the refused tasks, because the server now has room."""
        _terminate(connection)
        self._in_use.discard(connection)
        self._expired.discard(connection)
        while self._refused:
            _wake_first(self._refused, None)

    # ------------------------------------------------------------ closing

    def expire(self) -> None:
        """Replace all connections. When one has broken, the others usually have too."""
        self._expired = set(self._in_use)
        self._close_idle()

    def open(self) -> None:
        """Undo `close`, so that idle connections are kept open again."""
        self._is_closed = False

    def close(self) -> None:
        """Close all connections once none is in use.

        The pool still works afterwards, but keeps no idle connections.
        """
        self._is_closed = True
        self._finish_closing()

    def after_fork(self) -> None:
        """Forget the inherited connections without closing them, as the parent still uses them."""
        if self._loop is not None:
            never_finalize((self._loop, self._idle, self._in_use))
        self._reset(None)

    def _finish_closing(self) -> None:
        if self._is_closed and not self.is_in_use:
            self._close_idle()

    def _close_idle(self) -> None:
        while self._idle:
            _terminate(self._idle.pop().connection)
        if self._idle_timer is not None:
            self._idle_timer.cancel()
            self._idle_timer = None

    def _close_old_connections(self, loop: asyncio.AbstractEventLoop, now: float) -> None:
        """Close the connections that have been idle for too long, and set a timer for the next."""
        self._idle_timer = None
        while self._idle:
            due = self._idle[0].since + _MAX_IDLE_SECONDS
            if due > now:
                # An empty context, so that the timer does not keep a caller's variables alive.
                self._idle_timer = loop.call_at(
                    due, self._close_old_connections, loop, due, context=Context()
                )
                return
            _terminate(self._idle.popleft().connection)


def _wake_first[A](turns: deque[asyncio.Future[A]], value: A) -> bool:
    """Give *value* to the first task that still waits. Return False if there is none."""
    while turns:
        turn = turns.popleft()
        if not turn.done():
            turn.set_result(value)
            return True
    return False


def _terminate(connection: AsyncpgConnection) -> None:
    # asyncpg raises here if the connection has already ended, or if its event loop is closed.
    with suppress(Exception):
        connection.terminate()
