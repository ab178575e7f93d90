"""Ephemeral actors: started for one ask or streamed reply, and stopped when that is over.

An ephemeral actor that fails is stopped, whatever its parent's strategy says: the ask carries
the failure, and a new instance would never receive a message.

Most ephemeral actors have no hooks, reply at once, and no other code has their refs. They need no
fiber, no mailbox and no turn of their own: their whole life runs on the sender's stack, in
`ask_at_once`. All others need an `EphemeralAsk`, which may wait.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from typing_extensions import override

from effactor._quoting import quoted
from effactor.actors._ref import ActorRef
from effactor.errors import AskFailed, AskTimeout, Deadlock, HandlerFailed
from effactor.programs._exits import Died, FailedWith, Interrupted, Succeeded
from effactor.programs._sending import Ask, AskEphemeral
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.outcomes import (
    DEFECT,
    FAILURE,
    FATAL,
    INTERRUPT,
    LATER,
    SUCCESS,
    SUSPENDED,
    OperationFailed,
)
from effactor_interpreters.fibers.parallel import foretell
from effactor_interpreters.runtime.actors.spawning import create
from effactor_interpreters.runtime.asking.ask import (
    PendingAsk,
    begin_waiting,
    expire,
    pending_reply,
)
from effactor_interpreters.runtime.handling.driver import UNFINISHED, Raised
from effactor_interpreters.runtime.lifecycle.join import when_stopped
from effactor_interpreters.runtime.lifecycle.stopping import stop_cell, stop_idle
from effactor_interpreters.runtime.state import replies
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.envelope import Question
from effactor_interpreters.runtime.state.handler_outcomes import as_failure
from effactor_interpreters.runtime.state.system import RESERVE
from effactor_interpreters.runtime.state.system_messages import START
from effactor_interpreters.runtime.turns.turn import STOPPED

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from effactor.actors._ref import HowToStop
    from effactor.programs._exits import Exit
    from effactor_interpreters.fibers.fiber import FiberDeadline
    from effactor_interpreters.runtime.state.replies import Link
    from effactor_interpreters.runtime.state.system import System


@dataclass(eq=False, repr=False, slots=True)
class Input:
    """An input for an actor that has yet to be made: only then is it known what it takes."""

    given: Any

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
    cell = _create(owner, actor, name, message)
    cell.extras.ephemeral = True
    return cell


def _create(owner: Any, actor: Callable[[], Any], name: str | None, message: Any) -> Cell:
    parent: Cell | None = getattr(owner, "front", None)  # a run has none
    try:
        return create(owner.system, parent, actor, name)
    except FATAL:
        raise
    except AskFailed as error:
        raise OperationFailed(error) from None
    except BaseException as error:
        raise OperationFailed(HandlerFailed(owner.full_path, message, error)) from None


class Starting(replies.FiberWait):
    """Waits for the `on_started` of an ephemeral actor: what that raises is a failure."""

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
                self.deadline: FiberDeadline | None = asker.deadline
        self.performer: Fiber | None = None  # who goes on with the outcome; None for a branch
        self._begun: float | None = None
        self._ending: Exit[Any, Any] | None = None
        self._next: Callable[[int, Any], Exit[Any, Any] | None] = self._started
        self._cell: Cell
        if cell is not None:
            cell.extras.ephemeral = True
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
            return self.send(limit)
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
        return self.send(left)

    def send(self, left: float | None) -> Exit[Any, Any] | None:
        """Ask the actor, which has started; *left* is the rest of the timeout in seconds."""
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

    def _leave(self, ending: Exit[Any, Any], mode: HowToStop) -> Exit[Any, Any] | None:
        """Have the actor stop, and wait for that: no interrupt shortens it any more."""
        cell = self._cell
        self.masked = 1
        self._ending = ending
        self._next = self._left
        stop_cell(cell, mode)
        if cell.state == STOPPED:
            cell.system.world.record_found_closed(cell)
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

    def cancel_wait(self) -> bool:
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


def ask(node: AskEphemeral[Any, Any], fiber: Fiber) -> Any:
    """Ask an ephemeral actor: what the operation means."""
    answer = ask_at_once(node, fiber.owner, fiber, fiber.parent)
    if type(answer) is tuple:
        return answer[0]  # pyright: ignore[reportUnknownVariableType] - of any type
    if answer is None or answer is LATER:
        answer = EphemeralAsk(node, fiber.owner, fiber, fiber.parent)
        answer.set_out()
    ask: EphemeralAsk = answer
    outcome = ask.outcome
    if outcome is None:
        ask.performer, ask.on_end = fiber, fiber.resume_as
        return fiber.wait(ask)
    if isinstance(outcome, Succeeded):
        return outcome.value
    if isinstance(outcome, FailedWith):
        raise OperationFailed(outcome.error)
    assert isinstance(outcome, Died)
    raise outcome.defect


def ask_at_once(
    node: AskEphemeral[Any, Any], owner: Any, asker: Fiber | None, parent: Fiber | None
) -> Any:
    """Ask an ephemeral actor here and now, if nothing stands in the way.

    The arguments are those of an `EphemeralAsk`.

    Returns:
        A tuple of the reply alone. If the actor does not end at once, the `EphemeralAsk` that
        goes on with it; `LATER` if it is others' turn; None if it takes more to start this one.
    """
    # A shortcut past `EphemeralAsk`, whose fiber costs more than the life of such an actor.
    system: System = owner.system
    kind: Any = node.actor
    behavior = getattr(kind, "__effactor_behavior__", None)
    if (
        behavior is None
        or not behavior.is_simple
        or behavior.has_stopped
        or node.time_limit is not None
        or node.options is not None
        or node.name is not None
        or (asker is not None and asker.deadline is not None)
        or system.observed
        or system.traced
        or system.limits
        or owner.time_limit is not None
        or not system.native
        or not system.world.inline
        or len(system.pool) <= RESERVE
    ):
        return None
    message = node.message
    if type(message) not in behavior.every:
        return None
    if not system.time_slice.has_time():
        return LATER
    cell = _create(owner, kind, None, message)
    if not cell.is_plain:  # a part has configured it
        ask = EphemeralAsk(node, owner, asker, parent, cell)
        ask.send(None)
        return ask
    answer = cell.take_turn((cell, None, message), None)
    if type(answer) in UNFINISHED:
        ask = EphemeralAsk(node, owner, asker, parent, cell)
        if type(answer) is not Raised:
            return _wait(ask, cell, pending_reply(cell, message, ask, answer))
        ask.replied(FAILURE, as_failure(cell, message, answer.error))
        return ask
    if stop_idle(cell, owner):
        return (answer,)
    ask = EphemeralAsk(node, owner, asker, parent, cell)
    ask.replied(SUCCESS, answer)
    return ask


def _wait(ask: EphemeralAsk, cell: Cell, reply: Any) -> EphemeralAsk:
    """Let an ephemeral ask wait for the reply."""
    owner = ask.owner
    # As for any ask: what a branch waits for is no lasting deadlock.
    asker = owner if ask.parent is None and isinstance(owner, Cell) else None
    try:
        begin_waiting(cell, PendingAsk(reply), ask.node.message, cell.system.ask_timeout, asker)
    except Deadlock as deadlock:
        ask.pending = None
        ask.replied(DEFECT, deadlock)
    return ask
