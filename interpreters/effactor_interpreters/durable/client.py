"""`DurableClient`: the methods of `Durable`, for synchronous code.

The client keeps a `Durable` on a `LoopThread`, and never enters it. All state lives on that
thread's event loop, so only starting the thread needs a lock.

Invariants:

* A user's database connection is used only in the user's thread.
* A SQLite file is open only during calls, because a forked child cannot use a file that its parent
  has open.
* A simulation leaves no state in the client, because the client outlives the simulation.
"""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator, Iterable, Mapping
from datetime import datetime
from os import PathLike
from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast, final

from effactor._internal.arguments import Duration, check_type, seconds
from effactor._internal.context_managers import asynccontextmanager
from effactor._internal.lazy import lazy_module
from effactor._internal.quoting import quoted
from effactor.programs._again import Again
from effactor.programs._program import Program
from effactor.topics._codecs import Codec
from effactor_interpreters.durable.interpreter import (
    Durable,
)
from effactor_interpreters.durable.pages.history import RunHistory
from effactor_interpreters.durable.records.programs import AnyFunction, Programs
from effactor_interpreters.durable.sql.engine import SqlEngine
from effactor_interpreters.runtime.interface.blocking import CallerThread, LoopThread, is_on_a_loop
from effactor_interpreters.runtime.system.actor_system import ActorSystem, system_of
from effactor_interpreters.runtime.system.run_status import (
    ProgressEntry,
    RunStatus,
    State,
    check_progress_position,
)
from effactor_interpreters.storage.forks import never_finalize, watch_forks
from effactor_interpreters.storage.urls import is_url, plain_address
from effactor_interpreters.storage.user_connections import user_connection
from effactor_interpreters.storage.values import Values
from effactor_interpreters.storage.values.checked_renames import checked_renames

if TYPE_CHECKING:
    from effactor._internal import extra_types as temporal_client
else:
    temporal_client = lazy_module("temporalio.client")


# The size of a client's database connection pool. It is small, because a web server has many
# processes, and each makes only short calls.
_POOL_SIZE: Final = 3


class ClientTarget(NamedTuple):
    """The address and the programs that a client uses for its next call.

    Attributes:
        where: As for `Durable`.
        programs: As for `Durable`.
        stays_connected: Whether database connections may stay open between calls.
        renames: As for `ActorSystem`.
    """

    where: Any
    programs: tuple[Any, ...]
    stays_connected: bool
    renames: Mapping[str, Callable[..., object] | str | None] | None


@final
class _Session:
    """The `Durable` through which a client makes its calls, and its private actor system."""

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
        """Shut down the actor system as soon as no call is in progress."""
        self._has_ended = True
        await self._disconnect_if_idle()

    async def _disconnect_if_idle(self) -> None:
        if self._calls:
            return
        engine = self._durable._engine
        if self._has_ended:
            await self._system.shutdown()
        elif not self.target.stays_connected and isinstance(engine, SqlEngine):
            await engine.database.close()


class DurableClient:
    """Starts, signals, inspects and repairs durable runs, from code that is not asynchronous.

    Use it in the views of Flask or Django, in scripts, and in the tasks of Celery::

        client = DurableClient("runs.db", [checkout])
        client.start(checkout("order-7"), id="order-7")
        print(client.status("order-7").state)

    A client does not run workflows. For that you need a worker: a process that is inside
    `async with Durable(...)`, with the same database.

    Keep the client in a module-level variable. It connects at its first call, and again after a
    restart of the database. All threads may share it, and a forked process makes its own
    connections. It has up to 3 connections to Postgres, or the `pool_size=` of the URL, and one
    more after it has waited for a result. You need not close it.

    Each method does the same as the `Durable` method of that name, and raises the same errors. It
    raises `RuntimeError` inside a running event loop, which it would block.

    Args:
        where: The database that your workers use: a SQLite file, or the URL of Postgres or of
            Temporal.
        programs: The workflows that this client may start.
        shared: Objects that are saved only by name, as for `Durable`.
        queue: The name of Temporal's task queue, if *where* is a `temporalio` client.
        service: The name of your application, if your workers pass one to `Durable`.
        renames: The former classes and fields, if your workers pass them to `ActorSystem`.
        codec: The `Codec` for your own types, if your workers pass one to `ActorSystem`.

    Raises:
        TypeError: If one of *programs* is not a function with `@program`.
        ValueError: If an entry of *renames* does not fit its class.
    """

    _INSTEAD = 'use a Durable there, as in "await Durable(system, url, programs).{}(...)"'

    def __init__(
        self,
        where: str | PathLike[str] | temporal_client.Client,
        /,
        programs: Iterable[Callable[..., Program[Any, Any, Any]] | AnyFunction],
        *,
        shared: Mapping[str, object] | None = None,
        queue: str | None = None,
        service: str | None = None,
        renames: Mapping[str, Callable[..., object] | str | None] | None = None,
        codec: Codec | None = None,
    ) -> None:
        check_type("DurableClient", "programs", programs, Iterable, "a list of functions")
        functions = tuple(programs)
        # Validate the programs and the renames now, so that a mistake is reported at import time.
        Programs("DurableClient", functions, Values(checked_renames("DurableClient", renames)))
        address = plain_address(where)
        is_file = isinstance(address, str | PathLike) and not is_url(address)
        self._given = ClientTarget(address, functions, stays_connected=not is_file, renames=renames)
        self._shared = shared
        self._queue = queue
        self._service = service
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
        """Start a workflow in the background, and return as soon as the run is saved.

        If a run with this id exists, no second run starts.

        Args:
            program: A call of one of your workflows. effactor must be able to save its arguments.
            id: A name that you choose for the run, such as the id of an order.
            connection: Pass your own connection to start the run only if your open transaction
                commits. Until then, no other call sees the run. It can be a session or a connection
                of SQLAlchemy, or a connection of Django, psycopg or psycopg2. It must be connected
                to the Postgres database that has the runs.
        """
        self._check_in_sweep("start", program)
        caller = CallerThread()
        within = None if connection is None else user_connection("start", connection, caller)
        self._call("start", lambda each: each.start(program, id=id, connection=within), caller)

    def run[A](
        self,
        program: Program[A | Again, Any, Any],
        *,
        id: str,  # noqa: A002
        timeout: Duration | None = None,
    ) -> A:
        """Start a workflow, wait until a worker has finished it, and return its result.

        If a run with this id exists, you get the result of that run. The errors are those of
        `Durable.run`.

        Args:
            program: A call of one of your workflows. effactor must be able to save its arguments.
            id: A name that you choose for the run, such as the id of an order.
            timeout: How long to wait at most, in seconds or as a `timedelta`; None for no limit.

        Raises:
            TimeoutError: If the run has not ended within *timeout*. The run continues.
        """
        limit = seconds("run", "timeout", timeout)
        self._check_in_sweep("run", program)

        async def run(durable: Durable) -> object:
            await durable.start(program, id=id)
            return await _result_within(durable, id, limit)

        return cast("A", self._call("run", run))

    def result(self, id: str, *, timeout: Duration | None = None) -> Any:  # noqa: A002
        """Wait until a run ends, and return its result, or raise its error.

        If you have sent the run a signal with `connection=`, commit before you wait. The run gets
        the signal only then.

        Args:
            id: The id of the run.
            timeout: How long to wait at most, in seconds or as a `timedelta`; None for no limit.

        Raises:
            RunStuck: If the run is stuck, or waits only for child runs that are stuck.
            TimeoutError: If the run has not ended within *timeout*. The run continues.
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
        """Send a run a message from outside, which it receives from `free_wait_for_signal`.

        Args:
            id: The id of the run.
            name: The name that the workflow passes to `free_wait_for_signal`.
            value: What `free_wait_for_signal` returns. effactor must be able to save it.
            key: An idempotency key, such as the id of a webhook's event. A second signal to this id
                with the same key does nothing.
            start: A call of one of your workflows, to start if no run with this id is unfinished.
                See `Durable.signal`.
            connection: Pass your own connection, as for `DurableClient.start`, to send the signal
                only if your open transaction commits.

        Raises:
            LookupError: Without *start*, if there is no run with this id, or the run has ended.
            ValueError: With *start*, if the id belongs to a run that no signal has started.
                Also if a signal of another name has used *key*, or if a call of the same workflow
                as *start*, with other arguments, waits for its round.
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

    # ------------------------------------------------------------ inspecting runs

    def status(self, id: str) -> RunStatus:  # noqa: A002
        """Look up how a run is doing. Raise `LookupError` if there is no run with this id."""
        return self._call_about("status", id, lambda each: each.status(id))

    def read_progress(
        self,
        id: str,  # noqa: A002
        *,
        after: int = 0,
        timeout: Duration | None = None,
    ) -> Generator[ProgressEntry]:
        """Follow the progress that a run reports, in a `for` loop. See `Durable.read_progress`.

        Args:
            id: The id of the run.
            after: The `number` of the last entry that you have; 0 to begin at the oldest entry.
            timeout: How long to wait at most for the next entry, in seconds or as a `timedelta`;
                None for no limit.

        Raises:
            TimeoutError: From the loop, if no entry arrives within *timeout*. The run continues.
        """
        check_progress_position(id, after)
        return self._follow_progress(id, after, seconds("read_progress", "timeout", timeout))

    def _follow_progress(
        self, run: str, after: int, limit: float | None
    ) -> Generator[ProgressEntry]:
        def read(durable: Durable) -> Awaitable[list[ProgressEntry]]:
            reading = durable._next_progress(run, after, durable._engine.suspensions)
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

    # ------------------------------------------------------------ resuming and ending runs

    def resume(self, id: str) -> None:  # noqa: A002
        """Let a stuck run try again, after you have fixed the cause. See `Durable.resume`.

        Raises:
            ValueError: If the run is not stuck, or has nothing to try again because the workflow's
                code must change.
        """
        self._call_about("resume", id, lambda each: each.resume(id))

    def fail(self, id: str) -> None:  # noqa: A002
        """Give up on a stuck run: its cleanups run, and it fails. See `Durable.fail`.

        If the run is stuck inside a cleanup, **the rest of that cleanup is skipped**.

        Raises:
            ValueError: If the run is not stuck at an exception, or the deployed code takes other
                steps than the saved ones.
        """
        self._call_about("fail", id, lambda each: each.fail(id))

    def cancel(self, id: str) -> bool:  # noqa: A002
        """Stop a run, and let it clean up. Return False if it had ended. See `Durable.cancel`.

        Raises:
            RunStuck: If the run is stuck inside a cleanup, or the deployed code takes other steps
                than the saved ones. Your request is saved, and takes effect when the run continues.
            ValueError: If a cleanup has started this run as its child. If that child is stuck, you
                get `RunStuck`. Your request is not saved.
        """
        return self._call_about("cancel", id, lambda each: each.cancel(id))

    def terminate(self, id: str) -> bool:  # noqa: A002
        """End a run at once, **without its cleanups**. Return False if it had already ended."""
        return self._call_about("terminate", id, lambda each: each.terminate(id))

    def prune(self, older_than: Duration) -> int:
        """Delete old runs that have ended, and return how many. See `Durable.prune`.

        effactor forgets the id of a deleted run, so starting that id again **runs the workflow
        again**. In a Django project, `durable.prune` also deletes the old records of `@atomic`
        steps. For those of `@transaction`, call `effactor.sqlalchemy.prune_transactions`.

        A client does not know a separate `store=` of your workers, as on Temporal, and deletes
        nothing there. If you have such a store, use `Durable.prune` instead.

        Args:
            older_than: How long ago a run must have ended, in seconds or as a `timedelta`.
        """
        return self._call("prune", lambda each: each.prune(older_than))

    def close(self) -> None:
        """Close the connections, for example before you drop a test database.

        A later call reconnects.
        """
        if self._sessions.latest is not None and not self._thread.is_simulated:
            self._thread.call(self._sessions.end)

    # ------------------------------------------------------------ running calls on the event loop

    def _target(self) -> ClientTarget:
        """Return the address and the programs for the next call.

        The Django client overrides this to read its settings each time, because tests change them.
        """
        return self._given

    def _check_in_sweep(self, name: str, program: object) -> None:
        """In a simulation, raise unless *program* is one of this client's programs.

        A crash sweep (a test that injects crashes) redirects this client's calls to a `Durable` of
        its own. Without this check, the test could start a program that the client refuses in
        production.
        """
        if self._thread.is_simulated:
            Programs(name, self._target().programs, Values()).check_has(name, program)

    def _call_about[A](self, name: str, run: str, call: Callable[[Durable], Awaitable[A]]) -> A:
        """Make a call that concerns one existing run.

        The Django client overrides this to handle runs whose start is not committed yet.
        """
        return self._call(name, call)

    def _call[A](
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
        """Yield a `Durable` for a single call inside a simulation.

        A crash sweep (a test that injects crashes) patches this method, to redirect the call to the
        database that the test uses.
        """
        session = self._new_session(target)
        async with session.in_use() as durable:
            # The session stays usable after this call. It shuts down only when the `async with`
            # block ends.
            await session.end()
            yield durable

    def _new_session(self, target: ClientTarget) -> _Session:
        system = ActorSystem("client", renames=target.renames, codec=self._codec)
        # This suppresses the warning about a system that was never shut down.
        system_of(system).is_private = True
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
    """Holds the client's current `_Session`, and drops it in a forked child process."""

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


def _with_small_pool[A](where: A) -> A | str:
    if not isinstance(where, str) or not where.startswith("postgresql:") or "pool_size=" in where:
        return where
    return f"{where}{'&' if '?' in where else '?'}pool_size={_POOL_SIZE}"


async def _result_within(durable: Durable, run: str, limit: float | None) -> object:
    return await _within(durable.result(run), limit, f"the run {quoted(run)} has not ended")


async def _within[A](waiting: Awaitable[A], limit: float | None, complaint: str) -> A:
    deadline = asyncio.timeout(limit)
    try:
        async with deadline:
            return await waiting
    except TimeoutError:
        if not deadline.expired():
            raise  # this `TimeoutError` is the run's own error, not our deadline
    raise TimeoutError(f"{complaint} in {limit:g} s, and continues")
