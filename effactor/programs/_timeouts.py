"""The nodes of `timeout` and `deadline`."""

from __future__ import annotations

from typing import Any, final

from effactor.programs._program import A_co, E_co, F_co, Program


@final
class TimedOut(Program[A_co, E_co, F_co]):
    """Run *source*; after *seconds* interrupt it and fail with `Timeout`."""

    __slots__ = ("seconds", "source")

    def __init__(self, source: Program[Any, Any, Any], seconds: float) -> None:
        self.source: Program[Any, Any, Any] = source
        self.seconds: float = seconds


@final
class Deadline(Program[A_co, E_co, F_co]):
    """Like `TimedOut`, but the time limit also applies to asks in forks of *source*."""

    __slots__ = ("seconds", "source")

    def __init__(self, source: Program[Any, Any, Any], seconds: float) -> None:
        self.source: Program[Any, Any, Any] = source
        self.seconds: float = seconds
