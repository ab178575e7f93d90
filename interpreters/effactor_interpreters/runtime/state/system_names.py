"""`SystemNames`: generates names for unnamed actor systems."""

import threading
from itertools import count
from typing import TYPE_CHECKING, Final
from weakref import ref

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.system import System

DEFAULT_SYSTEM_NAME: Final = "system"
"""The name generated for the first unnamed system. The next gets "system-2", and so on.

Every unnamed system also accepts paths that start with `/system/`.
"""


class SystemNames:
    """Generates unique system names.

    All real systems in a process share one instance, because they write to the same log. So this
    class is thread-safe.
    """

    def __init__(self) -> None:
        self._nameless: dict[int, ref[System]] = {}
        self._private = count(1)
        self._lock = threading.Lock()

    def generate_name(self, system: System) -> str:
        """Name a system, with the lowest free number: `system`, `system-2` and so on."""
        with self._lock:
            for number in count(1):
                weak_holder = self._nameless.get(number)
                holder = None if weak_holder is None else weak_holder()
                if holder is None or holder.is_over:
                    self._nameless[number] = ref(system)
                    return DEFAULT_SYSTEM_NAME if number == 1 else f"{DEFAULT_SYSTEM_NAME}-{number}"
        raise AssertionError  # unreachable, because the loop is infinite

    def private(self) -> int:
        """Return a unique number for a system that effactor creates internally."""
        return next(self._private)
