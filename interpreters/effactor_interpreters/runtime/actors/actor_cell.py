"""`ActorCell`: a cell with the methods of a ref, and with the code that runs its handlers.

The cell is also the asyncio task of its handlers. asyncio accepts an object that is not a `Task` as
the current task. So the cell steps its handlers' coroutines itself, in a pooled driver, and there
is no task per actor or per message. An ask of an idle actor runs on the sender's stack; everything
else goes through the system's run queue.

Rejected:

* A task and a queue for each actor. An ask then takes two turns of the event loop: in the
  prototype, it was 12 to 26 times slower, and an idle actor took 27 times the memory.
* Awaiting the handler in the sender's task. The sender's timeout would cancel the handler in the
  middle, and the two would share their context variables.
* Starting the handler in the sender's task, and moving it to a new task when it waits. An
  `asyncio.timeout` or a `TaskGroup` that it has entered by then would cancel the sender.
* Eager tasks. Each ask would need a task of its own.
"""

import sys
from asyncio import CancelledError, Future, Task
from collections.abc import Callable
from contextvars import Context
from functools import partial
from threading import get_ident
from typing import Any, Final, cast, override

from effactor._internal.arguments import Duration
from effactor._internal.quoting import quoted
from effactor._steps.scopes import get_current_scope
from effactor.actors._actor import Actor
from effactor.actors._checks import check_stop_mode
from effactor.actors._envelope import SendOptions
from effactor.actors._message import PLAIN_REPLY_TYPES
from effactor.actors._ref import ActorRef, HowToStop
from effactor.programs._program import Program, Pure
from effactor.programs._structure import is_program
from effactor_interpreters.fibers.diagnosis.discarded_programs import unrun_result
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.runtime.asking.ask import (
    PendingAsk,
    ask_nowait,
    begin_waiting,
    pending_reply,
    send_ask,
    tell_in_envelope,
)
from effactor_interpreters.runtime.asking.asker import Asker, time_to_wait
from effactor_interpreters.runtime.asking.deadlocks import break_cycle_through_child
from effactor_interpreters.runtime.asking.reply_consumers import ask_stream
from effactor_interpreters.runtime.handling.driver import UNFINISHED
from effactor_interpreters.runtime.handling.slow_handlers import timed_program
from effactor_interpreters.runtime.handling.task_calls import as_coroutine
from effactor_interpreters.runtime.handling.task_fallback import process_in_task
from effactor_interpreters.runtime.lifecycle.cancelled_handlers import start_grace_period
from effactor_interpreters.runtime.lifecycle.join import join
from effactor_interpreters.runtime.lifecycle.start_and_stop import (
    close,
    mark_stopped,
    stop_cell,
    stop_idle,
)
from effactor_interpreters.runtime.lifecycle.task_groups import (
    is_cancelled_by_anyio,
    report_cancellation_by_group,
)
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.envelope import MessageEnvelope, envelope_of
from effactor_interpreters.runtime.state.handler_outcomes import (
    COROUTINE,
    GENERATOR,
    NO_MESSAGE,
    STASHED,
    is_work,
)
from effactor_interpreters.runtime.state.held_sends import try_hold
from effactor_interpreters.runtime.state.loop_checks import check_on_loop
from effactor_interpreters.runtime.state.replies import (
    EndCallback,
    ProgramWait,
    Wait,
    wait_for,
    wait_for_program,
)
from effactor_interpreters.runtime.state.runs import Sender, acting_as, result_for_caller
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.state.thread_turn import also_in_threads
from effactor_interpreters.runtime.threads.from_threads import ask_from_thread, tell_from_thread
from effactor_interpreters.runtime.turns.current_task import (
    Steps,
    coroutine,
)
from effactor_interpreters.runtime.turns.run_queue import TELL_THRESHOLD
from effactor_interpreters.runtime.turns.turn import IDLE, STOPPED

_ITERABLE_WORK: Final = frozenset({COROUTINE, Future, Task})
"""The awaitables that `yield from` accepts without a wrapper."""


class ActorCell(Cell):
    """The base class of all cells, the runtime objects that an `ActorRef` forwards its calls to."""

    __slots__ = ()

    def __init__(
        self,
        system: System,
        actor: Actor[Any],
        parent: Cell | None,
        path: str,
        variables: Context | None = None,
    ) -> None:
        """Create the cell. *variables* is the context in which the actor's constructor ran."""
        if variables is None:
            variables = system.new_context()
        # `super()` would be slower, and this line runs for every spawn.
        Cell.__init__(self, system, parent, variables)
        self.ref: ActorRef[Any] = ActorRef(path, system.incarnation, self)
        self.adopt(actor)

    # ------------------------------------------------------------ for agents

    def next_task_id(self) -> str:
        """Generate an id for an agent's task. The id is unique within the system."""
        return f"{self.system.events._next_span()}"

    def current_envelope(self) -> MessageEnvelope | None:
        """Return the envelope of the message that is being handled.

        Callers need the envelope only for extras such as a cancellation token. If no running
        handler in the system has those extras, we skip the lookup and return None.
        """
        system = self.system
        return envelope_of(system.current_cell()) if system.inheritable_state_count else None

    def threaded(self, method: Callable[..., Any]) -> Callable[[Any], Any] | None:
        """Wrap the blocking *method* so that it runs in a thread of the actor's dispatcher.

        Return None if the actor's `def` handlers run on the event loop instead.
        """
        cell = self.system.current_cell()
        envelope = envelope_of(cell)
        if cell is None or envelope is None:
            return None
        threads = cell.handler_threads
        return None if threads is None else partial(threads.run, cell, envelope, method)

    # ------------------------------------------------------------ asking and telling

    async def ask(
        self,
        message: object,
        timeout: Duration | None = None,
        options: SendOptions | None = None,
    ) -> Any:
        """Send a message and wait for its reply."""
        system = self.system
        seconds = None
        is_simple = timeout is None and options is None and system.ask_timeout is None
        if (
            is_simple
            and not system.inheritable_state_count
            and self.is_plain
            and self.state == IDLE
            and type(message) in self.behavior.every
            and get_current_scope() is None
            and system.pool
            and system.time_slice.has_time()
        ):
            # Fast path: skip the checks in `send_ask`, which would make this ask 25 % slower.
            answer = self.take_turn((self, None, message))
            if type(answer) not in UNFINISHED:
                return answer
            answer = PendingAsk(pending_reply(self, message, None, answer))
        else:
            if not is_simple:
                seconds = time_to_wait(system, "ask", timeout, options)
            answer = send_ask(self, message, None, seconds, options)
            if type(answer) is not PendingAsk:
                return answer
        reply = answer.reply
        asker = system.current_cell() if reply.__class__ is Wait else None
        timer = begin_waiting(self, answer, message, seconds, asker)
        # `system.dump()` reads this local variable to show how long the ask has waited. It also
        # reads `self` and `message`.
        _since = system.world.clock()
        try:
            return await (reply if asker is None else wait_for(reply))
        except CancelledError:
            system.world.on_ask_cancelled(self)
            raise
        finally:
            if timer is not None:
                timer.cancel()

    async def tell(self, message: object, options: SendOptions | None = None) -> None:
        system = self.system
        system.tell_count += 1
        if system.tell_count > TELL_THRESHOLD and system.must_wait_at_threshold(system):
            await system.let_others_run()
        if not try_hold(self, message, options):
            tell_in_envelope(self, message, options, "tell")

    @override
    def tell_nowait(self, message: object, options: SendOptions | None = None) -> None:
        if not try_hold(self, message, options):
            tell_in_envelope(self, message, options)

    @override
    def send(
        self, message: object, options: SendOptions | None, fiber: Fiber[Sender] | None
    ) -> Any:
        """Send a message that expects no reply, from a program or a coroutine.

        If the sender must wait for room in the mailbox, return the object to wait on. Otherwise
        return None.
        """
        self.tell_nowait(message, options)

    ask_nowait = ask_nowait
    ask_stream = ask_stream
    tell_threadsafe = tell_from_thread
    ask_threadsafe = ask_from_thread

    # ------------------------------------------------------------ running handlers and programs

    @override
    def process(self, inbox: Any) -> None:
        """Handle a batch of items from the deque *inbox*, until a handler has to wait."""
        if self.system.cells_are_tasks:
            self.take_turn((self, inbox, None))
        else:
            process_in_task(self, inbox)

    @override
    def on_wait_for_child(self, child: Cell) -> None:
        break_cycle_through_child(self, child)

    @override
    def on_wait_after_cancel(self) -> None:
        start_grace_period(self)

    @override
    def on_fatal_error(self, error: BaseException) -> None:
        """Stop the actor and its children after a fatal error, such as KeyboardInterrupt."""
        if self.own_router is not None:
            for _routee, driver in self.own_router.cut_off():
                driver.close()
        for child in list(self.children.values()):
            child.on_fatal_error(error)
            if child.driver is not None:
                child.driver.close()
        close(self, f"stopped because of {quoted(error)}")
        mark_stopped(self)

    @override
    @coroutine
    def finish(self, work: Any, message: object = NO_MESSAGE) -> Steps[Any]:
        """Run the program or awaitable that a handler or hook returned, and return its result.

        For a hook, omit *message*. Return `STASHED` if the program stashed the message.
        """
        while type(work) not in PLAIN_REPLY_TYPES and is_work(work):
            if type(work) is GENERATOR:
                raise _not_a_reply(self, message, work)
            if issubclass(type(work), Program):
                program: Program[Any, Any, Any] = work
                self.handling: object = message
                try:
                    work = yield from self.run_program(program)
                    if self.handling is STASHED:
                        work = STASHED
                finally:
                    self.handling = NO_MESSAGE
                # Only a simulation checks the reply, so that live messages don't pay for it. With
                # `pure(program)`, a handler replies with a program on purpose.
                if (
                    self.system.world.is_simulated
                    and is_program(work)
                    and type(program) is not Pure
                ):
                    raise unrun_result(work, program)
                break
            awaited = work
            steps = work if type(work) in _ITERABLE_WORK else as_coroutine(work)
            work = yield from cast("Steps[Any]", steps)
            if work is awaited:  # the result of a client or a pool that connects when it is awaited
                break
        return work

    @override
    @coroutine
    def run_program(
        self, program: Program[Any, Any, Any], context: Context | None = None
    ) -> Steps[Any]:
        fiber = self.system.new_fiber(self.system.table, self)
        if context is None and not self.system.carrier.carries_all:
            # Like an `async def` handler, the program works on the actor's own variables. With
            # `propagate=True`, it keeps its copy, because nothing may outlast the message.
            fiber.context = self.variables
            outcome = timed_program(self, fiber.start, program)
        else:
            if context is not None:
                fiber.context = context
            outcome = fiber.context.run(timed_program, self, fiber.start, program)
        if outcome is None:
            outcome = yield from wait_for_program(ProgramWait(fiber))
        return result_for_caller(self.system, outcome)

    @override
    def run_fiber(self, fiber: Fiber) -> None:
        take_step = partial(timed_program, self)
        if self.system.cells_are_tasks:
            self.run_outside_handler(fiber.context, take_step, fiber.turn)
        else:
            # We normally identify a message's sender by asyncio's current task. On this Python an
            # actor cannot pose as a task, so set the sender explicitly.
            with acting_as(self):
                self.run_outside_handler(fiber.context, take_step, fiber.turn)

    # ------------------------------------------------------------ as an asyncio task

    @override
    def cancel(self, msg: object = None) -> bool:
        """Cancel what the handler waits for. A task group may also cancel an idle actor."""
        driver = self.driver
        if driver is None:
            report_cancellation_by_group(self, sys._getframe(1))
            return False
        driver.cancel(msg)
        if type(driver.waiting) is ProgramWait and is_cancelled_by_anyio(self):
            # The wait lasts until the program has cleaned up, and anyio would cancel it again and
            # again. Only the handler can enter a shield, because anyio is iterating over its tasks.
            self.resume()
        return True

    def add_done_callback(self, function: Callable[[Any], object], *, context: Any = None) -> None:
        """Call *function* with this object when the actor has stopped, as a task does."""
        callback = EndCallback(self, function, context)
        front = self.front
        if front.state == STOPPED:
            callback.set_result(None)
        else:
            front.extras.joiners[callback] = None

    def remove_done_callback(self, function: Callable[[Any], object]) -> int:
        """Remove every registration of *function*, and return how many were removed."""
        extras = self.front.extras
        before = extras.joiners
        extras.joiners = {
            joiner: None
            for joiner in before
            if type(joiner) is not EndCallback or joiner.function != function
        }
        return len(before) - len(extras.joiners)

    # ------------------------------------------------------------ stopping

    async def stop(self, mode: HowToStop) -> None:
        """Ask the actor to stop."""
        if mode != "graceful" or not stop_idle(self):
            self.stop_nowait(mode, "stop")

    @also_in_threads
    def stop_nowait(self, mode: HowToStop, where: str = "stop_nowait") -> None:
        """Ask the actor to stop. *where* is the calling function's name, for error messages."""
        check_stop_mode(where, mode)
        if get_ident() != self.system.thread:
            check_on_loop(self.system, f"ref.{where}")
        stop_cell(self, mode)

    async def join(self) -> None:
        """Wait until the actor has stopped."""
        system = self.system
        if self.state == STOPPED:
            return
        check_on_loop(system, "ref.join")
        Asker(system).check_join(self)
        await join(self)


def _not_a_reply(cell: Cell, message: object, generator: Any) -> TypeError:
    """Build the error for a handler that returns an async generator instead of yielding items."""
    what = "a hook" if message is NO_MESSAGE else f"the handler for {type(message).__name__}"
    return TypeError(
        f"{what} of {cell.full_path} returned the async generator {generator.__qualname__}(), but "
        "it must yield the items itself; write an `async def` handler with `async for item in "
        "...: yield item`"
    )
