"""Log exceptions that cannot reach the caller of a program, and combine several into one."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Any, Final

from effactor.errors import Failed

if TYPE_CHECKING:
    from collections.abc import Sequence

    from effactor_interpreters.fibers.fiber import Fiber

_LOG: Final = logging.getLogger("effactor.program")


def lost(fiber: Fiber, what: str, error: Any) -> None:
    """Log a failure or defect that cannot reach the caller of the program; *what* says why."""
    exception = error if isinstance(error, BaseException) else Failed(error)
    who = getattr(fiber.owner, "full_path", fiber.owner.description)
    _LOG.error("%s: %s", who, what, exc_info=exception)


def together(message: str, defects: Sequence[BaseException]) -> BaseException:
    """Make one exception of several: the only one, or a group of them."""
    return defects[0] if len(defects) == 1 else BaseExceptionGroup(message, defects)
