"""The streamed reply of an ephemeral child: what `self.context.stream` returns for a class."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, final

from typing_extensions import override

from effactor.actors._ref import binding_of
from effactor.errors import AskTimeout
from effactor.programs._lifecycle import Join, Stop
from effactor.programs._operation import Operation
from effactor.programs._program import Always, FlatMap, Pure
from effactor.programs._resources import Ensure
from effactor.programs._structure import function_name
from effactor_interpreters.fibers.signals import SUSPENDED
from effactor_interpreters.runtime.context.ask import make, start
from effactor_interpreters.runtime.streamed_replies.early_exit import Iterated, on_its_thread

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from effactor.actors._actor import Actor
    from effactor.actors._ref import ActorRef, Binding, StopManner
    from effactor.programs._program import Program
    from effactor.programs._sending import AskEphemeral
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.actors.cell import Cell

    RunAs = Callable[[Cell, Program[Any, Any]], Coroutine[Any, Any, Any]]


@final
class StartChild(Operation[None, Any]):
    """Start the ephemeral child of a stream; a start that fails is a failure."""

    __slots__ = ("actor", "ask", "ref")

    def __init__(self, ask: AskEphemeral[Any, Any]) -> None:
        self.actor: Callable[[], Actor[Any]] = ask.actor
        self.ask: AskEphemeral[Any, Any] = ask  # what follows
        self.ref: ActorRef[Any] | None = None  # from when it is made

    @override
    def describe(self) -> str:
        return f"spawn {function_name(self.actor)} for one message"


def start_child(operation: StartChild, fiber: Fiber) -> Any:
    """Start the child of a stream: what `StartChild` means."""
    ask = operation.ask
    cell = make(fiber.owner, ask.actor, ask.name, ask.message)
    operation.ref = cell.ref
    if not cell.starting:
        return None
    start(fiber, cell, ask.message, ask.time_limit)
    return SUSPENDED


class ChildStream(Iterated[Any]):
    """The items that an ephemeral child yields for one message.

    The child starts when the first item is asked for. It has stopped when the last item was
    taken, when an error is raised, and when `aclose` or `async with` is over; leaving the
    loop by `break` stops it at once, without waiting for its end.
    """

    def __init__(self, cell: Cell, ask: AskEphemeral[Any, Any], ahead: int, run_as: RunAs) -> None:
        super().__init__()
        self._cell = cell  # the parent
        self._child = StartChild(ask)
        self._ahead = ahead  # how many items its handler may be ahead
        self._run_as = run_as  # runs a program as the parent
        self._items: Any = None
        self._starting = False
        self._over = False
        self._left = False

    @override
    async def __anext__(self) -> Any:
        """Wait for the next item.

        Raises:
            AskFailed: Or what the handler raised, after the items that came before.
            RuntimeError: If another task is starting the child.
        """
        if self._over:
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
            # After what it has raised the child may be ending by itself: its on_stopped must
            # not be cut short.
            started = self._items
            is_left = type(error) is AskTimeout if started is None else started.is_left
            await self._end("now" if is_left else "graceful")
            raise
        except BaseException:  # a cancellation
            await self._end("now")
            raise

    async def _start(self) -> Any:
        if self._starting:
            raise RuntimeError(
                "context.stream: the child is still starting; share the stream after its first item"
            )
        self._starting = True
        child = self._child
        # Interrupted, it leaves the child to `_end`.
        await self._run_as(self._cell, child)
        assert child.ref is not None  # or the start had raised
        bound: Binding = binding_of(child.ref)
        ask = child.ask
        self._items = bound.ask_stream(ask.message, ask.time_limit, self._ahead, ask.options)
        return self._items

    @override
    async def aclose(self) -> None:
        """Leave the stream; the child is interrupted at once, and has stopped after this."""
        await self._end("now")

    async def _end(self, mode: StopManner) -> None:
        self._over = True
        if mode == "now" and self._items is not None:
            self._items.close()
        child = self._child.ref
        if child is not None:
            # A finaliser: a program that is cancelled meanwhile still waits for the child's end.
            ending: Program[Any] = Join(child)
            if not self._left:
                ending = FlatMap(Stop(child, mode), Always(Join(child)))
            await self._run_as(self._cell, Ensure(Pure(None), ending))

    @override
    def _forgotten(self) -> None:
        """Stop the child if it still runs, from any thread."""
        child = self._child.ref
        if self._over or self._left or child is None or self._cell.system.loop.is_closed():
            return
        self._left = True  # a second time it would cut short how the child ends
        on_its_thread(self._cell.system, _stop, self._cell, child)


def _stop(parent: Cell, child: ActorRef[Any]) -> None:
    cell = parent.system.find(child)
    if cell is not None:
        parent.system.stop_cell(cell, "now")
