"""Install profile and trace hooks temporarily, restoring those of a profiler or debugger after."""

import sys
from collections.abc import Callable, Generator
from types import FrameType
from typing import TYPE_CHECKING, Any

from effactor._internal.context_managers import contextmanager

if TYPE_CHECKING:
    Hook = Callable[[FrameType, str, Any], Any]


@contextmanager
def profiled(hook: Hook) -> Generator[None]:
    """Install *hook* with `sys.setprofile` for the duration of the block."""
    outer = sys.getprofile()
    sys.setprofile(hook)
    try:
        yield
    finally:
        sys.setprofile(outer if callable(outer) else None)  # a profiler in C may be no callable


@contextmanager
def traced(hook: Hook) -> Generator[None]:
    """Install *hook* with `sys.settrace` for the duration of the block."""
    outer = sys.gettrace()
    sys.settrace(hook)
    try:
        yield
    finally:
        sys.settrace(outer)
