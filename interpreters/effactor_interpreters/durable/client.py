"""`DurableClient`: the calls of `Durable`, for code that blocks.

It has a `Durable` that is never entered, on a `LoopThread`. All its state lives on that loop, so
only the start of the thread needs a lock.

Invariants:

* A user's connection is used only in the thread of the user.
* A file is open only during calls: a forked child could not use one that its parent has open.
* A simulation leaves nothing in the client, which outlives it.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator, Iterable, Mapping
from contextlib import asynccontextmanager
from datetime import datetime
from os import PathLike
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeVar, cast, final

from effactor._internal.arguments import Duration, check_type, seconds
from effactor._internal.lazy import lazy_module
from effactor._internal.quoting import quoted
from effactor.programs._again import Again
from effactor.programs._program import Program
from effactor.topics._codecs import Codec
from effactor_interpreters.durable.engine import ProgressEntry, RunStatus, State
from effactor_interpreters.durable.interpreter import (
    Durable,
    check_progress_position,
    engine_in,
    next_progress,
)
from effactor_interpreters.durable.pages.history import RunHistory
from effactor_interpreters.durable.programs import AnyFunction, Programs
from effactor_interpreters.durable.sql.engine import SqlEngine
from effactor_interpreters.runtime.interface.blocking import CallerThread, LoopThread, is_on_a_loop
from effactor_interpreters.runtime.system.actor_system import ActorSystem, system_of
from effactor_interpreters.storage.forks import never_finalize, watch_forks
from effactor_interpreters.storage.urls import is_url, plain_address
from effactor_interpreters.storage.user_connections import user_connection
from effactor_interpreters.storage.values import Values

if TYPE_CHECKING:
    from temporalio import client as temporal_client
else:
    temporal_client = lazy_module("temporalio.client")

A = TypeVar("A")

_POOL_SIZE: Final = 3  # a web server has many processes, and their calls are short


class ClientTarget(NamedTuple):
    """The runs that a client is about to call.

    Attributes:
        where: As for `Durable`.
        programs: The same.
        stays_connected: Whether its connections may stay open between calls.
    """

    where: Any
    programs: tuple[Any, ...]
    stays_connected: bool


@final
class _Session:
    """A `Durable` with its system."""

    def __init__(self, target: ClientTarget, system: ActorSystem, durable: Durable) -> None:
        self.target: Final = target
        self._system = system
        self._durable = durable
        self._calls = 0
        self._has_ended = False

    @asynccontextmanager
    async def in_use(self) -> AsyncGenerator[Durable]:
        self._calls += 1
        try:
            yield self._durable
        finally:
            self._calls -= 1
            await self._disconnect_if_idle()

    async def end(self) -> None:
        """Shut it down, now or after the calls that are under way."""
        self._has_ended = True
        await self._disconnect_if_idle()

    async def _disconnect_if_idle(self) -> None:
        if self._calls:
            return
        engine = engine_in(self._durable)
        if self._has_ended:
            await self._system.shutdown()
        elif not self.target.stays_connected and isinstance(engine, SqlEngine):
            await engine.database.close()


class DurableClient:
    """Starts, signals, reads and repairs durable runs, from code that is not asynchronous.

    Use it in the views of Flask or Django, in scripts, and in the tasks of Celery. It runs no step:
    that is left to a worker, which has entered a `Durable` with the same *where*.

    Keep it in a variable of a module. It connects at its first call, and again after a restart of
    the database. All threads may share it, and a forked process makes its own connections. It has
    up to 3 connections to Postgres, or the `pool_size=` of the URL, and one more after it has
    waited for a result. You need not close it.

    Each method does what that of `Durable` does, and raises the same errors. It raises
    `RuntimeError` inside a running event loop, which it would block.

    Args:
        where: As for `Durable`: a SQLite file, or the URL of Postgres or of Temporal.
        programs: The functions with `@program` that it may start.
        shared: As for `Durable`.
        queue: The same.
        service: The same.
        renames: As for `ActorSystem`. Pass what the workers have.
        codec: The same.

    Raises:
        TypeError: If one of *programs* is no function with `@program`.
    """

    _INSTEAD = 'use a Durable there, as in "await Durable(system, url, programs).{}(...)"'

    def __init__(
        self,
        where: str | PathLike[str] | temporal_client.Client,
        programs: Iterable[Callable[..., Program[Any, Any, Any]] | AnyFunction],
        *,
        shared: Mapping[str, object] | None = None,
        queue: str | None = None,
        service: str | None = None,
        renames: Mapping[str, type[Any]] | None = None,
        codec: Codec | None = None,
    ) -> None:
        check_type("DurableClient", "programs", programs, Iterable, "a list of functions")
        functions = tuple(programs)
        Programs("DurableClient", functions, Values())  # so that a mistake shows at the import
        address = plain_address(where)
        is_file = isinstance(address, str | PathLike) and not is_url(address)
        self._given = ClientTarget(address, functions, stays_connected=not is_file)
        self._shared = shared
        self._queue = queue
        self._service = service
        self._renames = renames
        self._codec = codec
        self._sessions = _LatestSession()
        self._thread = LoopThread(at_end=self._sessions.end)

    # ------------------------------------------------------------ starting and waiting

    def start(
        self,
        program: Program[Any, Any, Any],
        *,
        id: str,  # noqa: A002
        connection: object = None,
    ) -> None:
        """Start a run unless this id has one, and return when it is stored.

        Args:
            program: A call of one of the `programs`, with arguments that can be stored.
            id: The name of the run, such as the id of an order.
            connection: A session or a connection of SQLAlchemy, or a connection of Django, psycopg
                or psycopg2, to the Postgres database of the runs. The run then exists only if the
                transaction that is open on it commits. Until then, no other call sees the run.
        """
        self._check_in_sweep("start", program)
        caller = CallerThread()
        within = None if connection is None else user_connection("start", connection, caller)
        self._call("start", lambda each: each.start(program, id=id, connection=within), caller)

    def run(
        self,
        program: Program[A | Again, Any, Any],
        *,
        id: str,  # noqa: A002
        timeout: Duration | None = None,
    ) -> A:
        """Start a run, or join the one of this id, and wait for its result.

        Args:
            program: As for `start`.
            id: As for `start`.
            timeout: As for `result`.
        """
        limit = seconds("run", "timeout", timeout)
        self._check_in_sweep("run", program)

        async def run(durable: Durable) -> object:
            await durable.start(program, id=id)
            return await _result_within(durable, id, limit)

        return cast("A", self._call("run", run))

    def result(self, id: str, *, timeout: Duration | None = None) -> Any:  # noqa: A002
        """Wait for the end of a run, and return its result, or raise its error.

        Commit first, if you have signalled the run with `connection=`: it waits for your commit.

        Args:
            id: The run.
            timeout: The most seconds to wait; None for no limit.

        Raises:
            RunStuck: If the run is stuck, or waits for nothing but stuck descendants.
            TimeoutError: If the run has not ended by then. It continues.
        """
        limit = seconds("result", "timeout", timeout)
        return self._call_about("result", id, lambda each: _result_within(each, id, limit))

    def signal(
        self,
        id: str,  # noqa: A002
        name: str,
        value: object = None,
        *,
        key: str | None = None,
        start: Program[Any, Any, Any] | None = None,
        connection: object = None,
    ) -> None:
        """Store a signal for a run. It waits there for its `free_signal`.

        Args:
            id: The run.
            name: The name that its `free_signal` has.
            value: What that returns.
            key: The id of the delivery, such as that of a webhook's event. A run gets one signal
                for each key.
            start: A call of one of the `programs`. It begins a new round if the id has no
                unfinished run. `Durable.signal` explains rounds.
            connection: As for `start`. The run is locked until your commit, so commit soon.

        Raises:
            LookupError: Without *start*, if there is no run of this id, or it has ended.
            ValueError: With *start*, if the id belongs to a run that was started in another way.
        """
        if start is not None:
            self._check_in_sweep("signal", start)
        caller = CallerThread()
        within = None if connection is None else user_connection("signal", connection, caller)
        self._call(
            "signal",
            lambda each: each.signal(id, name, value, key=key, start=start, connection=within),
            caller,
        )

    # ------------------------------------------------------------ reading

    def status(self, id: str) -> RunStatus:  # noqa: A002
        """Return the state of a run, and what it waits for; `LookupError` for an unknown id."""
        return self._call_about("status", id, lambda each: each.status(id))

    def read_progress(
        self,
        id: str,  # noqa: A002
        *,
        after: int = 0,
        timeout: Duration | None = None,
    ) -> Generator[ProgressEntry]:
        """Yield the entries of a run's progress log, as `Durable.read_progress` does.

        Args:
            id: The run.
            after: The `number` of the last entry that you have; 0 to begin at the oldest entry.
            timeout: The most seconds to wait for the next entry; None for no limit.

        Raises:
            TimeoutError: In the loop, if no entry has come for so long. The run continues.
        """
        check_progress_position(id, after)
        return self._follow_progress(id, after, seconds("read_progress", "timeout", timeout))

    def _follow_progress(
        self, run: str, after: int, limit: float | None
    ) -> Generator[ProgressEntry]:
        def read(durable: Durable) -> Awaitable[list[ProgressEntry]]:
            reading = next_progress(durable, run, after)
            return _within(reading, limit, f"the run {quoted(run)} has written no entry")

        while entries := self._call_about("read_progress", run, read):
            after = entries[-1].number
            yield from entries

    def history(self, id: str) -> RunHistory:  # noqa: A002
        """Return the timeline of a run, as `Durable.history` does."""
        return self._call_about("history", id, lambda each: each.history(id))

    def runs(
        self,
        state: State | None = None,
        *,
        program: str | Callable[..., Program[Any, Any, Any]] | None = None,
        prefix: str = "",
        since: datetime | None = None,
        after: RunStatus | None = None,
        limit: int | None = None,
    ) -> list[RunStatus]:
        """Return the statuses of runs, oldest first. `Durable.runs` explains the filters."""
        return self._call(
            "runs",
            lambda each: each.runs(
                state, program=program, prefix=prefix, since=since, after=after, limit=limit
            ),
        )

    # ------------------------------------------------------------ repairing

    def resume(self, id: str) -> None:  # noqa: A002
        """Let a stuck run try again, as `Durable.resume` does.

        Raises:
            ValueError: If the run is not stuck, or has no step, attempt or timeout to repeat.
        """
        self._call_about("resume", id, lambda each: each.resume(id))

    def fail(self, id: str) -> None:  # noqa: A002
        """Raise the exception at which a run is stuck in its program, as `Durable.fail` does.

        If the run is stuck in a cleanup, **the rest of that cleanup is skipped**.

        Raises:
            ValueError: If the run is not stuck at an exception, or the code does not fit it.
        """
        self._call_about("fail", id, lambda each: each.fail(id))

    def cancel(self, id: str) -> bool:  # noqa: A002
        """Store the cancellation of a run, whose finalizers then run; False if it had ended.

        Raises:
            RunStuck: If the run is stuck in a cleanup, or the code does not fit it. The
                cancellation is stored, and acts when the run continues.
            ValueError: If the run is a child that a cleanup has started. If such a child is stuck,
                the error is `RunStuck`. Nothing is stored.
        """
        return self._call_about("cancel", id, lambda each: each.cancel(id))

    def terminate(self, id: str) -> bool:  # noqa: A002
        """End a run at once as cancelled, without its finalizers; False if it had ended."""
        return self._call_about("terminate", id, lambda each: each.terminate(id))

    def close(self) -> None:
        """Close the connections, as before you drop a test database. A later call connects anew."""
        if self._sessions.latest is not None and not self._thread.is_simulated:
            self._thread.call(self._sessions.end)

    # ------------------------------------------------------------ on the loop

    def _target(self) -> ClientTarget:
        """Django's client reads its settings here, which tests change."""
        return self._given

    def _check_in_sweep(self, name: str, program: object) -> None:
        """The `Durable` of a sweep has its own programs, and may start what a real one refuses."""
        if self._thread.is_simulated:
            Programs(name, self._target().programs, Values()).check_has(name, program)

    def _call_about(self, name: str, run: str, call: Callable[[Durable], Awaitable[A]]) -> A:
        """Read, change or wait for one run. Django's client knows which are not committed."""
        return self._call(name, call)

    def _call(
        self, name: str, call: Callable[[Durable], Awaitable[A]], caller: CallerThread | None = None
    ) -> A:
        if is_on_a_loop():
            instead = self._INSTEAD.format(name)
            raise RuntimeError(f"{name}: this call would block the running event loop; {instead}")
        target = self._target()
        opened = self._in_simulation if self._thread.is_simulated else self._in_session

        async def on_loop() -> A:
            async with opened(target) as durable:
                return await call(durable)

        return self._thread.call(on_loop, caller)

    @asynccontextmanager
    async def _in_session(self, target: ClientTarget) -> AsyncGenerator[Durable]:
        old = self._sessions.latest
        session = old
        if session is None or session.target != target:
            session = self._new_session(target)
            self._sessions.latest = session
        async with session.in_use() as durable:
            if old is not None and old is not session:
                await old.end()
            yield durable

    @asynccontextmanager
    async def _in_simulation(self, target: ClientTarget) -> AsyncGenerator[Durable]:
        """The crash sweep replaces this, because its runs are not at the address of the client."""
        session = self._new_session(target)
        async with session.in_use() as durable:
            await session.end()  # after this call
            yield durable

    def _new_session(self, target: ClientTarget) -> _Session:
        system = ActorSystem("client", renames=self._renames, codec=self._codec)
        system_of(system).is_private = True  # so nobody is warned if it is not shut down
        system_of(system).bind()
        durable = Durable(
            system,
            _with_small_pool(target.where),
            target.programs,
            shared=self._shared,
            queue=self._queue,
            service=self._service,
        )
        return _Session(target, system, durable)


@final
class _LatestSession:
    """Holds the session of this process."""

    def __init__(self) -> None:
        self.latest: _Session | None = None
        watch_forks(self)

    async def end(self) -> None:
        session = self.latest
        self.latest = None
        if session is not None:
            await session.end()

    def after_fork(self) -> None:
        if self.latest is not None:
            never_finalize(self.latest)
        self.latest = None


def _with_small_pool(where: A) -> A | str:
    if not isinstance(where, str) or not where.startswith("postgresql:") or "pool_size=" in where:
        return where
    return f"{where}{'&' if '?' in where else '?'}pool_size={_POOL_SIZE}"


async def _result_within(durable: Durable, run: str, limit: float | None) -> object:
    return await _within(durable.result(run), limit, f"the run {quoted(run)} has not ended")


async def _within(waiting: Awaitable[A], limit: float | None, complaint: str) -> A:
    deadline = asyncio.timeout(limit)
    try:
        async with deadline:
            return await waiting
    except TimeoutError:
        if not deadline.expired():
            raise  # the run has failed with it
    raise TimeoutError(f"{complaint} in {limit:g} s, and continues")
