"""Drivers: pooled coroutines that take messages from mailboxes and run their handlers.

Sending to a running coroutine costs a third of starting one and catching its `StopIteration`, so a
system keeps a pool of drivers. A driver gets one request after another. A request is a triple of a
cell, an inbox and an item, of which one of the last two is None:

* With an inbox, the driver handles a batch of it. Each ask in there has a reply object.
* With an item, it handles this one ask on the sender's stack. The ask gets a reply object only if
  its handler waits. Otherwise the answer is left in the driver.

That is why a handler has two ways to end here. One way would need a reply object for every ask.

A driver yields `DONE` between requests. Anything else that it yields is what the handler waits for.
"""

from __future__ import annotations

from asyncio import CancelledError
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, final

from effactor._internal.quoting import quoted
from effactor.actors._behavior import NoGuardHolds
from effactor.actors._errors import ActorStopped
from effactor.actors._message import PLAIN, is_declared
from effactor.programs._program import Program
from effactor_interpreters.fibers.outcomes import Marker
from effactor_interpreters.runtime.handling.receiving import receive, report_failure
from effactor_interpreters.runtime.lifecycle.supervision import supervise
from effactor_interpreters.runtime.state.cell_extras import instance_of
from effactor_interpreters.runtime.state.dead_letters import Refusal, refuse
from effactor_interpreters.runtime.state.envelope import (
    MessageEnvelope,
    item_of,
    unpack_item,
)
from effactor_interpreters.runtime.state.handler_outcomes import (
    COROUTINE,
    STASHED,
    WORK,
    as_raised,
    is_fatal,
    is_unhandled,
    log_declared,
    note_handling,
)
from effactor_interpreters.runtime.state.replies import (
    Reply,
    handler_ended,
    handler_failed,
    settle,
    time_limit_of,
)
from effactor_interpreters.runtime.state.stash import stash_message
from effactor_interpreters.runtime.state.system import RESERVE, System
from effactor_interpreters.runtime.state.system_messages import FailureNotice, SystemMessage
from effactor_interpreters.runtime.turns.current_task import Steps, coroutine
from effactor_interpreters.runtime.turns.turn import DONE, RUNNING, STOPPED, Driver

if TYPE_CHECKING:
    from collections.abc import Iterator

    from effactor_interpreters.runtime.state.cell import Cell

# Handlers return values of any type, and pyright cannot follow what a driver's coroutine returns.
# pyright: reportUnknownArgumentType=false
# pyright: reportUnknownVariableType=false

BATCH: Final = 128
"""Messages of one cell that are handled before other cells get their turn."""

BATCH_SECONDS: Final = 0.002
"""A batch of asks ends after this time, because each of their handlers may compute for long."""


@final
@dataclass(eq=False, repr=False, slots=True)
class Raised:
    """The answer of a handler that has raised on its sender's stack."""

    error: BaseException


UNFINISHED: Final = frozenset({Marker, Raised, Refusal})
"""The types of those answers of a driver that are no replies."""


def batch_steps(system: System) -> Iterator[None]:
    """Yield once for each step of a batch, until `BATCH`, `BATCH_SECONDS` or many tells."""
    deadline = system.time_slice.clock() + BATCH_SECONDS
    for _ in range(BATCH):
        yield
        if system.time_slice.clock() >= deadline or system.tell_series is not None:
            return


def make_driver() -> Driver:
    """Make a driver that waits for its first request."""
    driver = Driver(_drive)
    driver.send(None)
    return driver


@coroutine
def _drive(driver: Driver) -> Steps[None]:
    while True:
        cell = inbox = item = answer = None  # an idle driver must keep nothing alive
        cell, inbox, item = yield DONE
        if inbox is not None:
            yield from batch(cell, inbox)
            continue
        # This is no generator of its own, which would cost a fifth of an ask.
        try:
            if type(item) is MessageEnvelope:
                answer = yield from receive(item, cell)
            else:
                answer = cell.behavior.every[type(item)](cell.actor, item)
                if type(answer) is COROUTINE:
                    answer = yield from answer
                if type(answer) not in PLAIN and isinstance(answer, WORK):
                    if len(cell.system.pool) < RESERVE and isinstance(answer, Program):
                        yield  # the stack is too deep for a program, which begins on the loop
                    answer = yield from cell.finish(answer, item, cell.time_limit)
        except BaseException as error:
            answer = _raised_inline(cell, item, driver.reply, error)
            if answer is None:
                raise
        if driver.reply is None:
            driver.answer = answer
        else:
            conclude(cell, item, driver.reply, answer)
            driver.message = None
            driver.reply = None


def _raised_inline(
    cell: Cell, item: object, reply: Reply | None, error: BaseException
) -> Raised | None:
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
    if error.__traceback__ is not None:
        # Leave out the driver's frame: `traceback.clear_frames` would close the driver.
        error.__traceback__ = error.__traceback__.tb_next
    failure = as_raised(cell, message, error)
    if is_declared(message, failure) or is_unhandled(cell, message, failure):
        return Raised(failure)
    note_handling(cell, message, failure)
    # Supervision may wait. It gets a turn of its own, so that the answer need not wait for it.
    cell.front.fail_soon(FailureNotice(failure, message, instance_of(cell.front)))
    if reply is not None and reply.done():  # its sender has left
        report_failure(cell, item, message, failure)
    elif reply is not None:
        cell.system.make_ready(cell)  # so that it is supervised before its sender continues
    return Raised(failure)


def conclude(cell: Cell, item: Any, reply: Reply | None, answer: object) -> None:
    """Give the answer for a mailbox item to its sender; *reply* is None for a tell."""
    if type(answer) is Raised:
        assert reply is not None
        handler_failed(reply, answer.error)
    elif type(answer) is Refusal:
        refuse(cell, item.message, reply, answer, item)  # only envelopes are refused
    elif answer is STASHED:
        stash_message(cell, item, reply)
    else:
        settle(reply, answer)


@coroutine
def batch(cell: Cell, inbox: Any) -> Steps[None]:
    """Handle up to `BATCH` items of *inbox*, a deque or the like, one after another."""
    driver = cell.driver
    system = cell.system
    system.tell_series = None
    clock = system.time_slice.clock
    deadline = clock() + BATCH_SECONDS
    reply: Reply | None
    item: Any
    failure: BaseException | None = None
    answer: Any
    for _ in range(BATCH):
        # After many tells the batch ends, so that the next message begins a series of its own.
        if not inbox or system.tell_series is not None:
            return
        if driver is not None and (driver.guarded or driver.must_cancel) and cell.killed is None:
            driver.reset()  # an earlier handler's timeout or cancellation is not this one's
        item = inbox.popleft()
        reply = None
        # The handler is looked up first, so that a bare tell is not unpacked.
        handler = cell.behavior.every.get(type(item))
        if handler is None or type(item) is MessageEnvelope:
            item, reply = unpack_item(item)
            # A system message, such as `START`, takes effect even if nobody waits for it.
            if reply is not None and reply.done() and not isinstance(item, SystemMessage):
                continue  # its sender has stopped waiting before the handler began
            # An actor that was once sent an envelope as a message has a handler for that class.
            is_envelope = type(item) is MessageEnvelope
            handler = None if is_envelope else cell.behavior.every.get(type(item))
        message: Any = item  # what errors and supervision are told of
        try:
            if handler is not None:
                answer = handler(cell.actor, item)
                if type(answer) is COROUTINE:
                    answer = yield from answer
                if answer is None or type(answer) in PLAIN:
                    if reply is None:
                        continue  # the usual end of a tell
                elif isinstance(answer, WORK):
                    answer = yield from cell.finish(answer, item, time_limit_of(reply))
            elif type(item) is MessageEnvelope:
                message = item.message
                answer = yield from receive(item, cell)
            elif isinstance(item, SystemMessage):
                message = item.about
                answer = yield from system.wiring.reactions[type(item)](cell, item)
            else:
                _find_handler(cell, inbox, item, reply)
                continue
        except NoGuardHolds:
            cell.unhandled(message, reply)
            continue
        except BaseException as error:
            if isinstance(error, CancelledError) and cell.killed is not None:
                handler_ended(cell, message, reply, cell.killed)
                continue  # the stop request is next in the inbox
            if is_fatal(cell, error):
                _ended_fatally(cell, message, reply, error)
                raise
            failure = as_raised(cell, message, error)
        else:
            conclude(cell, item, reply, answer)
        if failure is not None:
            # This is outside of the `except`, so that the failure is not the context of the
            # exceptions that supervision raises.
            yield from _failed(cell, item, message, reply, failure)
            failure = None  # which also breaks the cycle of exception, traceback and frame
        # Unlike `batch_steps`, this reads the clock only after asks: it would be a tenth of a tell.
        if reply is not None and clock() >= deadline:
            return


def _find_handler(cell: Cell, inbox: Any, message: object, reply: Reply | None) -> None:
    """Look for the handler of a class that the actor has not met, and put the message back."""
    if cell.behavior.resolve(type(message)):
        inbox.appendleft(item_of(message, reply))
    else:
        cell.unhandled(message, reply)


def _ended_fatally(cell: Cell, message: object, reply: Reply | None, error: BaseException) -> None:
    """Fail the ask of a handler that ends with its driver."""
    if not isinstance(error, GeneratorExit):
        handler_ended(cell, message, reply, f"stopped because of {quoted(error)}")
    elif cell.killed is not None:
        # Its actor is left behind. A driver is also closed at the end of a simulation.
        handler_ended(cell, message, reply, cell.killed)


def _failed(
    cell: Cell, item: object, message: object, reply: Reply | None, failure: BaseException
) -> Steps[None]:
    """Give the exception of a handler to its sender; supervise it unless it was declared."""
    is_expected = is_declared(message, failure)
    if not is_expected:
        note_handling(cell, message, failure)
    is_heard = reply is not None and not reply.done()  # read before the reply is settled below
    if reply is not None:
        handler_failed(reply, failure)
    elif is_expected:
        log_declared(cell, message, failure)
    if is_expected or cell.state == STOPPED:
        return
    if not is_heard:  # it was sent with `tell`, or its sender has left
        report_failure(cell, item, message, failure)
    elif cell.system.world.is_simulated and not isinstance(item, SystemMessage):
        # After an ask on the sender's stack, the sender continues before the supervisor decides.
        # A simulation can try that only if the decision has a turn of its own.
        cell.front.fail_soon(FailureNotice(failure, message, instance_of(cell.front)))
        return
    yield from supervise(cell, failure, message)
