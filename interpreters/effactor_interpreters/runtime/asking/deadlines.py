"""How long an ask waits by its own timeout or the system's default, and how that ends."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any

from effactor._arguments import waiting_time
from effactor.errors import AskTimeout

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.runtime.actors.cell import Cell


def patience(system: Any, timeout: float | None, where: str) -> float | None:
    """Return for how many seconds an ask waits; None for ever. *where* is for the error."""
    if (type(timeout) is int or type(timeout) is float) and 0 <= timeout < math.inf:
        return timeout  # the most frequent case
    if timeout is None:
        default: float | None = system.ask_timeout
        return default
    return None if timeout == math.inf else waiting_time(where, timeout)


def limit_of(asker: Any) -> float | None:
    """Return when the reply of an actor's running handler is wanted no more, or None for never.

    That is a time on the loop's clock. For an *asker* that is no actor it is None.
    """
    limited = None if asker is None else asker.system.limited
    return limited[1] if limited is not None and limited[0] is asker else None


def expire(reply: Any, target: Cell, message: Any, timeout: float) -> Callable[[], None]:
    """Return the callback of an ask's timer, which settles the reply with `AskTimeout`."""

    def expired() -> None:
        if not reply.done():
            reply.set_exception(AskTimeout(target.full_path, message, timeout))
            target.system.world.asker_left(target)

    return expired
