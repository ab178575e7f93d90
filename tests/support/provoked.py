"""Assert the warnings that a test provokes, so that they stay out of pytest's summary."""

from collections.abc import Generator
from contextlib import AbstractContextManager, contextmanager
from unittest import mock

from effactor_interpreters.current_test import collect_remarks


@contextmanager
def warns_in_summary(text: str, *, when: bool = True) -> Generator[None]:
    """Expect warnings that all contain *text* from the block, or none if *when* is false."""
    with collect_remarks() as remarks:
        yield
        remarks.report_complaints()
    warnings = list(remarks.warnings)
    assert bool(warnings) == when, warnings
    assert all(text in warning for warning in warnings), warnings


def without_source_check() -> AbstractContextManager[object]:
    """Let the block define functions with a forgotten `yield from`, as a `.pyc` file may."""
    return mock.patch("effactor.programs._forgotten._refuse_first_mistake")
