"""Install profile and trace hooks temporarily, restoring those of a profiler or debugger after."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Any

from effactor._internal.context_managers import contextmanager

if TYPE_CHECKING:
    from collections.abc import Callable, Generator
    from types import FrameType

    Hook = Callable[[FrameType, str, Any], Any]


@contextmanager
def profiled(hook: Hook) -> Generator[None]:
    """Install *hook* with `sys.setprofile` for the duration of the block."""
    outer: Any = sys.getprofile()
    sys.setprofile(hook)
    try:
        yield
    finally:
        if outer is None or callable(outer):
            sys.setprofile(outer)
        else:
            # The previous profiler is written in C, and `sys.setprofile` takes only a callable. So
            # ask the profiler to reinstall itself.
            sys.setprofile(None)
            if hasattr(outer, "enable"):
                outer.enable()


@contextmanager
def traced(hook: Hook) -> Generator[None]:
    """Install *hook* with `sys.settrace` for the duration of the block."""
    outer = sys.gettrace()
    sys.settrace(hook)
    try:
        yield
    finally:
        sys.settrace(outer)
