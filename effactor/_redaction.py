"""Redact secrets, such as card numbers, in texts about a run.

What is to be kept out is looked for in a whole text: of one that was shortened before, a part of a
number could be left, which no pattern would match.
"""

from __future__ import annotations

import re
from contextlib import contextmanager
from contextvars import ContextVar
from typing import TYPE_CHECKING, Final, TypeAlias

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

Redact: TypeAlias = "str | re.Pattern[str] | Callable[[str], str]"
"""A pattern of what to leave out, or a function that returns a text without it."""

REDACTED: Final = "[redacted]"
"""Stands for what a pattern has matched."""

_current: ContextVar[Callable[[str], str] | None] = ContextVar("redact", default=None)


def redacting() -> bool:
    """Return whether anything is to be kept out."""
    return _current.get() is not None


def redacted(text: str) -> str:
    """Return a text without what is to be kept out now."""
    redact = _current.get()
    return text if redact is None else redact(text)


@contextmanager
def without(redact: Redact | None) -> Generator[None]:
    """Keep something out of all that is quoted in the block.

    Args:
        redact: What; None for nothing.
    """
    if isinstance(redact, str | re.Pattern):
        try:
            pattern = re.compile(redact)
        except re.error as error:
            raise ValueError(
                f"redact must be a regular expression, got {redact!r}: {error}"
            ) from None
        token = _current.set(lambda text: pattern.sub(REDACTED, text))
    elif redact is None or callable(redact):
        token = _current.set(redact)
    else:
        raise TypeError(
            f"redact must be a pattern or a function of a string, got {type(redact).__name__}"
        )
    try:
        yield
    finally:
        _current.reset(token)
