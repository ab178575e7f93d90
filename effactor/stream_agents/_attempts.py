"""`Attempts`: call a function that handles events, and retry it after each failure."""

from __future__ import annotations

from asyncio import CancelledError, current_task, sleep
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final, final

from effactor._quoting import quoted
from effactor_interpreters.runtime.messages.dead_letters import FAILED

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Generator

    from effactor.stream_agents._intake import Intake

TRIES: Final = 5
"""How often a function may fail for one event, which is then a dead letter."""

_LONGEST_PAUSE: Final = 10.0


@contextmanager
def own_cancellation() -> Generator[None]:
    """Let only a cancellation of this task end it, and not one of what it awaits."""
    try:
        yield
    except CancelledError as error:
        task = current_task()
        if task is None or task.cancelling():
            raise
        raise RuntimeError("a task or future that the function awaited was cancelled") from error


@final
class Attempts:
    """Calls a function that handles the events of an intake."""

    def __init__(
        self, name: str, intake: Callable[[], Intake], function: Callable[[], Awaitable[None]]
    ) -> None:
        self._name = name
        self._intake = intake
        self._function = function
        self._failed_at = -1  # how many events were handled before the last failure
        self._failures = 0  # since then

    async def run(self) -> None:
        """Call the function until it returns, or has failed 5 times without an event."""
        while True:
            try:
                with own_cancellation():
                    await self._function()
                self._intake().finish()
            except Exception as error:
                await self._failed(error)
            else:
                return

    async def _failed(self, error: Exception) -> None:
        """Tell those who asked; let the other events come again, or give them up."""
        intake, name = self._intake(), self._name
        events = intake.unhandled()
        if intake.fail(error) and events:
            intake.acknowledge(intake.taken)
            return
        if self._failed_at != intake.handled:
            self._failed_at, self._failures = intake.handled, intake.tries()
        self._failures += 1
        what = f"handling {events[0][0]}" if events else "its function"
        text = "%s: %s failed, attempt %d of %d: %s"
        intake.system.log.warning(
            text, name, what, self._failures, TRIES, quoted(error), exc_info=error
        )
        if self._failures < TRIES:
            await sleep(min(0.1 * 2 ** (self._failures - 1), _LONGEST_PAUSE))
            intake.go_back()
            return
        if not events:
            raise error
        for event, message in events:
            reason = f"{event} failed {self._failures} times, the last time with {quoted(error)}"
            intake.system.dead_letter(message, name, reason, FAILED)
        intake.acknowledge(intake.taken)
