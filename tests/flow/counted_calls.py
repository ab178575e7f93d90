"""Count the work that something takes: unlike time it is the same on every machine."""

import sys
from collections.abc import Callable

from effactor_interpreters.simulation.exploration.trials import without_gc


def calls_in(function: Callable[[], object]) -> int:
    """Call a function, and count all calls and returns within it."""
    calls = 0

    def count(*_: object) -> None:
        nonlocal calls
        calls += 1

    with without_gc():  # a collection would add the calls of finalizers
        sys.setprofile(count)
        try:
            function()
        finally:
            sys.setprofile(None)
    return calls
