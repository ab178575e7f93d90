"""Drivers: pooled coroutines that take messages from mailboxes and run their handlers.

Sending to a running coroutine costs a third of starting one and catching its
StopIteration, so a system keeps a pool of drivers. A driver gets one request after another. A
request is a cell with its inbox, of which the driver handles a batch; or one coroutine, for an
ask that is handled on the sender's stack. A driver yields `DONE` between requests; anything
else that it yields is what the handler waits for.

In a simulation each message is an event of its own, so `handle` handles exactly one. It calls a
`def` handler itself, and leaves the rest to a driver.
"""

from __future__ import annotations

from asyncio import CancelledError
from collections import deque
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, NoReturn

from typing_extensions import override

from effactor._quoting import quoted
from effactor.actors._behavior import NoGuardHolds
from effactor.actors._message import PLAIN
from effactor_interpreters.fibers.signals import Mark
from effactor_interpreters.runtime.lifecycle.supervision import supervise
from effactor_interpreters.runtime.mailbox.open_mailbox import keep
from effactor_interpreters.runtime.messages.dead_letters import Refusal, refuse
from effactor_interpreters.runtime.messages.envelope import MessageEnvelope, Question, item_of
from effactor_interpreters.runtime.messages.outcomes import (
    WORK,
    as_raised,
    is_declared,
    is_fatal,
    note_handling,
)
from effactor_interpreters.runtime.messages.replies import (
    handler_ended,
    handler_failed,
    time_limit_of,
)
from effactor_interpreters.runtime.messages.system_messages import Continue, SystemMessage
from effactor_interpreters.runtime.middleware.pipeline import receive
from effactor_interpreters.runtime.scheduling.current_task import coroutine, current_tasks
from effactor_interpreters.runtime.scheduling.states import RUNNING, STASHED, STOPPED

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.scheduling.scheduler import Scheduler


BATCH: Final = 128
"""Messages of one cell that are handled before other cells get their turn."""


DONE: Final = Mark("DONE")


@coroutine
def _drive(system: Scheduler) -> Generator[Any, Any, None]:
    request = yield
    while True:
        cell, inbox, work = request
        if inbox is None:
            # An exception ends this driver, and goes directly to the sender.
            system.output = yield from work
        else:
            yield from batch(cell, inbox)
        request = cell = inbox = work = None
        request = yield DONE


@coroutine
def batch(cell: Cell, inbox: Any) -> Generator[Any, Any, None]:
    """Handle up to `BATCH` items of *inbox*, one after another; see `item_of`."""
    actor, behavior = cell.actor, cell.behavior
    handlers, coroutines = behavior.every, behavior.coroutine
    waits = False
    popleft = inbox.popleft
    kind: Any = None  # type of the item before, whose handler is known
    handler: Any = None
    for _ in range(BATCH):
        if not inbox:
            break
        if cell.behavior is not behavior:  # `become`, or another instance
            behavior, kind = cell.behavior, None
            handlers, coroutines = behavior.every, behavior.coroutine
        message: Any = popleft()
        reply: Any = None
        if type(message) is not kind:
            if type(message) is MessageEnvelope:
                kind = handler = None  # what is no bare message is looked at each time
                reply = message.reply
                if reply is not None and reply.done():
                    continue  # its sender has given up before the handler began
            else:
                kind = type(message)  # pyright: ignore[reportUnknownVariableType]
                handler = handlers.get(kind)
                if handler is None:
                    kind = None
                    if type(message) is Question:
                        message, reply = message
                        handler = handlers.get(type(message))  # pyright: ignore[reportUnknownArgumentType]
                        if reply.done() and not isinstance(message, SystemMessage):
                            continue
                waits = type(message) in coroutines
        try:
            if handler is not None:
                answer: Any = handler(actor, message)
                if waits:
                    answer = yield from answer  # pyright: ignore[reportUnknownVariableType]
                if type(answer) not in PLAIN and isinstance(answer, WORK):  # pyright: ignore[reportUnknownArgumentType]
                    answer = yield from cell.finish(answer, message, time_limit_of(reply))
                    if answer is STASHED:
                        keep(cell, message, reply)
                        continue
            elif type(message) is MessageEnvelope:
                envelope, message = message, message.message
                answer = yield from receive(envelope, cell)
                actor = cell.actor
                if answer is STASHED:
                    keep(cell, envelope, reply)
                    continue
                if type(answer) is Refusal:
                    refuse(cell, message, reply, answer, envelope)
                    continue
            elif isinstance(message, SystemMessage):
                system_message, message = message, message.about
                react = cell.system.reactions[type(system_message)]
                answer = yield from react(cell, system_message)  # pyright: ignore[reportUnknownVariableType]
                actor = cell.actor
                if answer is STASHED:
                    keep(cell, message, reply)
                    continue
            elif cell.behavior.resolve(type(message)):  # pyright: ignore[reportUnknownArgumentType]
                inbox.appendleft(item_of(message, reply))
                continue
            else:
                cell.unhandled(message, reply)
                continue
        except NoGuardHolds:
            cell.unhandled(message, reply)
            continue
        except CancelledError as error:
            if cell.killed is not None:
                handler_ended(cell, message, reply, cell.killed)
                continue  # the stop request is next in the inbox
            failure = as_raised(cell, message, error)
        except BaseException as error:
            # A driver is closed when its actor is left behind, or at the end of a world.
            if is_fatal(cell, error):
                is_closed = isinstance(error, GeneratorExit)
                died = cell.killed if is_closed else f"stopped because of {quoted(error)}"
                if died is not None:
                    handler_ended(cell, message, reply, died)
                raise
            failure = as_raised(cell, message, error)  # supervision decides
        else:
            if reply is not None and not reply.done():
                reply.set_result(answer)
            continue
        # Outside the `except`, so that supervision does not run with this
        # exception as the context of its own.
        expected = is_declared(message, failure)
        if not expected:
            note_handling(cell, message, failure)
        heard = reply is not None and not reply.done()
        if reply is not None and heard:
            handler_failed(reply, failure)
        if not expected and cell.state != STOPPED:
            if not heard:  # sent with `tell`, or its sender has left
                cell.system.world.failed(cell, message, failure)
            yield from supervise(cell, failure, message)
            actor = cell.actor
        del failure  # breaks the cycle with this frame


@coroutine
def go_on(cell: Cell, message: Continue) -> Generator[Any, Any, Any]:
    """Finish what a handler has returned."""
    limit, system = message.time_limit, cell.system
    if limit is not None:
        system.limit((cell, limit))
    try:
        return (yield from cell.finish(message.work, message.message, limit))
    finally:
        if limit is not None:
            system.limit(None)


@dataclass(eq=False, repr=False, slots=True)
class Driver:
    """One pooled driver, and what the cell that it serves needs to know."""

    send: Callable[[Any], Any]
    throw: Callable[[BaseException], Any]
    close: Callable[[], object]
    since: float = 0.0  # when the handler began to wait, on the world's clock; for `dump`
    reply: Any = None  # of the one coroutine it runs; None for a batch
    message: Any = None  # of that coroutine
    waiting: Any = None  # what the handler waits for: a `Wait` or a future
    must_cancel: bool = False  # whether the next wait must be cancelled at once
    cancellations: int = 0  # of the handler, for `asyncio.timeout`
    # Whether the handler has asked about them, as `asyncio.timeout` does: then it may end by
    # itself, whatever it waits for.
    guarded: bool = False
    limited: Any = None  # `Scheduler.limited`, while the handler waits
    unwraps: bool = False  # whether a program that the coroutine returns is to be run

    def cancel(self, msg: Any = None) -> None:
        """Cancel what the handler waits for, or else its next wait."""
        self.cancellations += 1
        if self.waiting is None or not self.waiting.cancel(msg=msg):
            self.must_cancel = True

    def cancelling(self) -> int:
        """Count the cancellations of the handler, which may end by itself from now on."""
        self.guarded = True
        return self.cancellations

    def uncancel(self) -> int:
        """Take one cancellation back, and return how many are left."""
        self.cancellations = max(0, self.cancellations - 1)
        return self.cancellations

    def forget_cancel(self) -> bool:
        """Forget a cancellation that has not reached the handler; return whether that worked."""
        self.must_cancel = False
        self.cancellations = 0
        return True

    def close_handler(self) -> None:
        """End the handler where it waits."""
        self.close()


def make_driver(system: Scheduler, /) -> Driver:
    """Make a driver that waits for its first request."""
    steps = _drive(system)
    steps.send(None)
    return Driver(steps.send, steps.throw, steps.close)


def handle(cell: Cell, message: Any, reply: Any) -> None:
    """Let an idle actor handle a message until the handler has ended or waits.

    The message is bare, in an envelope, or a system message; *reply* is None for a tell.
    """
    kind: type[Any] = type(message)  # pyright: ignore[reportUnknownVariableType]
    handler = cell.plain.get(kind)
    if handler is None or not cell.is_plain or not cell.system.native:
        cell.process(deque((item_of(message, reply),)))
        return
    if reply is not None and reply.done():
        return  # its sender has given up before the handler began
    loop = cell.system.loop
    current_tasks[loop] = cell
    cell.state = RUNNING
    rest: SystemMessage | None = None
    answer: Any = None
    try:
        answer = cell.variables.run(handler, cell.actor, message)
    except BaseException as error:  # a driver deals with it
        rest = Raised(error, message)
    finally:
        del current_tasks[loop]
    if type(answer) not in PLAIN and isinstance(answer, WORK):
        rest = Continue(answer, message, time_limit_of(reply))
    if rest is not None:
        # The actor may have crashed meanwhile, so this is no new turn.
        cell.drive(deque((item_of(rest, reply),)))
        return
    if reply is not None and not reply.done():
        reply.set_result(answer)
    cell.after_turn()


@dataclass(eq=False, repr=False, slots=True)
class Raised(SystemMessage):
    """Lets a driver deal with what a handler has raised."""

    error: BaseException
    _message: Any

    @property
    @override
    def about(self) -> Any:
        return self._message


def raise_again(_cell: Cell, raised: Raised) -> NoReturn:
    """Raise what a handler has raised: no generator, which would turn a StopIteration into another.

    Raises:
        BaseException: Whatever it was.
    """
    raise raised.error
