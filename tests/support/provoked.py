"""Assert the warnings that a test provokes, so that they stay out of pytest's summary."""

from __future__ import annotations

from contextlib import AbstractContextManager, contextmanager
from typing import TYPE_CHECKING

import pytest

from effactor_interpreters.current_test import collect_remarks

if TYPE_CHECKING:
    from collections.abc import Generator


@contextmanager
def warns_in_summary(text: str, *, when: bool = True) -> Generator[None]:
    """Expect warnings that all contain *text* from the block, or none if *when* is false."""
    with collect_remarks() as remarks:
        yield
        remarks.report_complaints()
    warnings = list(remarks.warnings)
    assert bool(warnings) == when, warnings
    assert all(text in warning for warning in warnings), warnings


def forgets_yield_from() -> AbstractContextManager[object]:
    """Expect the warning for a workflow or an actor that the block defines."""
    return pytest.warns(RuntimeWarning, match="builds a program at .* that is never run")
