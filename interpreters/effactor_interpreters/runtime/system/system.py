"""`System`: the state of an actor system as the runtime sees it; users get its `ActorSystem`."""

from __future__ import annotations

import asyncio
import math
import os
import re
import sys
from contextvars import Context, ContextVar, copy_context
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final, cast

from typing_extensions import override

from effactor._arguments import check_type, count, seconds, waiting_time
from effactor._quoting import quoted
from effactor.actors._supervision import a_strategy
from effactor.topics._broker import Broker
from effactor_interpreters.fibers.carrying import Carrier, with_spans
from effactor_interpreters.fibers.coordination import Contents
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.runtime.actors.cell import Cell
from effactor_interpreters.runtime.dispatch.dispatchers import Dispatchers
from effactor_interpreters.runtime.lifecycle.instance import DEFAULT_STRATEGY
from effactor_interpreters.runtime.system.event_stream import Events
from effactor_interpreters.runtime.system.operations import OPERATIONS, REACTIONS
from effactor_interpreters.runtime.system.registry import NAMELESS, Registry
from effactor_interpreters.runtime.system.timers import Timers
from effactor_interpreters.runtime.topics.subscriptions import Subscriptions

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection, Mapping
    from concurrent.futures import Executor

    from effactor.actors._ref import ActorRef
    from effactor.actors._supervision import SupervisorStrategy
    from effactor_interpreters.fibers.spans import Tracer
    from effactor_interpreters.hosts.seam import Hosts
    from effactor_interpreters.runtime.scheduling.run import Run
    from effactor_interpreters.runtime.system.actor_system import ActorSystem
    from effactor_interpreters.runtime.system.metrics import Metrics
    from effactor_interpreters.runtime.virtual.activation import Activations
    from effactor_interpreters.runtime.virtual.registry import VirtualActorRegistry
    from effactor_interpreters.runtime.world import Store, World
    from effactor_interpreters.storage.database import Database
    from effactor_interpreters.storage.values import Values

_SERVER: Final = re.compile(r"(?i)://|^\s*postgres[\w+]*:|password\s*=")
"""What is meant for a server, even if it is misspelled. It may have a password."""
_HERE: ContextVar[System | None] = ContextVar("effactor_system", default=None)
"""The system of the innermost `async with`."""


def world_here(*, inline: bool = True) -> World:
    """Return the default world: the simulated one in a scenario, otherwise the live one.

    Without *inline* no idle actor handles asks on the sender's stack.
    """
    try:
        simulated: World | None = getattr(asyncio.get_running_loop(), "effactor_world", None)
    except RuntimeError:
        simulated = None
    if simulated is not None:
        return simulated
    # The one place where the runtime names a world: users write ActorSystem("bank")
    # and mean the live one.
    from effactor_interpreters.live.world import LiveWorld

    return LiveWorld(inline=inline)


class System(Registry):
    """What the cells of one actor system share."""

    def __init__(
        self,
        public: ActorSystem,
        name: str | None,
        world: World | None,
        strategy: SupervisorStrategy = DEFAULT_STRATEGY,
        ask_timeout: float | None = None,
        dispatchers: Mapping[str, int | Executor | Hosts] | None = None,
        slow: float | None = None,
        dead_letters: int = 1000,
        dead_letter_bytes: int = 1_000_000,
        broker: Broker | None = None,
        store: str | os.PathLike[str] | None = None,
        renames: Mapping[str, type[Any]] | None = None,
        propagate: Collection[ContextVar[Any]] = (),
    ) -> None:
        is_text = name is None or isinstance(name, str)  # pyright: ignore[reportUnnecessaryIsInstance]
        if not is_text or name == "" or "/" in (name or ""):
            raise ValueError(
                f"ActorSystem: name must be a string without slashes, got {quoted(name)}"
            )
        a_strategy("ActorSystem: strategy", strategy)
        if world is None:
            world = world_here()
        count("ActorSystem", "dead_letters", dead_letters, 0, most=sys.maxsize)
        count("ActorSystem", "dead_letter_bytes", dead_letter_bytes, 0)
        called = NAMELESS if name is None else name
        super().__init__(called, world, strategy, dead_letters, dead_letter_bytes)
        self.public: ActorSystem = public
        self.is_nameless: bool = name is None
        waiting_time("ActorSystem", ask_timeout, "ask_timeout")
        self.ask_timeout: float | None = None if ask_timeout == math.inf else ask_timeout
        self.slow: float | None = seconds("ActorSystem", "slow", slow)
        self.dispatchers: Dispatchers = Dispatchers(dispatchers)
        self.events: Events = Events(self)
        self.runs: dict[Run, None] = {}
        self.coordination: Contents = Contents()
        self.timers: Timers = Timers()
        self.table: dict[type[Any], Callable[[Any, Fiber], Any]] = OPERATIONS
        self.reactions = REACTIONS
        self.virtual_actors: VirtualActorRegistry | None = None
        if broker is not None and not isinstance(broker, Broker):  # pyright: ignore[reportUnnecessaryIsInstance]
            made = f"; write {broker.__name__}()" if isinstance(broker, type) else ""
            made = "; write RedisBroker(url)" if isinstance(broker, str) else made
            raise TypeError(f"ActorSystem: broker must be a Broker, got {quoted(broker)}{made}")
        self.given_broker = broker
        self._outer: System | None = None
        self.subscriptions: Subscriptions | None = None
        self.databases: dict[str, Store] = {}  # closed at the end of its shutdown
        self.renames = renames
        if renames is not None:
            _ = self.values  # which checks them
        self.metrics: Metrics | None = None
        self.run_counters: list[Callable[[], Awaitable[dict[str, int]]]] = []  # of open `Durable`s
        self.stores_before: list[Store | None] = []  # one for each open `Durable`
        self.late_store: str | None = None  # of a simulation: it is opened at its first use
        self.carrier = Carrier(propagate)
        self.trace_with(None)
        if store is not None:
            self.store = self.store_at("ActorSystem", store)

    def trace_with(self, tracer: Tracer | None) -> None:
        """Make spans with a tracer from now on; or none."""
        carrier = self.carrier
        carrier.tracer = tracer
        self.new_fiber: Callable[[Any, Any], Fiber] = self._carrying_fiber if carrier else Fiber
        self.new_context: Callable[[], Context] = carrier.without if carrier else copy_context
        self.events.changed()
        if carrier and self.subscriptions is not None:
            self.subscriptions.broker.carrier = carrier

    def _carrying_fiber(self, table: Any, owner: Any) -> Fiber:
        table = table if self.carrier.tracer is None else with_spans(table, self.carrier.tracer)
        # A run would change its context at its first wait, and so break the tokens of its blocks.
        context = None if isinstance(owner, Cell) else copy_context()
        return self.carrier.fiber(table, owner, context=context)

    @cached_property
    def store(self) -> Store | None:
        """Where persistent actors that start now keep their states."""
        path = self.late_store
        return None if path is None else self.store_at("ActorSystem", path)

    @cached_property
    def activations(self) -> Activations:
        """Its virtual actors."""
        from effactor_interpreters.runtime.virtual import activation

        return activation.Activations(self)

    @cached_property
    def values(self) -> Values:
        """Encodes what this system stores."""
        from effactor_interpreters.storage import values

        return values.Values(self.renames)

    def database(self, where: str, argument: str, path: str | os.PathLike[str]) -> Database:
        """Open a file once, so that its actors and its runs share their commits."""
        if str(path) in {"", ":memory:"} or _SERVER.search(str(path)):
            raise ValueError(f'{where}: {argument} must be the path of a file, such as "shop.db"')
        check_type(where, argument, path, str | os.PathLike, "the path of a file")
        name = os.path.normpath(path)
        if name not in self.databases:
            self.databases[name] = self.world.database(name)
        return cast("Database", self.databases[name])  # the keys of the others are URLs

    def store_at(self, where: str, path: str | os.PathLike[str]) -> Store:
        """Open a store of persistent actors: a file, or a database of Postgres."""
        from effactor_interpreters.live.world import LiveWorld
        from effactor_interpreters.storage import postgres

        if not _SERVER.search(url := str(path)):
            return self.database(where, "store", path)
        if not isinstance(self.world, LiveWorld):  # a simulation has no servers
            return self.world.database(postgres.name_of(where, url))
        return self.databases.setdefault(url, postgres.Postgres(where, url))

    @override
    def __repr__(self) -> str:
        state = "closing" if self.closing else "open"
        return f"<ActorSystem {self.name!r}, {len(self.cells)} actors, {state}>"

    @override
    def bind(self) -> None:
        is_new = self.loop is None
        super().bind()
        if is_new and self.given_broker is not None:
            _ = self.topics  # from now on other processes reach it

    @property
    @override
    def topics(self) -> Subscriptions:
        if self.subscriptions is None:
            self.bind()  # which makes them if a broker was given
            self.subscriptions = self.subscriptions or Subscriptions(self, self.given_broker)
        return self.subscriptions

    async def look_up(self, path: str) -> ActorRef[Any]:
        """Find a running actor by its address for other processes."""
        cell = self.local(path)
        return cell.ref if cell else await self.topics.remote_for(path).lookup(self, path)

    def forget_run(self, run: Run) -> None:
        """Take a run out that has ended."""
        del self.runs[run]
        if self.closing and not self.runs:
            self.ending.advance()

    @staticmethod
    def here(where: str) -> System:
        """Return the system of the current handler, or of the innermost `async with`."""
        task: Any = asyncio.current_task()
        system: System | None = task.system if isinstance(task, Cell) else _HERE.get()
        if system is None:
            raise RuntimeError(
                f'{where}: there is no current actor system; write the loop inside of "async with '
                'ActorSystem()", or write "async for item in system.items(stream)"'
            )
        return system

    def enter(self) -> None:
        """Attach the system to the running loop, and let `here` return it."""
        super().bind()  # not its broker: if that refuses, the system is to be shut down
        self._outer = _HERE.get()
        _HERE.set(self)

    def leave(self) -> None:
        """Let `here` return what it did before `enter`."""
        _HERE.set(self._outer)
