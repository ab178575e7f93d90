"""`RunningStep`: lets a due timeout wait for the outcome of a step that has already ended.

Between the end of a step's function and `Machine.complete` lie several turns of the event loop. A
timeout that fired in between would be stored, and the step's result would be lost.
"""

import asyncio
from typing import TYPE_CHECKING, final

from effactor_interpreters.fibers.ended_steps import LastTurns, has_ended_step

if TYPE_CHECKING:
    from effactor_interpreters.fibers.fiber import Fiber


@final
class RunningStep:
    """One call of `Performer.perform`, which runs the step's operation in a fiber."""

    __slots__ = ("_changed", "_fiber")

    def __init__(self) -> None:
        self._fiber: Fiber | None = None
        self._changed: asyncio.Event | None = None  # set when `_fiber` changes

    def use_fiber(self, fiber: Fiber | None) -> None:
        """Note the fiber in which the step waits, or None once its outcome has been returned."""
        self._fiber = fiber
        if self._changed is not None:
            self._changed.set()

    def interrupt(self) -> None:
        """Interrupt the step now. Until its cancelled task has a turn, it could take an item."""
        if self._fiber is not None:
            self._fiber.interrupt()

    @property
    def has_result(self) -> bool:
        fiber = self._fiber
        return fiber is not None and (fiber.outcome is not None or has_ended_step(fiber))

    async def wait_for_result(self) -> None:
        """Wait until the step's outcome has been returned, or the step waits again."""
        fiber = self._fiber
        if fiber is not None and has_ended_step(fiber):
            has_continued = asyncio.Event()
            LastTurns(fiber, has_continued.set).begin()
            await has_continued.wait()
        if self._fiber is not None and self._fiber.outcome is not None:
            self._changed = asyncio.Event()
            await self._changed.wait()
