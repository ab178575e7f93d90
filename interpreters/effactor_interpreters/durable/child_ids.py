"""The ids of the runs that `free_run` and `free_start` start."""

from __future__ import annotations

from hashlib import blake2b
from typing import Final

_LONGEST_DEFAULT_ID: Final = 120  # characters
_DIGEST_BYTES: Final = 16


def default_id(key: str) -> str:
    """Return the id of the run that the step of this key starts, if the program gives none."""
    if len(key) <= _LONGEST_DEFAULT_ID:
        return key
    # Otherwise the ids in a chain of runs that start each other would grow without end.
    digest = blake2b(key.encode(), digest_size=_DIGEST_BYTES).hexdigest()
    return f"{key[: _LONGEST_DEFAULT_ID // 2]}~{digest}"
