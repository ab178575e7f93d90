"""Lets a cleanup wait although anyio has cancelled its task.

`task.cancel()` raises `CancelledError` once. A cancel scope of anyio raises it at each `await`, and
tries again in each iteration of the event loop. So a cleanup that waits is cut off, and a loop that
ignores cancellations uses a whole core. Only a shielded scope ends these repetitions:
https://anyio.readthedocs.io/en/stable/cancellation.html#shielding

We never import anyio. If the application has not loaded it, there is no cancel scope.

Rejected: shielding a task that is not cancelled yet. Its first cancellation would come late,
whereas `task.cancel()` ends the wait at once.
"""

import sys
from contextlib import AbstractContextManager, suppress
from math import inf
from typing import final


def is_in_cancelled_scope() -> bool:
    """Return whether anyio would cancel the next `await` of the current task."""
    if "anyio._backends._asyncio" not in sys.modules:  # anyio loads it for its first scope
        return False
    try:
        deadline: float = sys.modules["anyio"].current_effective_deadline()
    except RuntimeError:  # there is no task, as when the garbage collector closes a coroutine
        return False
    return deadline == -inf


@final
class AnyioShield:
    """A `with` block in which an earlier cancellation by anyio is not repeated.

    `task.cancel()` still works in it. In a task that anyio has not cancelled, it does nothing.
    """

    def __init__(self) -> None:
        self._scope: AbstractContextManager[object] | None = None

    def __enter__(self) -> None:
        if is_in_cancelled_scope():
            scope: AbstractContextManager[object] = sys.modules["anyio"].CancelScope(shield=True)
            scope.__enter__()
            self._scope = scope

    def __exit__(self, *_error: object) -> None:
        if self._scope is not None:
            # anyio refuses this if a coroutine is closed from outside of its task.
            with suppress(RuntimeError):
                self._scope.__exit__(None, None, None)
