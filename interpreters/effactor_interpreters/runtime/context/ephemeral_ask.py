"""Ephemeral actors: started for one ask or streamed reply, and stopped when that is over.

An ephemeral actor that fails is stopped, whatever its parent's strategy says: the ask carries
the failure, and a new instance would never receive a message.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any, final

from typing_extensions import override

from effactor._quoting import quoted
from effactor.actors._ref import ActorRef, binding_of
from effactor.errors import AskFailed, AskTimeout, HandlerFailed
from effactor.programs._exits import Died, FailedWith, Interrupted, Succeeded
from effactor.programs._lifecycle import Join, Stop
from effactor.programs._operation import Operation
from effactor.programs._program import Always, FlatMap, Pure
from effactor.programs._resources import Ensure
from effactor.programs._sending import Ask, AskEphemeral
from effactor.programs._structure import function_name
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.parallel import foretell
from effactor_interpreters.fibers.signals import (
    DEFECT,
    FAILURE,
    FATAL,
    INTERRUPT,
    SUCCESS,
    SUSPENDED,
    OperationFailed,
)
from effactor_interpreters.runtime.asking.ask import expire
from effactor_interpreters.runtime.lifecycle.termination import when_stopped
from effactor_interpreters.runtime.messages import replies
from effactor_interpreters.runtime.messages.envelope import Question
from effactor_interpreters.runtime.messages.system_messages import START
from effactor_interpreters.runtime.scheduling.states import STOPPED
from effactor_interpreters.runtime.streamed_replies.consumer import Iterated, on_its_thread

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Iterable, Sequence

    from effactor.actors._actor import Actor
    from effactor.actors._ref import Binding, StopManner
    from effactor.programs._exits import Exit
    from effactor.programs._program import Program
    from effactor_interpreters.fibers.fiber import Deadline
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.messages.replies import Link
    from effactor_interpreters.runtime.system.system import System

    RunAs = Callable[[Cell, Program[Any, Any]], Coroutine[Any, Any, Any]]


class Input:
    """An input for an actor that has yet to be made: only then is it known what it takes."""

    __slots__ = ("given",)

    def __init__(self, given: Any) -> None:
        self.given: Any = given

    def message_for(self, actor: object) -> Any:
        """Return the message for the actor that was made."""
        wrap = getattr(actor, "message_of", None)
        return self.given if wrap is None else wrap(self.given)

    @override
    def __repr__(self) -> str:
        return quoted(self.given)


def messages_for(system: System, target: Any, inputs: Iterable[Any]) -> Iterable[Any]:
    """Make messages of plain inputs, for a target whose class of actors says how.

    For a function that makes an actor they are `Input`s.
    """
    kind = target
    if isinstance(target, str):
        target = ActorRef.at(target)
    if target.__class__ is ActorRef:
        cell = system.find(target)
        kind = None if cell is None else type(cell.actor)
    elif not isinstance(target, type):
        return map(Input, inputs)
    wrap = getattr(kind, "message_of", None)
    return inputs if wrap is None else map(wrap, inputs)


def make(owner: Any, actor: Callable[[], Any], name: str | None, message: Any) -> Cell:
    """Make an ephemeral actor for a message: a child of *owner*, unless that is a run.

    It has yet to start. If it cannot be made, that is a failure, so that a race goes on without it.
    """
    parent: Cell | None = getattr(owner, "front", None)  # a run has none
    try:
        cell: Cell = owner.system.create(parent, actor, name)
    except FATAL:
        raise
    except AskFailed as error:
        raise OperationFailed(error) from None
    except BaseException as error:
        raise OperationFailed(HandlerFailed(owner.full_path, message, error)) from None
    cell.cold_state.ephemeral = True
    return cell


class Starting(replies.FiberWait):
    """Waits for the `on_started` of an ephemeral actor: what that raises is a failure."""

    __slots__ = ("about",)

    def __init__(self, fiber: Fiber, target: Cell, about: Any) -> None:
        super().__init__(fiber, target, replies.START_OF)
        self.about: Any = about  # the message that the actor is for

    @override
    def handler_failed(self, error: BaseException) -> None:
        """Fail with what `on_started` raised."""
        if not isinstance(error, HandlerFailed):  # of its own, if it was cancelled
            error = HandlerFailed(self.target.full_path, self.about, error)
        self.set_exception(error)


def start(fiber: Fiber, cell: Cell, about: Any, limit: float | None) -> Any:
    """Run the `on_started` of an ephemeral actor; *fiber* waits for it, *limit* seconds at most."""
    world = cell.system.world
    wait = Starting(fiber, cell, about)
    fiber.wait(wait)
    if limit is not None and limit != math.inf and not wait.done():
        what = f"timeout of the start of {cell.ref.path}"
        wait.timer = world.call_later(limit, expire(wait, cell, replies.START_OF, limit), what)
    world.deliver(cell, Question((START, wait)))
    return SUSPENDED


class EphemeralAsk(Fiber):
    """One ask of an ephemeral actor, from its start to its end.

    A fiber that runs nothing else, and whose steps are methods: the actor starts, replies,
    and ends. It is a branch of the program, or the program's own fiber waits for it as for
    one: so an interrupt finds it.
    """

    __slots__ = ("_begun", "_cell", "_ending", "_next", "node", "performer")

    def __init__(
        self,
        node: AskEphemeral[Any, Any],
        owner: Any,
        asker: Fiber | None,
        parent: Fiber | None,
        cell: Cell | None = None,
    ) -> None:
        """Begin.

        *asker* is the fiber that performs the operation, or that waits for its branch; None for a
        handler that is no program. *parent* is the fiber whose branch that is; None if nothing
        else runs beside it. *cell* is the actor, if it has been asked at once and goes on.
        """
        super().__init__(owner.system.table, owner)
        self.node: AskEphemeral[Any, Any] = node
        self.parent: Fiber | None = parent
        if asker is not None:
            self.within: tuple[str, ...] = asker.within
            if not asker.masked:
                self.deadline: Deadline | None = asker.deadline
        self.performer: Fiber | None = None  # who goes on with the outcome; None for a branch
        self._begun: float | None = None
        self._ending: Exit[Any, Any] | None = None
        self._next: Callable[[int, Any], Exit[Any, Any] | None] = self._started
        self._cell: Cell
        if cell is not None:
            cell.cold_state.ephemeral = True
            self._cell = cell
            self._next = self.replied

    def set_out(self) -> Exit[Any, Any] | None:
        """Make the actor and ask it, on the stack of the fiber that performs the operation.

        Returns how it ended, or None if it waits.
        """
        node = self.node
        message, limit = node.message, node.time_limit
        if type(message) is Input:
            cell = self._cell = make(self.owner, node.actor, node.name, message.given)
            message = message.message_for(cell.actor)
            self.node = AskEphemeral(node.actor, message, limit, node.options, node.name)
        else:
            cell = self._cell = make(self.owner, node.actor, node.name, message)
        if not cell.starting:
            return self._ask(limit)
        if limit is not None and limit != math.inf:
            self._begun = self.owner.clock()
        self._next = cell.system.carrier.bound(self._started)
        start(self, cell, message, limit)
        return None

    @override
    def turn(self) -> Exit[Any, Any] | None:
        """Take the next step."""
        if self.outcome is not None:
            return self.outcome
        kind, value = self._resumption
        if self.interrupted and not self.masked:
            kind, value = INTERRUPT, None
        try:
            return self._next(kind, value)
        except FATAL as fatal:
            self.die(fatal)
            raise

    def _started(self, kind: int, value: Any) -> Exit[Any, Any] | None:
        if kind != SUCCESS:
            return self.replied(kind, value)
        left = self.node.time_limit
        if left is not None and self._begun is not None:
            left = max(0.0, left - (self.owner.clock() - self._begun))
        return self._ask(left)

    def _ask(self, left: float | None) -> Exit[Any, Any] | None:
        node = self.node
        self._next = self.replied
        try:
            ask = Ask[Any, Any](self._cell.ref, node.message, left, node.options)
            answer = self.table[Ask](ask, self)
        except OperationFailed as failure:
            return self.replied(FAILURE, failure.error)
        except FATAL:
            raise
        except BaseException as defect:  # a deadlock
            return self.replied(DEFECT, defect)
        return None if answer is SUSPENDED else self.replied(SUCCESS, answer)

    def replied(self, kind: int, value: Any) -> Exit[Any, Any] | None:
        """Take the step after the reply, or after what came instead of it: a failure or defect.

        Returns how it ended, or None if it waits.
        """
        if kind == SUCCESS:
            return self._leave(Succeeded(value), "graceful")
        if kind == FAILURE:
            if type(value) is not AskTimeout:
                # The actor may be ending by itself, and its on_stopped must not be cut short.
                return self._leave(FailedWith(value), "graceful")
            limit = self.node.time_limit
            if limit is not None and self._begun is not None:
                value = AskTimeout(value.target, self.node.message, limit)  # not what was left
            return self._leave(FailedWith(value), "now")
        return self._leave(Died(value) if kind == DEFECT else Interrupted(), "now")

    def _leave(self, ending: Exit[Any, Any], mode: StopManner) -> Exit[Any, Any] | None:
        """Have the actor stop, and wait for that: no interrupt shortens it any more."""
        cell = self._cell
        self.masked = 1
        self._ending = ending
        self._next = self._left
        cell.system.stop_cell(cell, mode)
        if cell.state == STOPPED:
            cell.system.world.found_closed(cell)
            return self._end(ending)
        if self.on_end is None:  # the sender does not wait yet
            self._next = self._told
            self._resumption = (SUCCESS, None)
            self.begin()
            return None
        return self._told()

    def _told(self, _kind: int = SUCCESS, _value: Any = None) -> Exit[Any, Any] | None:
        """Wait for the actor's end, and say how the ask will end: others need not wait for that."""
        self._next = self._left
        wait = replies.LifecycleWait(self, self._cell, replies.END_OF)
        self.wait(wait)
        when_stopped(self._cell, wait)
        assert self._ending is not None
        foretell(self.performer or self, self._ending)
        return None

    def _left(self, _kind: int, _value: Any) -> Exit[Any, Any]:
        assert self._ending is not None
        return self._end(self._ending)

    # ------------------------------------------------------------ what the sender waits for

    def withdraw(self) -> bool:
        """Let the sender wait: the interrupt reaches this fiber, which ends with the actor."""
        return False

    def branches(self) -> Sequence[Fiber]:
        """List this fiber: it is the one that runs."""
        return (self,)

    def link(self) -> Link | None:
        """Return the ask without whose reply it can never go on, if there is one."""
        return self.pending.link() if isinstance(self.pending, replies.FiberWait) else None

    def describe(self) -> str:
        """Say what is waited for."""
        return self.node.describe() if self.pending is None else self.pending.describe()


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
    return start(fiber, cell, ask.message, ask.time_limit) if cell.starting else None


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
