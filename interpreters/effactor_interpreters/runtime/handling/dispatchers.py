"""Dispatchers: the thread pools and host processes that run blocking handlers.

An actor still handles one message at a time: its cell waits until the thread has ended. It waits
even if the handler is cancelled, because a thread cannot be cancelled.
"""

from __future__ import annotations

import itertools
from asyncio import AbstractEventLoop, CancelledError
from collections.abc import Mapping
from concurrent.futures import Executor, Future, ThreadPoolExecutor
from contextlib import suppress
from contextvars import Context, ContextVar, copy_context
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from typing_extensions import override

from effactor._internal import defaults
from effactor._internal.arguments import count
from effactor._internal.quoting import quoted
from effactor.actors._behavior import NoGuardHolds
from effactor.actors._pool import Pool, PoolFront
from effactor.actors._spawn_options import DEFAULT, Props
from effactor_interpreters.runtime.state.hosts import Hosts, Placement
from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.runtime.state.replies import Reply, settle
from effactor_interpreters.runtime.turns.current_task import Steps, coroutine

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.envelope import MessageEnvelope
    from effactor_interpreters.runtime.state.system import System

THREAD: Final = "thread"
PROCESS: Final = "process"
"""Names of the dispatchers that every system has."""

FREE_THREAD: Final = "free_thread"
"""The key in `ActorSystem(dispatchers=...)` that configures the pool for `free_thread`."""


_SIMULATED_THREADS: Final = 32
"""The default pool size in a simulation, fixed so that results do not depend on the machine. It
equals the largest default size of `ThreadPoolExecutor`.
"""

handled_in_thread: ContextVar[MessageEnvelope | None] = ContextVar(
    "effactor_handled_in_thread", default=None
)
"""The envelope of the message that this thread handles.

A dispatcher sets it around a handler. `context.message` reads it, and so does the simulator, to
refuse a `tell_nowait` from that thread.
"""


def context_without_thread_envelope() -> Context | None:
    """Return a copy of the current context with `handled_in_thread` cleared.

    Use it for work that a threaded handler passes to the event loop. Return None if the variable is
    not set anyway.
    """
    if handled_in_thread.get() is None:
        return None
    context = copy_context()
    context.run(handled_in_thread.set, None)
    return context


class Dispatcher:
    """A pool of threads for the handlers of some actors, or for `free_thread`."""

    def __init__(self, name: str, pool: int | Executor | None) -> None:
        """*pool* is an executor, a maximum number of threads, or None for Python's default."""
        self.name: str = name  # the name to pass to `spawn(dispatcher=...)`
        self._pool = pool
        self._own_executor: Executor | None = None

    @property
    def size(self) -> int | None:
        """The maximum number of threads, or None if Python or the user's executor decides."""
        return self._pool if isinstance(self._pool, int) else None

    def executor(self, default_size: int | None = None) -> Executor:
        """Return the executor, creating it on first use."""
        if isinstance(self._pool, Executor):
            return self._pool
        if self._own_executor is None:
            size = self._pool or default_size
            self._own_executor = ThreadPoolExecutor(size, f"effactor-{self.name}")
        return self._own_executor

    def end(self) -> None:
        """Shut the executor down, unless the user supplied it."""
        if self._own_executor is not None:
            self._own_executor.shutdown(wait=False, cancel_futures=True)
            self._own_executor = None

    async def run(
        self, cell: Cell, envelope: MessageEnvelope, handler: Callable[..., Any], message: object
    ) -> Any:
        """Run a handler in a thread, and return what it returns."""
        # Give the thread a copy of the actor's `contextvars` context. The event loop may need the
        # original meanwhile, and two threads cannot enter the same context.
        variables = copy_context()
        variables.run(handled_in_thread.set, envelope)
        system = cell.system
        executor = self.executor(_SIMULATED_THREADS if system.world.is_simulated else None)
        running = executor.submit(variables.run, handler, cell.actor, message)
        cell.extras.thread = running
        try:
            await self._wait(cell, running)
        finally:
            cell.extras.thread = None
            # Decide whether an unfinished thread is worth an error in the log. In production, it
            # always is. A simulation ends its threads itself, after a crash and at the end of the
            # run. So in a simulation, we log only if the shutdown has timed out.
            is_left_running = system.out_of_time or not system.world.is_simulated
            if is_left_running and not running.done():
                system.log.error(
                    "a handler of %s still runs in a thread of the dispatcher %r, and a "
                    "thread cannot be cancelled",
                    cell.full_path,
                    self.name,
                )
        try:
            return running.result()
        except NoGuardHolds:
            raise envelope.unhandled(cell) from None

    @coroutine
    def _wait(self, cell: Cell, running: Future[Any]) -> Steps[None]:
        """Wait for the thread. A cancellation is postponed until the thread has finished.

        We stop waiting early only if the thread has not started or the shutdown deadline has
        passed.
        """
        cancellation: CancelledError | None = None
        loop = cell.system.loop
        # Always suspend once, even if the thread has already finished. That matches the simulator,
        # where a thread never finishes this early.
        while True:
            waiting = loop.create_future()
            running.add_done_callback(partial(_wake, loop, waiting))
            try:
                yield from waiting
            except CancelledError as error:
                cancellation = error
                if running.cancel() or cell.system.out_of_time:
                    break  # the thread has not started, or the shutdown deadline has passed
            if running.done():
                break
        if cancellation is not None:
            raise cancellation


def _wake(loop: AbstractEventLoop, waiting: Reply, _running: Future[Any]) -> None:
    with suppress(RuntimeError):  # the loop is closed, so no task waits any more
        loop.call_soon_threadsafe(settle, waiting)


def dispatchers_of(system: System) -> Dispatchers:
    return system.parts.get(Dispatchers)


class Dispatchers(Part):
    """The dispatchers of a system, by name."""

    def __init__(
        self, pools: Mapping[str, int | Executor | Hosts] | None, default_threads: int
    ) -> None:
        """Create the default dispatchers, and add the user's *pools*.

        Raises:
            TypeError: If *pools* does not map names to thread counts, executors or hosts.
        """
        self._thread_pools: dict[str, Dispatcher] = {THREAD: Dispatcher(THREAD, None)}
        self.for_free_thread: Dispatcher = Dispatcher(FREE_THREAD, default_threads)
        # None means the default `ProcessHosts`.
        self.hosts: dict[str, Hosts | None] = {PROCESS: None}
        self.placements: dict[str, Placement] = {}  # the hosts in use, by dispatcher name
        self.numbers: Iterator[int] = itertools.count(1)  # gives each new host a number
        self._is_on_host = False
        if pools is not None:
            self._add_pools(pools)

    def _add_pools(self, pools: Mapping[str, int | Executor | Hosts]) -> None:
        must = "ActorSystem: dispatchers must map names to numbers of threads, executors or hosts"
        if not isinstance(pools, Mapping):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise TypeError(f'{must}, such as {{"io": 4}}, got {quoted(pools)}')
        for name, pool in pools.items():
            if not isinstance(name, str) or not name:  # pyright: ignore[reportUnnecessaryIsInstance]
                raise TypeError(
                    f"ActorSystem: the keys of dispatchers must be names, got {quoted(name)}"
                )
            if isinstance(pool, Hosts):
                if name == FREE_THREAD:
                    raise TypeError(
                        f"ActorSystem: dispatchers[{quoted(name)}] must be a number of threads or "
                        f"an executor, got {quoted(pool)}"
                    )
                self.hosts[name] = pool
                continue
            self.hosts.pop(name, None)
            if isinstance(pool, bool) or not isinstance(pool, int | Executor):  # pyright: ignore[reportUnnecessaryIsInstance]
                raise TypeError(f"{must}, got {quoted(pool)} for {quoted(name)}")
            if isinstance(pool, int):
                count("ActorSystem", f"dispatchers[{quoted(name)}]", pool)
            if name == FREE_THREAD:
                self.for_free_thread = Dispatcher(name, pool)
            else:
                self._thread_pools[name] = Dispatcher(name, pool)

    def configure_for_host(self, hosts: list[str]) -> None:
        """Configure this system for running inside a host process.

        Actors whose dispatcher is listed in *hosts* run on the local event loop. All other
        dispatchers use the default thread pool.
        """
        self.hosts = dict.fromkeys(hosts)
        self._is_on_host = True

    def proxy_factory_for(
        self,
        system: System,
        factory: Callable[[], Any],
        props: Props,
        check: Callable[[Any], None] | None,
    ) -> Callable[[], Any] | None:
        """If the actor should run in a host process, return a factory for its local proxy."""
        kind = factory.func if isinstance(factory, partial) else factory
        name = props.with_defaults(getattr(kind, "__effactor_props__", DEFAULT)).dispatcher
        if name not in self.hosts:
            return None
        is_proxy = hasattr(kind, "__effactor_placed__")
        # A pool itself stays in this process. Only its workers run on hosts.
        if self._is_on_host or is_proxy or type(kind) is Pool:
            return None
        if name not in self.placements:
            hosts: Hosts = self.hosts[name] or defaults.process_hosts()
            self.placements[name] = hosts._placement(system)
        return self.placements[name].proxy_factory(factory, check)  # pyright: ignore[reportUnknownArgumentType]

    def find(self, name: str, cell: Cell) -> Dispatcher | None:
        """Return the thread pool called *name*, or None if *name* refers to host processes."""
        kind = type(cell.actor).__name__
        if name in self.hosts:
            is_placed = type(cell.actor) is PoolFront or hasattr(cell.actor, "__effactor_placed__")
            if is_placed or self._is_on_host:
                return None
            raise TypeError(
                f"spawn: {kind} has dispatcher={quoted(name)}, but a function has created it at "
                f"home; write spawn(partial({kind}, ...)), or give the dispatcher to spawn"
            )
        dispatcher = self._thread_pools.get(THREAD if self._is_on_host else name)
        if dispatcher is None:
            names = ", ".join(map(repr, [*self._thread_pools, *self.hosts]))
            raise ValueError(
                f"spawn: dispatcher must be one of {names}, got {quoted(name)}; name others in "
                f"ActorSystem(dispatchers={{{quoted(name)}: 4}})"
            )
        behavior = cell.behavior
        has_def_catch_all = behavior.catch_all is not None and not behavior.catch_all_is_coroutine
        may_block = getattr(cell.actor, "__effactor_may_block__", False)  # agents set this flag
        if not (behavior.plain or has_def_catch_all or may_block):
            raise TypeError(
                f"spawn: dispatcher={quoted(name)} runs `def` handlers in threads, but {kind} has "
                "only `async def` handlers, which run on the event loop; write blocking handlers "
                "as `def`, or leave out dispatcher"
            )
        return dispatcher

    @override
    def on_closed(self) -> None:
        """Shut down all thread pools and hosts."""
        for dispatcher in (*self._thread_pools.values(), self.for_free_thread):
            dispatcher.end()
        for placement in self.placements.values():
            placement.end()

    @override
    async def finish(self) -> None:
        """Wait until all hosts have run their exit hooks and exited."""
        for placement in list(self.placements.values()):
            await placement.wait()
