"""Drivers: pooled coroutines that take messages from mailboxes and run their handlers.

Sending to a running coroutine costs a third of starting one and catching its
StopIteration, so a system keeps a pool of drivers. A driver gets one request after another. A
request is a cell with its inbox, of which the driver handles a batch; or one ask, which
is handled on the sender's stack. A driver yields `DONE` between requests; anything
else that it yields is what the handler waits for.
"""

from __future__ import annotations

from asyncio import CancelledError
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, final

from effactor._quoting import quoted
from effactor.actors._behavior import NoGuardHolds
from effactor.actors._message import PLAIN
from effactor.errors import ActorStopped
from effactor.programs._program import Program
from effactor_interpreters.fibers.outcomes import Marker
from effactor_interpreters.runtime.handling.middleware import receive
from effactor_interpreters.runtime.lifecycle.supervision import supervise
from effactor_interpreters.runtime.state.cell_extras import instance_of
from effactor_interpreters.runtime.state.dead_letters import Refusal, refuse
from effactor_interpreters.runtime.state.envelope import MessageEnvelope, Question, item_of
from effactor_interpreters.runtime.state.handler_outcomes import (
    COROUTINE,
    STASHED,
    WORK,
    as_raised,
    is_declared,
    is_fatal,
    is_unhandled,
    note_handling,
)
from effactor_interpreters.runtime.state.replies import (
    handler_ended,
    handler_failed,
    settle,
    time_limit_of,
)
from effactor_interpreters.runtime.state.stash import stash_message
from effactor_interpreters.runtime.state.system import RESERVE
from effactor_interpreters.runtime.state.system_messages import Failure, SystemMessage
from effactor_interpreters.runtime.turns.current_task import Steps, coroutine
from effactor_interpreters.runtime.turns.turn import DONE, RUNNING, STOPPED, Driver

if TYPE_CHECKING:
    from collections.abc import Iterator

    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.replies import Reply
    from effactor_interpreters.runtime.state.system import System


BATCH: Final = 128
"""Messages of one cell that are handled before other cells get their turn."""

BATCH_SECONDS: Final = 0.002
"""A batch of asks ends after this time, because each of their handlers may compute for long."""


def batch_steps(system: System) -> Iterator[None]:
    """Yield once for each step of a batch, until `BATCH` or `BATCH_SECONDS` is reached."""
    deadline = system.time_slice.clock() + BATCH_SECONDS
    for _ in range(BATCH):
        yield
        if system.time_slice.clock() >= deadline:
            return


@final
@dataclass(eq=False, repr=False, slots=True)
class Raised:
    """The answer of a handler that raised on its sender's stack."""

    error: BaseException


UNFINISHED: Final = frozenset({Marker, Raised, Refusal})
"""The types of those answers of a driver that are no replies."""


def make_driver() -> Driver:
    """Make a driver that waits for its first request."""
    driver = Driver(_drive)
    driver.send(None)
    return driver


@coroutine
def _drive(driver: Driver) -> Steps[None]:
    while True:
        cell = inbox = message = answer = None
        cell, inbox, message = yield DONE
        if inbox is not None:
            yield from batch(cell, inbox)
            continue
        # Here, and not in a generator of its own, which would cost a fifth of an ask.
        try:
            if type(message) is MessageEnvelope:
                answer = yield from receive(message, cell)
            else:
                answer = cell.behavior.every[type(message)](cell.actor, message)
                if type(answer) is COROUTINE:
                    answer = yield from answer
                if type(answer) not in PLAIN and isinstance(answer, WORK):
                    if len(cell.system.pool) < RESERVE and isinstance(answer, Program):
                        yield  # too deep for a program: it begins at the bottom of the stack
                    answer = yield from cell.finish(answer, message, cell.time_limit)
        except BaseException as error:
            answer = _raised(cell, message, driver.reply, error)
            if answer is None:
                raise
        if driver.reply is None:
            driver.answer = answer
        else:
            conclude(cell, message, driver.reply, answer)
            driver.message = driver.reply = None


def _raised(cell: Cell, item: Any, reply: Reply | None, error: BaseException) -> Raised | None:
    """Deal with the error of an ask that began on its sender's stack; None if it ends a driver."""
    message = item.message if type(item) is MessageEnvelope else item
    if cell.state != RUNNING:
        return None  # the handler is being closed
    if is_fatal(cell, error):
        handler_ended(cell, message, reply, f"stopped because of {quoted(error)}")
        return None
    if cell.killed is not None and isinstance(error, CancelledError):
        handler_ended(cell, message, reply, cell.killed)
        return Raised(ActorStopped(cell.full_path, message, cell.killed, delivered=True))
    # Without the driver's frame: `traceback.clear_frames` would close the driver.
    error.__traceback__ = error.__traceback__ and error.__traceback__.tb_next
    failure = as_raised(cell, message, error)
    if not is_declared(message, failure) and not is_unhandled(cell, message, failure):
        note_handling(cell, message, failure)
        cell.front.fail_soon(Failure(failure, message, instance_of(cell.front)))
        if reply is not None and reply.done():  # its sender has left
            cell.system.world.report_failure(cell, message, failure)
        elif reply is not None:
            cell.system.make_ready(cell)  # it is supervised before its sender goes on
    return Raised(failure)


def conclude(cell: Cell, item: Any, reply: Reply, answer: object) -> None:
    """Give the answer of a driver to a sender that waits."""
    if type(answer) is Raised:
        handler_failed(reply, answer.error)
    elif type(answer) is Refusal:
        refuse(cell, item.message, reply, answer, item)
    elif answer is STASHED:
        stash_message(cell, item, reply)
    else:
        settle(reply, answer)


@coroutine
def batch(cell: Cell, inbox: Any) -> Steps[None]:
    """Handle up to `BATCH` items of *inbox*, one after another; see `item_of`."""
    actor, behavior = cell.actor, cell.behavior
    handlers, coroutines = behavior.every, behavior.coroutine
    waits = False
    popleft = inbox.popleft
    kind: Any = None  # type of the item before, whose handler is known
    handler: Any = None
    reply: Any = None
    clock = cell.system.time_slice.clock
    deadline = clock() + BATCH_SECONDS
    for _ in range(BATCH):
        # Unlike `batch_steps`, only after asks: reading the clock is a tenth of a tell.
        if not inbox or (reply is not None and clock() >= deadline):
            break
        if cell.behavior is not behavior:  # `become`, or another instance
            behavior, kind = cell.behavior, None
            handlers, coroutines = behavior.every, behavior.coroutine
        message: Any = popleft()
        reply = None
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
                        stash_message(cell, message, reply)
                        continue
            elif type(message) is MessageEnvelope:
                envelope, message = message, message.message
                answer = yield from receive(envelope, cell)
                actor = cell.actor
                if answer is STASHED:
                    stash_message(cell, envelope, reply)
                    continue
                if type(answer) is Refusal:
                    refuse(cell, message, reply, answer, envelope)
                    continue
            elif isinstance(message, SystemMessage):
                system_message, message = message, message.about
                react = cell.system.wiring.reactions[type(system_message)]
                answer = yield from react(cell, system_message)  # pyright: ignore[reportUnknownVariableType]
                actor = cell.actor
                if answer is STASHED:
                    stash_message(cell, message, reply)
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
                cell.system.world.report_failure(cell, message, failure)
            yield from supervise(cell, failure, message)
            actor = cell.actor
        del failure  # breaks the cycle with this frame
