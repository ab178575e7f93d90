"""`EphemeralActor`: an actor that a library starts for one request, and stops afterwards."""

from asyncio import Future
from collections.abc import AsyncIterator, Callable
from math import inf
from typing import Any, Protocol, final

from effactor.actors._actor import Actor
from effactor.actors._ref import HowToStop
from effactor_interpreters.runtime.actors.spawning import create, start_cell
from effactor_interpreters.runtime.asking.reply_consumers import ask_stream, call_on_system_thread
from effactor_interpreters.runtime.lifecycle.join import join, when_stopped
from effactor_interpreters.runtime.lifecycle.start_and_stop import stop_cell
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.closed_mailbox import stopped_error
from effactor_interpreters.runtime.state.replies import START_OF, Wait, outcome, reject, settle
from effactor_interpreters.runtime.system.actor_system import ActorSystem, system_of


class StreamedAnswer(Protocol):
    """The actor's streamed reply. The request is sent when the first item is read."""

    def __aiter__(self) -> AsyncIterator[Any]: ...

    async def __anext__(self) -> Any:
        """Wait for the next item. If the handler failed, raise its error after the last item."""

    @property
    def is_ended(self) -> bool:
        """Whether the handler has finished. There may still be unread items."""
        ...

    @property
    def is_closed(self) -> bool:
        """Whether the reader has closed the stream, which cancels the handler."""
        ...

    def remove_buffer_limit(self) -> None:
        """Remove the buffer limit, because the caller will read only after the handler ends."""

    def close(self) -> None:
        """Take no more items, and interrupt the handler if it still runs."""


@final
class EphemeralActor:
    """An actor without a parent that answers one request, and is not restarted after a failure.

    Unlike an actor of `ActorSystem.spawn`, it can be stopped while it starts.

    Attributes:
        answer: None until the actor has started.
    """

    def __init__(self, actor_system: ActorSystem, name: str) -> None:
        self.answer: StreamedAnswer | None = None
        self._system = system_of(actor_system)
        self._name = name
        self._cell: Cell | None = None
        self._is_interrupted = False
        # The callers that are waiting for `start` to finish. None unless the actor is starting.
        self._start_waiters: list[Future[None] | Wait] | None = None
        # Used to wait until an earlier actor with the same name has stopped.
        self._name_waiter: Future[None] | Wait | None = None

    @property
    def exists(self) -> bool:
        """Whether the actor has been created. It may still be starting, or have stopped."""
        return self._cell is not None

    @property
    def is_starting(self) -> bool:
        """Whether a call of `start` is under way."""
        return self._start_waiters is not None

    @property
    def has_work_elsewhere(self) -> bool:
        """Whether the actor has children or runs in another process."""
        cell = self._cell
        if cell is None:
            return False
        return bool(cell.children) or hasattr(cell.actor, "__effactor_placed__")

    # ------------------------------------------------------------ starting the actor

    async def start(
        self, factory: Callable[[], Actor[Any]], request: object, *, ahead: int, with_events: bool
    ) -> None:
        """Create the actor, wait for its `on_started`, and set `answer`.

        If an earlier ephemeral actor still has the same name, first wait for it to stop.

        Args:
            factory: Returns the actor.
            request: The message that it answers.
            ahead: How many items the actor may produce ahead of the reader.
            with_events: Whether an agent streams its task's events as well as the result.

        Raises:
            ActorStopped: If it is interrupted while it waits for its name.
            NameTaken: If an actor that is not ephemeral has the name.
        """
        waiters: list[Future[None] | Wait] = []
        self._start_waiters = waiters
        try:
            await self._wait_for_name(request)
            cell = create(self._system, None, factory, self._name, is_ephemeral=True)
            cell.extras.ephemeral = True
            self._cell = cell
            if cell.starting:
                await start_cell(cell)
            self.answer = ask_stream(cell, request, inf, ahead, None, follows=with_events)
        except Exception as error:
            for waiter in waiters:
                reject(waiter, error)
            raise
        finally:
            self._start_waiters = None
            for waiter in waiters:
                settle(waiter)

    async def wait_for_start(self) -> None:
        """Wait for a running call of `start`, if any. If that call fails, raise the same error."""
        if self._start_waiters is not None:
            waiter = self._new_waiter()
            self._start_waiters.append(waiter)
            await outcome(waiter)

    async def _wait_for_name(self, request: object) -> None:
        predecessor = self._system.cells.get(f"/{self._name}")
        if predecessor is None or not predecessor.extras.ephemeral:
            return
        self._name_waiter = self._new_waiter()
        when_stopped(predecessor, self._name_waiter)
        await outcome(self._name_waiter)
        if self._is_interrupted:
            raise stopped_error(predecessor, request)

    def _new_waiter(self) -> Future[None] | Wait:
        """Return a future to wait on. In a handler, return a `Wait`, which detects deadlocks."""
        if self._system.current_cell() is not None:
            return Wait(self._system.cells.get(f"/{self._name}"), START_OF)
        future: Future[None] = self._system.loop.create_future()
        return future

    # ------------------------------------------------------------ stopping the actor

    def stop(self, mode: HowToStop) -> None:
        """Ask the actor to stop, if it exists."""
        if self._cell is not None:
            stop_cell(self._cell, mode)

    def interrupt(self) -> None:
        """Stop the actor immediately.

        If `start` is still waiting to create it, make `start` fail.
        """
        self._is_interrupted = True
        settle(self._name_waiter)
        self.stop("now")

    def stop_threadsafe(self) -> None:
        """Stop the actor immediately, from any thread. Do nothing if its event loop is closed."""
        if self._cell is not None and not self._system.loop.is_closed():
            call_on_system_thread(self._system, stop_cell, self._cell, "now")

    async def join(self) -> None:
        """Wait until the actor has stopped, if it exists."""
        if self._cell is not None:
            await join(self._cell)
