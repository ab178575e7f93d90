"""Borrow Python's hooks for calls and lines from a profiler, debugger or coverage tool."""

from __future__ import annotations

import sys
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Callable, Generator
    from types import FrameType

    Hook = Callable[[FrameType, str, Any], Any]


@contextmanager
def profiled(hook: Hook) -> Generator[None]:
    """Let *hook* see each call and return of this thread, as `sys.setprofile` does."""
    outer: Any = sys.getprofile()
    sys.setprofile(hook)
    try:
        yield
    finally:
        if outer is None or callable(outer):
            sys.setprofile(outer)
        else:  # a profiler that is written in C, such as cProfile, must install itself
            sys.setprofile(None)
            if hasattr(outer, "enable"):
                outer.enable()


@contextmanager
def traced(hook: Hook) -> Generator[None]:
    """Let *hook* choose the frames whose lines it sees, as `sys.settrace` does."""
    outer = sys.gettrace()
    sys.settrace(hook)
    try:
        yield
    finally:
        sys.settrace(outer)
