"""How a step writes to its run's progress log."""

from dataclasses import dataclass
from typing import (
    TYPE_CHECKING,
    Protocol,
    final,
)

if TYPE_CHECKING:
    from effactor._steps.executions import StepAttempt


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
