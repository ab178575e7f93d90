"""`ActorSystem.block_on`: lets code without an event loop wait for what a coroutine would await.

Who awaits the work depends on the caller:

* A handler or hook in a thread hands it to its actor. See `ThreadTurn`.
* Any other thread appends a simple ask to the run of a busy blocking actor: see `block_on_ask.py`.
* Otherwise it has the work awaited by a new task on the system's event loop. If the system has not
  started, it gets an event loop of its own, in a `LoopThread`.
* A simulated `def` test that takes `sim` drives the event loop itself, so it runs the simulation
  until the work is done.

A system with its own event loop shuts down when its process exits: see `ExitHook`. The event loop
keeps running after the shutdown, so that a late call gets the same error as an `await` would.

Rejected:

* A synchronous twin of the system and its refs, which would have each overload twice.
* A free function, which could not know the event loop of a ref.
"""

import asyncio
import sys
import threading
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from functools import partial
from inspect import CORO_CREATED, getcoroutinestate, isawaitable, iscoroutine
from typing import cast, final, override

from effactor._internal.quoting import outlined
from effactor.programs._exits import Died, Succeeded
from effactor.programs._structure import is_program
from effactor_interpreters.fibers.context.variables import (
    PrivateContext,
    PrivateSteps,
    application_values,
    context_with,
    using_values,
)
from effactor_interpreters.runtime.lifecycle.shutdown import DEFAULT_TIMEOUT, has_deadline_ahead
from effactor_interpreters.runtime.state.loop_checks import check_not_forked, wrong_loop_message
from effactor_interpreters.runtime.state.owning_systems import ENTERED_SYSTEM, OWNING_SYSTEMS
from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.state.thread_turn import context_outside_of_turn, turn_of_thread
from effactor_interpreters.runtime.system.block_on_ask import block_for_reply, take_ask_call
from effactor_interpreters.runtime.threads.dispatchers import dispatchers_of
from effactor_interpreters.runtime.threads.loop_thread import (
    LoopThread,
    call_on_loop,
    check_python_still_runs_threads,
    is_in_simulation,
    is_on_a_loop,
    outcome_of,
    result_of,
)
from effactor_interpreters.runtime.threads.process_exit import ExitHook, LoopForExit
from effactor_interpreters.runtime.turns.current_task import Steps, coroutine


def block_on[A](
    system: System,
    work: Awaitable[A],
    *,
    start: Callable[[], Awaitable[object]],
    shut_down: Callable[..., Awaitable[object]],
) -> A:
    """Await *work*, as `ActorSystem.block_on` describes.

    Args:
        start: Starts the system, as `async with` does.
        shut_down: Shuts the system down, gracefully unless it gets another mode.
    """
    _check_awaitable(work)
    _check_loop_of(work, system)
    try:
        check_python_still_runs_threads()
        _check_process(system)
        run_in_test = system.world.runner_of_test()
        if run_in_test is not None:
            if system.loop is None:
                starting = partial(_start_without_variables_of_caller, system, start)
                result_of(run_in_test(outcome_of(starting)))
            awaiting = outcome_of(lambda: _within(system, lambda: work))
            outcome: Succeeded[A] | Died = run_in_test(awaiting)
            return result_of(outcome)
        if is_on_a_loop():
            raise RuntimeError(
                "block_on: this thread runs an event loop, and waiting here would freeze it; write "
                "await in place of block_on, or in an actor, give it "
                'dispatcher="thread" and wait in a `def` handler or in `def on_started`, because '
                "__init__ and the hooks of an actor that shares its threads run on the event loop"
            )
        turn = turn_of_thread()
        if turn is not None and turn.cell.system is system:
            return turn.wait_for(lambda: work)
        system.parts.get(OwnLoop).start_if_needed(start, shut_down)
        ask = take_ask_call(work)
        if ask is not None:
            reply = ask.try_send(system)
            if reply is not None:
                return cast("A", block_for_reply(system, reply))
            work = ask.coroutine(system)
        return _await_in_task(system, lambda: work)
    except KeyboardInterrupt, SystemExit:
        raise  # a signal has interrupted the wait, so the event loop may be starting the work now
    except BaseException:
        # The work was refused or cancelled, or a simulated run has ended.
        if iscoroutine(work) and getcoroutinestate(work) == CORO_CREATED:
            work.close()  # or Python would warn that it was never awaited
        raise


def _check_awaitable(work: object) -> None:
    if is_program(work):
        way_out = "to run a Program, write system.block_on(system.run_free(program))"
    elif isawaitable(work):
        return
    elif isinstance(work, Future):
        way_out = "to wait for this future, call its method result()"
    elif callable(work):
        way_out = "call the function, as in system.block_on(system.shutdown())"
    else:
        way_out = "pass what you would await, as in system.block_on(ref.ask(message))"
    raise TypeError(f"block_on: work must be awaitable, got {outlined(work)}; {way_out}")


def _check_loop_of(work: object, system: System) -> None:
    """Refuse a future that was made for another event loop, as `asyncio.gather` does in `main`."""
    if asyncio.isfuture(work) and not work.done() and work.get_loop() is not system.loop:
        raise RuntimeError(
            "block_on: this future belongs to another event loop than the actor system "
            f"{system.name!r}; call functions such as asyncio.gather inside of an `async def` "
            "function, and pass its coroutine"
        )


def _check_process(system: System) -> None:
    """Refuse a system that belongs to another process, whether real or simulated."""
    check_not_forked(system, "block_on")
    if is_in_simulation() and not system.world.is_simulated:
        raise RuntimeError(
            f"block_on: the actor system {system.name!r} was created outside of this simulation, "
            "and each simulated run needs its own; create it in the test or in one of its fixtures"
        )
    if system.world.is_simulated and not is_in_simulation():
        raise RuntimeError(
            f"block_on: the actor system {system.name!r} belongs to a simulation, and this code "
            "runs outside of it; create a new ActorSystem"
        )


def _await_in_task[A](system: System, function: Callable[[], Awaitable[A]]) -> A:
    loop = system.loop
    if loop.is_closed():
        raise RuntimeError(f"block_on: {wrong_loop_message(system)}")
    if threading.get_ident() == system.thread:
        raise RuntimeError(
            f"block_on: the event loop of the actor system {system.name!r} belongs to this thread, "
            "and cannot run while the thread waits; write loop.run_until_complete(...), or start "
            "the system with block_on too"
        )
    within = partial(_within, system, function)
    call = partial(
        call_on_loop,
        loop,
        within,
        cleanup_timeout=DEFAULT_TIMEOUT,
        has_deadline=partial(has_deadline_ahead, system),
    )
    context = context_outside_of_turn()  # the caller may be a handler of another system
    return call() if context is None else context.run(call)


async def _within[A](system: System, function: Callable[[], Awaitable[A]]) -> A:
    """Await the result of *function*, as inside of `async with system`."""
    with using_values({ENTERED_SYSTEM: system, OWNING_SYSTEMS: (system,)}):
        return await function()


@coroutine
def _start_without_variables_of_caller(
    system: System, start: Callable[[], Awaitable[object]]
) -> Steps[None]:
    """Start the system without the application's context variables.

    The first caller of `block_on` may be a web request, whose variables all actors would keep. That
    request may have created the system too, so we do not use the variables of that time either.
    """
    context = system.new_context()
    of_application = context.run(application_values)
    own = {variable: value for variable, value in context.items() if variable not in of_application}
    yield from PrivateSteps(PrivateContext(context_with(own)), _within(system, start).__await__())


@final
class OwnLoop(Part):
    """Gives a system an event loop in a background thread, if its first use is `block_on`."""

    def __init__(self, system: System) -> None:
        self._system = system
        self._starting = threading.RLock()  # a signal handler may enter it again
        self._is_starting = False
        self._thread: LoopThread | None = None
        self._exit_hook: ExitHook | None = None
        self._last_shutdown: asyncio.Future[object] | None = None

    def start_if_needed(
        self, start: Callable[[], Awaitable[object]], shut_down: Callable[..., Awaitable[object]]
    ) -> None:
        """Start the system unless it has started. Other threads wait until that is complete."""
        system = self._system
        with self._starting:
            if self._is_starting:
                raise RuntimeError(
                    "block_on: this signal handler or __del__ has interrupted the start of the "
                    f"actor system {system.name!r}; only set a flag or call sys.exit() there"
                )
            if system.loop is not None:
                return
            main = threading.main_thread()
            if threading.current_thread() is main and not main.is_alive():
                raise RuntimeError(
                    "block_on: the process is exiting, so nothing would shut the actor system "
                    f"{system.name!r} down if it started now; start it before the end of main"
                )
            try:
                self._is_starting = True
                if self._thread is None:
                    self._thread = LoopThread(new_loop=LoopForExit)
                self._thread.call(partial(self._start_on_loop, start, shut_down))
            finally:
                self._is_starting = False

    async def _start_on_loop(
        self, start: Callable[[], Awaitable[object]], shut_down: Callable[..., Awaitable[object]]
    ) -> None:
        system = self._system
        if not system.world.is_simulated:  # a simulation ends its systems itself
            dispatchers_of(system).use_daemon_threads()
            # The functions of `atexit` run in reverse order. `LoopThread` has already made
            # `weakref.finalize` register its function, so the actors stop before such finalizers
            # end the thread of a store, or delete a temporary folder.
            self._exit_hook = ExitHook(partial(self._shut_down_at_exit, shut_down))
        await _start_without_variables_of_caller(system, start)

    def _shut_down_at_exit(self, shut_down: Callable[..., Awaitable[object]]) -> None:
        """Shut down gracefully. As under `serve`, only a second Ctrl-C drops the waiting work."""
        system = self._system
        # Python has kept the exception that has ended `main`.
        is_interrupted = isinstance(getattr(sys, "last_exc", None), KeyboardInterrupt)
        while True:
            try:
                _await_in_task(system, partial(self._join_last_shutdown, shut_down))
            except KeyboardInterrupt, SystemExit:
                if is_interrupted:
                    break
                is_interrupted = True
                text = "the system %r finishes its work; a second signal stops it immediately"
                system.log.warning(text, system.name)
            else:
                return
        _await_in_task(system, partial(shut_down, "now"))

    async def _join_last_shutdown(self, shut_down: Callable[..., Awaitable[object]]) -> None:
        # A signal must not cancel the last part of the shutdown, which writes to the stores.
        if self._last_shutdown is None:
            self._last_shutdown = asyncio.ensure_future(shut_down())
        await asyncio.shield(self._last_shutdown)

    @override
    async def finish(self) -> None:
        if self._exit_hook is not None:
            self._exit_hook.cancel()  # otherwise the system could never be freed
