"""`ThreadCallbacks`: the order of a thread's messages and its calls of `call_soon_threadsafe`.

Both normally wait in the event loop's queue, and keep their order. But a busy blocking actor needs
no event loop for a simple message: see `ThreadRun`. So the message may be sent, handled and
answered before an earlier callback runs, and the actor may continue before its own callback runs.

A simulation has no runs. Instead such a callback becomes an event that *may be passed*, by the
events that *need no loop*. `WakeUps.merge_with` offers those.

Invariants:

* A thread's message also waits behind the ready tasks, whose messages may therefore come first.
* Without such a task, or a waiting callback of a thread, nothing here changes the order of events.
* What threads hand to the loop through `World.from_thread` keeps its order.
"""

from asyncio import Task
from typing import TYPE_CHECKING, final

from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.handler_outcomes import is_work
from effactor_interpreters.runtime.state.thread_run import could_be_in_run, may_have_run
from effactor_interpreters.runtime.state.thread_turn import ThreadTurn, turn_of_thread
from effactor_interpreters.runtime.system.block_on_ask import replaces_run
from effactor_interpreters.runtime.threads.from_threads import could_skip_loop, is_message
from effactor_interpreters.simulation.events.events import ReplyProxy
from effactor_interpreters.simulation.internals.asyncio_internals import callbacks_of

if TYPE_CHECKING:
    from effactor_interpreters.simulation.events.wake_ups import WakeUp
    from effactor_interpreters.simulation.internals.handles import SimulatedHandle


@final
class ThreadCallbacks:
    """The callbacks of threads that have yet to run, and the messages that wait behind them.

    Attributes:
        is_used: Whether there has been any in this run.
    """

    def __init__(self) -> None:
        self.is_used: bool = False
        self._waiting: list[SimulatedHandle] = []

    def waiting(self) -> list[SimulatedHandle]:
        if self._waiting:
            self._waiting = [each for each in self._waiting if not each.is_cancelled]
        return self._waiting

    def add(self, handle: SimulatedHandle) -> None:
        """Record a callback that the running thread has passed to `call_soon_threadsafe`."""
        turn = turn_of_thread()
        handle.may_be_passed = turn is not None and may_have_run(turn.cell)
        self._waiting.append(handle)
        self.is_used = True

    def discard(self, handle: SimulatedHandle) -> None:
        self._waiting = [each for each in self._waiting if each is not handle]

    def try_add_behind(self, handle: SimulatedHandle, ready: list[WakeUp]) -> bool:
        """Record a call of `World.from_thread`, and return True, if it must wait for the loop.

        *ready* has the tasks and callbacks that a real loop would run first.
        """
        waiting = self.waiting()
        is_behind_event = any(each.may_be_passed or each.keeps_order for each in waiting)
        is_behind_work = bool(waiting) or _must_wait_for(ready, handle.function)
        if not (is_behind_event or (is_behind_work and is_message(handle.function))):
            return False
        handle.keeps_order = True
        handle.needs_no_loop = could_skip_loop(handle.function)
        if handle.needs_no_loop:
            for each in waiting:
                each.may_be_passed = not each.keeps_order
        waiting.append(handle)
        self.is_used = True
        return True

    def is_passing(self, function: object, args: tuple[object, ...]) -> bool:
        """Return whether one of effactor's callbacks does what a `ThreadRun` does in its thread."""
        if not self._may_pass():
            return False
        if len(args) == 1 and issubclass(type(args[0]), Task):
            return replaces_run(args[0])  # the task has ended, and the callback wakes its thread
        owner = getattr(function, "__self__", None)
        return _ends_in_run(owner) if isinstance(owner, ThreadTurn) else could_skip_loop(owner)

    def may_continue(self, cell: Cell) -> bool:
        """Return whether the actor's handler has ended, and the actor may pass a callback now."""
        turn = cell.extras.thread_turn if self._may_pass() else None
        return turn is not None and _ends_in_run(turn)

    def may_resume(self, task: object) -> bool:
        """Return whether *task* only takes a reply to a thread, and may pass a callback now."""
        return self._may_pass() and replaces_run(task)

    def _may_pass(self) -> bool:
        return bool(self._waiting) and any(each.may_be_passed for each in self.waiting())


def _must_wait_for(ready: list[WakeUp], send: object) -> bool:
    """Return whether to queue *send* behind *ready*. If it can skip the loop, it must pass them."""
    return bool(ready) and (all(each.can_wait for each in ready) or not could_skip_loop(send))


def _is_for_thread(reply: object) -> bool:
    """Return whether *reply* is the future of an ask that a thread could have appended to a run."""
    waiters = (getattr(each, "__self__", None) for each in callbacks_of(reply))
    return any(could_skip_loop(each) or replaces_run(each) for each in waiters)


def _ends_in_run(turn: ThreadTurn) -> bool:
    """Return whether the handler has ended in a way that leaves nothing to the event loop."""
    cell = turn.cell
    envelope = turn.envelope
    if envelope is None or cell.extras.thread_turn is not turn or cell.mailbox:
        return False
    future = turn.future
    if not future.done() or future.cancelled() or future.exception() is not None:
        return False
    reply = envelope.reply
    if reply is not None and not (type(reply) is ReplyProxy and _is_for_thread(reply.asked)):
        return False
    is_value = not is_work(future.result())
    return is_value and envelope.is_simple and could_be_in_run(cell, envelope.message)
