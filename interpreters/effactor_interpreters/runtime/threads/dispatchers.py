"""Dispatchers: the thread pools and host processes that run blocking handlers.

With `dispatcher="thread"`, an actor has a thread of its own from its spawn to its stop. So actors
that block for each other's replies can never use up a pool, and what a hook opens can be used by
each handler. Only if a handler outlasts the shutdown's timeout does `on_stopped` get another
thread. Named dispatchers share their threads, and so do handlers that overlap.

Invariants:

* An actor still handles one message at a time: its cell waits until the thread has returned. It
  waits even if the handler is cancelled, because a thread cannot be cancelled. See `ThreadTurn`.
* The size of a pool never depends on the machine, so the simulator meets the same limits.
"""

import itertools
import math
import sys
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import Executor, ThreadPoolExecutor
from functools import partial
from inspect import getmembers_static, isfunction
from typing import Any, Final, final, override

from effactor._internal import defaults
from effactor._internal.arguments import count
from effactor._internal.quoting import quoted
from effactor.actors._actor import Actor
from effactor.actors._behavior import NoGuardHolds
from effactor.actors._pool import Pool, PoolFront
from effactor.actors._spawn_options import DEFAULT, Props
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.envelope import MessageEnvelope
from effactor_interpreters.runtime.state.hosts import Hosts, Placement
from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.state.thread_run import LINGER, ThreadRun
from effactor_interpreters.runtime.state.thread_turn import ThreadTurn, is_def_hook
from effactor_interpreters.runtime.threads.daemon_threads import DaemonThreads

THREAD: Final = "thread"
PROCESS: Final = "process"
"""Names of the dispatchers that every system has."""

FREE_THREAD: Final = "free_thread"
"""The key in `ActorSystem(dispatchers=...)` that configures the pool for `free_thread`."""

_HOOKS: Final = ("on_started", "on_stopped", "on_pre_restart", "on_restart")


class Dispatcher:
    """A pool of threads for the handlers of some actors, or for `free_thread`."""

    def __init__(self, name: str, pool: int | Executor) -> None:
        """*pool* is the user's executor, or a maximum number of threads."""
        self.name: str = name  # the name to pass to `spawn(dispatcher=...)`
        self._pool = pool
        self._own_executor: Executor | None = None

    @property
    def size(self) -> int | None:
        """The maximum number of threads, or None if the user's executor decides."""
        return self._pool if isinstance(self._pool, int) else None

    @property
    def has_daemon_threads(self) -> bool:
        """Whether the process exits without waiting for the threads."""
        return isinstance(self._own_executor, DaemonThreads)

    def executor(self) -> Executor:
        """Return the executor, creating it on first use."""
        if isinstance(self._pool, Executor):
            return self._pool
        if self._own_executor is None:
            self._own_executor = ThreadPoolExecutor(self._pool, f"effactor-{self.name}")
        return self._own_executor

    def use_daemon_threads(self) -> None:
        """Run all calls in `DaemonThreads`, unless the user has supplied the executor."""
        if isinstance(self._pool, int):
            self._own_executor = DaemonThreads(self._pool, f"effactor-{self.name}")

    def end(self) -> None:
        """Shut the executor down, unless the user supplied it."""
        if self._own_executor is not None:
            self._own_executor.shutdown(wait=False, cancel_futures=True)
            self._own_executor = None

    async def run(
        self, cell: Cell, envelope: MessageEnvelope, handler: Callable[..., Any], message: object
    ) -> Any:
        """Run a handler in a thread, and return what it returns."""
        turn = ThreadTurn(cell, envelope)
        try:
            return await self._serve(turn, turn.run, handler, cell.actor, message)
        except NoGuardHolds:
            raise envelope.unhandled(cell) from None

    async def _serve(self, turn: ThreadTurn, job: Callable[..., object], *args: object) -> object:
        """Run *job* in a thread, and serve its *turn* until it has returned."""
        cell = turn.cell
        future = self.executor().submit(job, *args)
        turn.future = future
        cell.extras.thread_turn = turn
        try:
            await turn.serve()
        finally:
            cell.extras.thread_turn = None
            self._on_turn_end(turn)
            # A handler that is being closed may be in another context, and its actor is ending.
            if future.done() and not isinstance(sys.exception(), GeneratorExit):
                turn.keep_variables()
            if not future.done() and not future.cancel():
                self._on_abandoned(turn)
            turn.end()
        return future.result()

    def _on_turn_end(self, turn: ThreadTurn) -> None:
        """React to the end of our wait for a thread, which may still be running."""

    def _on_abandoned(self, turn: ThreadTurn) -> None:
        """Log that we no longer wait for a handler or hook that is still running."""
        system = turn.cell.system
        # A simulation ends its threads itself, after a crash and at the end of the run. So there we
        # log only if the shutdown has timed out.
        if system.world.is_simulated and not system.out_of_time:
            return
        text = (
            "a %s of %s still runs in a thread of the dispatcher %r, and a thread cannot be "
            "cancelled"
        )
        if self.has_daemon_threads:
            text += "; if the process exits first, the thread dies without its finally blocks"
        what = "hook" if turn.envelope is None else "handler"
        system.log.error(text, what, turn.cell.full_path, self.name)


@final
class OwnThread(Dispatcher):
    """The thread of one actor, which runs its `def` handlers and hooks."""

    def __init__(self, cell: Cell) -> None:
        """Start the thread.

        Raises:
            RuntimeError: If it cannot be started.
        """
        super().__init__(THREAD, 1)
        self._is_stuck = False
        self._last_use = -math.inf  # when a handler last returned, from `World.clock`
        self._start(cell)
        queue = cell.queue
        if queue is not None and queue.inbox is None and not cell.system.world.is_simulated:
            queue.has_own_thread = True

    def _start(self, cell: Cell) -> None:
        if cell.system.world.is_simulated:
            return  # we use a `ThreadPoolExecutor`, which the simulator takes over
        thread = DaemonThreads(1, f"effactor-{THREAD}{cell.ref.path}")
        try:
            thread.start_thread()
        except RuntimeError as error:
            raise RuntimeError(
                f'{cell.full_path} has dispatcher="thread", but its thread cannot be started '
                f"({error}); to let all such actors share a bounded number of threads, write "
                'ActorSystem(dispatchers={"thread": 8}), and move the work of their `def` hooks '
                "into their handlers"
            ) from error
        self._own_executor = thread

    async def run_hook(self, cell: Cell, hook: Callable[[], object]) -> object:
        """Run a hook in the thread, and return what it returns."""
        if self._is_stuck:
            # This is `on_stopped`, which would wait for ever behind the handler.
            self._is_stuck = False
            self.end()
            self._start(cell)
        turn = ThreadTurn(cell, None)
        return await self._serve(turn, turn.run, hook)

    async def serve_run(self, run: ThreadRun) -> object:
        """Let the thread do a run, and return what `ThreadRun.work` returns."""
        return await self._serve(run, run.work)

    def was_just_used(self, cell: Cell) -> bool:
        """Return whether a handler has returned within the last `LINGER` seconds."""
        return cell.system.world.clock() - self._last_use < LINGER

    @override
    def _on_turn_end(self, turn: ThreadTurn) -> None:
        if isinstance(turn, ThreadRun):
            turn.close()
        if turn.envelope is not None:
            self._last_use = turn.cell.system.world.clock()

    @override
    def _on_abandoned(self, turn: ThreadTurn) -> None:
        if isinstance(turn, ThreadRun) and turn.envelope is None:
            return  # the thread was between two messages, and is about to return
        self._is_stuck = True
        super()._on_abandoned(turn)


def _def_hooks(actor: Actor[Any]) -> list[str]:
    """Return the names of the hooks that *actor* has written as a `def`."""
    return [name for name in _HOOKS if is_def_hook(getattr(actor, name), name)]


def _public_methods(cls: type[object]) -> list[str]:
    """Return the names of the public methods that *cls* adds to `Actor`."""
    names = (name for name, _ in getmembers_static(cls, isfunction))
    return [name for name in names if not name.startswith("_") and not hasattr(Actor, name)]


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
        # Unless the user replaces this pool, it serves only the actors whose handlers overlap.
        self._default_pool = Dispatcher(THREAD, default_threads)
        self._thread_pools: dict[str, Dispatcher] = {THREAD: self._default_pool}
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

    def find(self, name: str, cell: Cell, *, overlaps: bool = False) -> Dispatcher | None:
        """Return the thread pool called *name*, or None if *name* refers to host processes.

        *overlaps* says that the actor handles several messages at a time.
        """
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
        if behavior.plain or has_def_catch_all or may_block:
            return dispatcher
        methods = _public_methods(type(cell.actor))
        has_handler = bool(behavior.handled) or behavior.catch_all is not None
        has_def_hook = bool(_def_hooks(cell.actor))
        runs_hook = has_def_hook and self._gives_own_threads(name) and not overlaps
        # Public methods without any handler are more likely to lack their decorator.
        if runs_hook and (has_handler or not methods):
            return dispatcher
        if not has_handler:
            examples = f", such as {', '.join(methods)}" if methods else ""
            raise TypeError(
                f"spawn: {kind} has no handler; put @actormethod above each method that others "
                f"may call{examples}"
            )
        raise TypeError(
            f"spawn: dispatcher={quoted(name)} runs `def` handlers in threads, but {kind} has "
            "only `async def` handlers, which run on the event loop; write blocking handlers "
            "as `def`, or leave out dispatcher"
        )

    def give_own_thread(self, name: str, cell: Cell) -> None:
        """Start a thread for an actor that handles one message at a time, if *name* calls for it.

        Raises:
            RuntimeError: If the thread cannot be started.
            TypeError: If a `def` hook needs the thread, but the system shares such threads.
        """
        if self._gives_own_threads(name):
            cell.extras.own_thread = OwnThread(cell)
        elif name == THREAD and name not in self.hosts and (hooks := _def_hooks(cell.actor)):
            raise TypeError(
                f'spawn: {type(cell.actor).__name__} has dispatcher="thread" and `def {hooks[0]}`, '
                'but with ActorSystem(dispatchers={"thread": ...}) it has no thread of its own, so '
                "that hook would block the event loop; remove that setting, and give the actors "
                "that may share threads a dispatcher with another name; or write the hook as "
                "`async def`, if it does not block"
            )

    def _gives_own_threads(self, name: str) -> bool:
        is_replaced = THREAD in self.hosts or self._thread_pools[THREAD] is not self._default_pool
        return name == THREAD and not is_replaced

    def use_daemon_threads(self) -> None:
        """Prepare the shared pools for a shutdown that runs while the process exits."""
        for dispatcher in (*self._thread_pools.values(), self.for_free_thread):
            dispatcher.use_daemon_threads()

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
