"""Count for the plugin how often each `sim.sometimes` was true in the worlds of a test.

Hypothesis makes these worlds inside of the test, and they know nothing of pytest.
"""

from __future__ import annotations

from contextlib import contextmanager
from contextvars import ContextVar
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Generator, Mapping

_counts: ContextVar[dict[str, int] | None] = ContextVar("effactor_hits", default=None)


@contextmanager
def collected() -> Generator[dict[str, int]]:
    """Collect what is noted meanwhile."""
    counts: dict[str, int] = {}
    token = _counts.set(counts)
    try:
        yield counts
    finally:
        _counts.reset(token)


def note(hits: Mapping[str, int]) -> None:
    """Add those of one run, if anybody collects them."""
    counts = _counts.get()
    if counts is not None:
        for name, count in hits.items():
            counts[name] = counts.get(name, 0) + count
