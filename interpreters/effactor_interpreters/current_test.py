"""What the interpreters tell the running pytest test, whoever has called them.

The pytest plugin imports this module in each session, so it imports nothing else of effactor.
"""

from __future__ import annotations

from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Generator, Iterable


@dataclass(slots=True)
class Remarks:
    """What the runs, searches and sweeps of one test have to say besides their results.

    Attributes:
        warnings: Reasons why a passing result may be misleading, each once.
    """

    warnings: dict[str, None] = field(default_factory=dict[str, None])


_remarks: ContextVar[Remarks | None] = ContextVar("remarks", default=None)
"""The pytest plugin sets this variable for each test, and the functions below add to it."""


@contextmanager
def collect_remarks() -> Generator[Remarks]:
    """Yield an object that receives the remarks of all runs in the block."""
    remarks = Remarks()
    token = _remarks.set(remarks)
    try:
        yield remarks
    finally:
        _remarks.reset(token)


def report_warnings(warnings: Iterable[str]) -> None:
    """Show warnings in pytest's summary, if a test is running."""
    remarks = _remarks.get()
    if remarks is not None:
        remarks.warnings |= dict.fromkeys(warnings)
