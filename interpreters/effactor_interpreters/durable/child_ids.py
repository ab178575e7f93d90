"""The ids of the runs that `free_run` and `free_start` start."""

from __future__ import annotations

import re
from hashlib import blake2b
from typing import Final, cast

from effactor.programs._exits import Succeeded
from effactor_interpreters.storage.values import Values

_LONGEST_DEFAULT_ID: Final = 120  # characters
_DIGEST_BYTES: Final = 16
_SHORTENED_ID: Final = re.compile(rf".*~[0-9a-f]{{{2 * _DIGEST_BYTES}}}")  # two digits for a byte


def default_id(key: str) -> str:
    """Return the id of the run that the step of this key starts, if the program gives none."""
    if len(key) <= _LONGEST_DEFAULT_ID:
        return key
    # Otherwise the ids in a chain of runs that start each other would grow without end.
    digest = blake2b(key.encode(), digest_size=_DIGEST_BYTES).hexdigest()
    return f"{key[: _LONGEST_DEFAULT_ID // 2]}~{digest}"


def is_default_id(started: str, parent: str, position: str) -> bool:
    """Tell whether an id is one that `default_id` makes for a step, with whatever seed."""
    if _SHORTENED_ID.fullmatch(started):
        return True
    return started.startswith(f"{parent}/") and started.endswith(f"/{position}")


def started_id(outcome: str) -> str:
    """Read the id in the encoded outcome of a `StartRun` that has succeeded."""
    return cast("Succeeded[str]", Values().loads_exit(outcome)).value
