"""JSON for what travels through Redis, by msgspec.

The classes for Redis can be imported without msgspec, so that `help` works. Creating them says what
to install.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from msgspec.json import decode, encode
else:
    try:
        from msgspec.json import decode, encode
    except ModuleNotFoundError:
        decode = encode = None

__all__ = ["decode", "encode"]


def require_msgspec(where: str) -> None:
    """Raise the error that says what to install if msgspec is missing."""
    if not callable(encode):
        raise ModuleNotFoundError(
            f"{where} needs msgspec: pip install 'effactor[redis]'", name="msgspec"
        )
