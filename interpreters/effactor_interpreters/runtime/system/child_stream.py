"""`context.stream` with the class of an actor: an ephemeral child that lives for one stream."""

from collections.abc import Callable
from typing import Any, cast, final, override

from effactor.actors._actor import Actor
from effactor.actors._ask_tell_stop import AskEphemeral, Stop
from effactor.actors._errors import AskTimeout
from effactor.actors._ref import ActorRef, HowToStop
from effactor.actors._spawn_join_watch import Join
from effactor.programs._operation import Operation
from effactor.programs._program import Always, Ensure, FlatMap, Program, Pure
from effactor.programs._structure import factory_name
from effactor.streams._iterated import Iterated
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.runtime.actors.ephemeral_ask import create_ephemeral, start_ephemeral
from effactor_interpreters.runtime.asking.reply_consumers import (
    ReplyStream,
    call_on_system_thread,
)
from effactor_interpreters.runtime.lifecycle.start_and_stop import stop_cell
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.runs import Sender
from effactor_interpreters.runtime.system.run_free import run_as_actor


@final
class StartChild(Operation[None, Any]):
    """Starts the child that will produce a stream. If the start fails, this operation fails."""

    __slots__ = ("actor", "ask", "ref")

    def __init__(self, ask: AskEphemeral[Any, Any]) -> None:
        self.actor: Callable[[], Actor[Any]] = ask.actor
        self.ask: AskEphemeral[Any, Any] = ask  # sent once the child has started
        self.ref: ActorRef[Any] | None = None  # set once the child has been created

    @override
    def describe(self) -> str:
        return f"spawn {factory_name(self.actor)} for one message"


def start_child(operation: StartChild, fiber: Fiber[Sender]) -> object:
    """Run the `StartChild` operation."""
    ask = operation.ask
    cell = create_ephemeral(fiber.owner, ask.actor, ask.name, ask.message)
    operation.ref = cell.ref
    if not cell.starting:
        return None
    return start_ephemeral(fiber, cell, ask.message, ask.time_limit)


class ChildStream(Iterated[Any]):
    """The items that an ephemeral child yields for one message.

    The child starts when the first item is requested. We stop the child and wait for it after the
    last item, after an error, and in `aclose` or at the end of `async with`. A `break` stops the
    child too, but does not wait for it.
    """

    def __init__(self, cell: Cell, ask: AskEphemeral[Any, Any], ahead: int) -> None:
        super().__init__()
        self._parent = cell
        self._start_child = StartChild(ask)
        self._ahead = ahead  # how many items the child may produce ahead of the consumer
        self._items: ReplyStream | None = None  # set once the child has started
        self._is_starting = False
        self._is_over = False
        # Whether we stopped the child because the consumer left its `async for` loop early.
        self._is_abandoned = False

    @override
    async def __anext__(self) -> Any:
        """Wait for the next item.

        Raises:
            Exception: `AskFailed` or the handler's own exception, after all earlier items.
            RuntimeError: If another task is starting the child.
        """
        if self._is_over:
            raise StopAsyncIteration
        try:
            items = self._items
            if items is None:
                items = await self._start()
            return await items.__anext__()
        except StopAsyncIteration:
            await self._end("graceful")
            raise
        except Exception as error:
            # If the child raised this error, it may already be stopping. Stop it gracefully then,
            # so that its `on_stopped` is not interrupted.
            await self._end("now" if self._is_interrupted(error) else "graceful")
            raise
        except BaseException:  # usually `CancelledError`
            await self._end("now")
            raise

    def _is_interrupted(self, error: Exception) -> bool:
        """Return whether *error* came from the consumer's side, for example from a timeout."""
        if self._items is None:
            return type(error) is AskTimeout
        return self._items.is_closed

    async def _start(self) -> ReplyStream:
        if self._is_starting:
            raise RuntimeError(
                "context.stream: the child is still starting; share the stream after its first item"
            )
        self._is_starting = True
        start = self._start_child
        # If this is interrupted, `_end` stops the child.
        await run_as_actor(self._parent, start)
        assert start.ref is not None  # otherwise the start would have raised
        ask = start.ask
        items = start.ref._binding.ask_stream(ask.message, ask.time_limit, self._ahead, ask.options)
        self._items = cast("ReplyStream", items)
        return self._items

    @override
    async def aclose(self) -> None:
        """Close the stream, interrupt the child, and wait until it has stopped."""
        await self._end("now")

    async def _end(self, mode: HowToStop) -> None:
        self._is_over = True
        if mode == "now" and self._items is not None:
            self._items.close()
        child = self._start_child.ref
        if child is not None:
            # Run this as cleanup, so that we wait for the child to stop even if we are cancelled.
            ending: Program[Any] = Join(child)
            if not self._is_abandoned:
                ending = FlatMap(Stop(child, mode), Always(Join(child)))
            await run_as_actor(self._parent, Ensure(Pure(None), ending))

    @override
    def _on_abandoned(self) -> None:
        """Stop the child if it is still running. This can be called from any thread."""
        child = self._start_child.ref
        if (
            self._is_over
            or self._is_abandoned
            or child is None
            or self._parent.system.loop.is_closed()
        ):
            return
        # Remember not to stop the child twice. A second stop request would interrupt its cleanup.
        self._is_abandoned = True
        call_on_system_thread(self._parent.system, stop_cell, child._binding, "now")
