"""Warn of handlers that block the event loop.

Only a system with a limit pays for this: `ActorSystem(slow=0.1)`, or one in asyncio's debug mode.
"""

from collections.abc import Callable, Coroutine, Generator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, final

from effactor._internal.quoting import class_of
from effactor_interpreters.runtime.state.envelope import envelope_of

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell


def timed_program(cell: Cell, step: Callable[..., Any], *args: object) -> Any:
    """Run one step of an actor's program, and warn if it blocks the event loop for too long."""
    if cell.system.slow is None:
        return step(*args)
    envelope = envelope_of(cell)
    if envelope is None:  # the program belongs to a lifecycle hook, which we do not time
        return step(*args)
    return StepTimer(cell, class_of(envelope.message)).run(step, *args)


@final
@dataclass(eq=False, repr=False, slots=True)
class StepTimer:
    """Times the steps of one handler. A step lasts until the handler waits or ends."""

    _cell: Cell
    _message_class: type[Any]

    def run(self, step: Callable[..., Any], *args: object) -> Any:
        """Call *step*, and log a warning if it takes too long."""
        system = self._cell.system
        held_before = system.nested_handler_seconds
        system.nested_handler_seconds = 0.0
        began = system.world.clock()
        try:
            return step(*args)
        finally:
            seconds = system.world.clock() - began
            # Subtract the time spent in other actors' handlers that this handler called directly.
            # They get their own warnings.
            own_seconds = seconds - system.nested_handler_seconds
            system.nested_handler_seconds = held_before + seconds
            if system.slow is not None and own_seconds >= system.slow:
                self._warn(own_seconds)

    def _warn(self, seconds: float) -> None:
        handler = self._cell.behavior.every.get(self._message_class)
        self._cell.system.log.warning(
            "%s blocked the event loop for %.3g s in %s while handling %s; to run a `def` handler "
            'in a thread, write spawn(..., dispatcher="thread")',
            self._cell.full_path,
            seconds,
            getattr(handler, "__qualname__", "a handler"),
            self._message_class.__name__,
        )

    async def awaiting(self, work: Coroutine[Any, Any, Any]) -> Any:
        """Await a handler's coroutine, timing each stretch between two suspensions."""
        return await _TimedSteps(self, work)


@final
@dataclass(eq=False, repr=False, slots=True)
class _TimedSteps:
    """Runs each step of a coroutine through a `StepTimer`.

    This is a class and not a generator function, so that `frames_of` can find the coroutine.
    """

    _timer: StepTimer
    _work: Coroutine[Any, Any, Any]

    def __await__(self) -> Generator[Any, Any, Any]:
        return self

    def __iter__(self) -> Generator[Any, Any, Any]:  # noqa: PYI058 - it has `send` and `throw`
        return self

    def __next__(self) -> object:
        return self._timer.run(self._work.send, None)

    def send(self, value: object) -> object:
        return self._timer.run(self._work.send, value)

    def throw(self, *error: object) -> object:
        return self._timer.run(self._work.throw, *error)

    def close(self) -> None:
        self._work.close()
