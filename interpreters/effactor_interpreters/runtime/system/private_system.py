"""Private systems: one for each actor that is started by `actor.start()`, and ends with it."""

import asyncio
from typing import override

from effactor._internal.quoting import quoted
from effactor.actors._actor import Actor
from effactor.actors._checks import check_spawn
from effactor.actors._ref import ActorRef
from effactor.actors._spawn_options import DEFAULT, Props
from effactor.actors._supervision import Directive, OneForOneStrategy, SupervisorStrategy
from effactor_interpreters.runtime.actors.spawning import create, start_cell
from effactor_interpreters.runtime.lifecycle.start_and_stop import stop_cell
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.state.system_messages import StopRequest
from effactor_interpreters.runtime.system.actor_system import wrap_in_actor_system
from effactor_interpreters.runtime.system.assembly import (
    WIRING,
    attach_standard_parts,
    default_world,
)
from effactor_interpreters.runtime.threads.dispatchers import dispatchers_of
from effactor_interpreters.runtime.threads.thread_calls import ThreadCalls

_CANNOT_RESTART = (
    "%s stops because it raised %s; an actor that was started with start() cannot restart"
)


class PrivateSystem(System):
    """A system for one root actor and everything that it starts. It ends when that actor stops.

    The user supplied the root as an instance, which we cannot recreate, so a failure stops it. All
    other actors are supervised as usual.
    """

    def __init__(self) -> None:
        # Queue all asks instead of calling handlers directly, so that the system needs only one
        # driver. A program may have many private systems.
        world = default_world(inline=False)
        self._number: int = world.names.private()
        super().__init__(f"private-{self._number}", world, WIRING)
        attach_standard_parts(self)
        wrap_in_actor_system(self)
        self.is_private: bool = True
        # Actors in two private systems may have the same path. This number keeps their refs
        # distinct.
        self.incarnation: int = self._number
        self._root: Cell | None = None
        self._root_strategy = OneForOneStrategy(decider=self._decide_to_stop)

    async def start[M](self, actor: Actor[M], name: str | None, how: Props) -> ActorRef[M]:
        """Start the actor; the system ends if that fails."""

        def make() -> Actor[M]:
            return actor

        try:
            self.bind()
            root = create(self, None, make, name, how)
            self._root = root
            if root.starting:
                await start_cell(root)
            return root.ref
        except BaseException:
            # Clean up after a cancellation too, because the caller never gets a ref to stop the
            # actor with.
            if self._root is not None:
                stop_cell(self._root, "now")
            else:
                self.refuse_new_actors()
            raise

    @override
    def number(self, name: str) -> str:
        if self._root is None:  # the root actor does not exist yet, so this name is for it
            return f"{name}#p{self._number}"
        return super().number(name)

    @override
    def strategy_for(self, cell: Cell, message: object) -> SupervisorStrategy:
        if cell is self._root:
            return self._root_strategy
        return super().strategy_for(cell, message)

    def _decide_to_stop(self, error: BaseException) -> Directive:
        if self._root is not None:
            self.log.error(_CANNOT_RESTART, self._root.full_path, quoted(error))
        return Directive.STOP

    @override
    def forget(self, cell: Cell) -> None:
        super().forget(cell)
        if not self.cells:
            dispatchers_of(self).on_closed()
            thread_calls = self.parts.find(ThreadCalls)
            if thread_calls is not None:
                thread_calls.on_closed()
        if cell is not self._root:
            return
        # The root actor has stopped, so end all other programs, timers and actors in its system.
        self.refuse_new_actors()
        for run in list(self.runs):
            run.fiber.interrupt()
        self.timers.end(None)
        for other in list(self.cells.values()):
            if other.parent is None:
                self.world.deliver(other, StopRequest("graceful", cell.full_path))


async def start[M](actor: Actor[M], name: str | None = None, how: Props = DEFAULT) -> ActorRef[M]:
    """Start an existing actor instance in a private system. Return its ref after `on_started`."""
    kind = type(actor).__name__
    cell = getattr(actor, "_cell", None)
    if isinstance(cell, Cell):
        state = "already runs" if cell.is_alive else "has stopped and cannot start again"
        raise RuntimeError(  # noqa: TRY004 - its type is right
            f"start: this {kind} {state} ({cell.full_path}); create a new {kind}(...)"
        )
    check_spawn("start", lambda: actor, name)
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        raise RuntimeError(
            f"start: there is no running event loop; write await {kind}(...).start() in a "
            "coroutine that asyncio.run runs"
        ) from None
    return await PrivateSystem().start(actor, name, how)


start.__qualname__ = "Actor.start"  # for the warning about a missing `await`
