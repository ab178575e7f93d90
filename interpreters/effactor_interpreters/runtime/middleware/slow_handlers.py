"""Warn about handlers that block the event loop.

Only a system with a limit pays for it: `ActorSystem(slow=0.1)`, or one in asyncio's debug mode.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, final

from effactor_interpreters.runtime.messages.envelope import envelope_of
from effactor_interpreters.runtime.messages.outcomes import COROUTINE
from effactor_interpreters.runtime.scheduling.coroutines import coroutine

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.messages.envelope import MessageEnvelope


def timed(call: Callable[..., Any], cell: Cell, envelope: MessageEnvelope, message: Any) -> Any:
    """Let *call* call a handler, and warn of each step that takes too long, if there is a limit."""
    if cell.system.slow is None:
        return call(cell, envelope, message)
    kind: type[Any] = type(message)  # pyright: ignore[reportUnknownVariableType]
    steps = _Steps(cell, kind)
    answer = steps.run(call, cell, envelope, message)
    return steps.awaiting(answer) if type(answer) is COROUTINE else answer


def timed_program(cell: Cell, step: Callable[..., Any], *args: Any) -> Any:
    """Let a program that runs as an actor take a step, and warn if it takes too long."""
    envelope = envelope_of(cell)
    if envelope is None:  # a hook's
        return step(*args)
    kind: type[Any] = type(envelope.message)  # pyright: ignore[reportUnknownVariableType]
    return _Steps(cell, kind).run(step, *args)


@final
class _Steps:
    """The steps of one handler: each lasts until it waits, or ends."""

    def __init__(self, cell: Cell, kind: type[Any]) -> None:
        self._cell = cell
        self._kind = kind

    def run(self, step: Callable[..., Any], *args: Any) -> Any:
        """Take one step."""
        system = self._cell.system
        clock = system.world.clock
        began, outer = clock(), system.held
        system.held = 0.0
        try:
            return step(*args)
        finally:
            took = clock() - began
            # Other actors' handlers may have run on its stack: those are warned of themselves.
            own, system.held = took - system.held, outer + took
            if system.slow is not None and own >= system.slow:
                self._warn(own)

    def _warn(self, seconds: float) -> None:
        cell, kind = self._cell, self._kind
        handler = cell.behavior.every.get(kind)
        system = cell.system
        system.log.warning(
            "%s blocked the event loop for %.3g s in %s while handling %s; to run a `def` handler "
            'in a thread, write spawn(..., dispatcher="thread")',
            cell.full_path,
            seconds,
            getattr(handler, "__qualname__", "a handler"),
            kind.__name__,
        )

    async def awaiting(self, work: Any) -> Any:
        """Step a handler's coroutine, as `await` does."""
        return await self._steps(work)

    @coroutine
    def _steps(self, work: Any) -> Generator[Any, Any, Any]:
        step, value = work.send, None
        while True:
            try:
                waited = self.run(step, value)
            except StopIteration as end:
                return end.value
            try:
                value = yield waited
                step = work.send
            except GeneratorExit:
                work.close()
                raise
            except BaseException as error:
                step, value = work.throw, error
