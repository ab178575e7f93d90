"""The ids of the runs that `free_run_child` and `free_start` start."""

from hashlib import blake2b
from typing import Final

_LONGEST_DEFAULT_ID: Final = 120  # a default run id with more characters than this is shortened
_DIGEST_BYTES: Final = 16


def default_id(key: str) -> str:
    """Derive a new run's default id from the idempotency key of the step that starts it."""
    if len(key) <= _LONGEST_DEFAULT_ID:
        return key
    # Shorten the key, which contains the parent run's id. Otherwise ids would grow without limit
    # when each run starts another run.
    digest = blake2b(key.encode(), digest_size=_DIGEST_BYTES).hexdigest()
    return f"{key[: _LONGEST_DEFAULT_ID // 2]}~{digest}"
