"""`SystemNames`: names for the systems that were given none."""

from __future__ import annotations

import threading
from itertools import count
from typing import TYPE_CHECKING, Final
from weakref import ref

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.system import System

NAMELESS: Final = "system"
"""What the first nameless system is called, and what paths may call any of them."""


class SystemNames:
    """Hands out names; a world has one of these.

    All live systems of a process share one, because they share the log. So it is thread-safe.
    """

    def __init__(self) -> None:
        self._nameless: dict[int, ref[System]] = {}
        self._private = count(1)
        self._lock = threading.Lock()

    def nameless(self, system: System) -> str:
        """Name a system, with the lowest free number: `system`, `system-2` and so on."""
        with self._lock:
            for number in count(1):
                weak_holder = self._nameless.get(number)
                holder = None if weak_holder is None else weak_holder()
                if holder is None or holder.is_over:
                    self._nameless[number] = ref(system)
                    return NAMELESS if number == 1 else f"{NAMELESS}-{number}"
        raise AssertionError  # `count` never ends

    def private(self) -> int:
        """Number a private system; no number is given twice."""
        return next(self._private)
