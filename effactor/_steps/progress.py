"""How a step writes to its run's progress log."""

from collections.abc import Callable
from contextvars import ContextVar
from dataclasses import dataclass
from typing import (
    TYPE_CHECKING,
    Final,
    Protocol,
    final,
)

if TYPE_CHECKING:
    from effactor._steps.executions import StepAttempt
    from effactor._steps.keys import StepKey


@final
@dataclass(eq=False)
class ProgressAttempt:
    """Groups the progress entries that one execution of a step or checkpoint writes.

    If the code runs again, its new entries replace the earlier entries with the same `key`.

    Attributes:
        begun_in: The retry attempt that started this execution, if a retry loop inside the step
            started it.
        has_written: Whether this execution has added an entry. The progress log sets this flag.
    """

    key: str
    begun_in: StepAttempt | None = None
    has_written: bool = False


class StepProgress(Protocol):
    """The interface through which a durable step writes to its run's progress log."""

    def add_progress(self, value: object, attempt: ProgressAttempt) -> None:
        """Append an entry to the run's progress log. This is thread-safe and does not block."""


type WriteProgress = Callable[[object], None]
"""Appends a value of one step to the progress log. It is thread-safe and does not block."""


class RunProgress(Protocol):
    """The progress log of a run in memory. Its steps have no `KeyScope`, so they get a writer."""

    def add(self, value: object) -> None:
        """Append a value of `free_progress`, or raise `Unencodable`."""

    def writer(self, key: StepKey | None, has_ended: Callable[[], bool]) -> WriteProgress:
        """Return the writer for an attempt of a step. *key* is set if a `retry` may repeat it."""
        ...


current_writer: Final[ContextVar[WriteProgress | None]] = ContextVar(
    "effactor_progress", default=None
)
"""Set in the calls of a run in memory that has an id, and in the handlers that such a run asks."""
