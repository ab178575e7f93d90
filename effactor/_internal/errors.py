"""The base class of the errors. Each package defines its own; `effactor.errors` has them all."""

from __future__ import annotations

from collections.abc import Callable, Collection
from itertools import islice
from typing import Final

from typing_extensions import TypeVar, override

from effactor._internal.quoting import quoted

T = TypeVar("T")

_MAX_LISTED: Final = 10


class EffactorError(Exception):
    """Base class of the errors that effactor raises.

    The text of an error shortens long values. The attributes have the complete values, also after
    pickling.
    """

    @override
    def __repr__(self) -> str:
        arguments = list(self.args)
        # As in a call, the last arguments are left out if they have their defaults.
        for default in reversed(getattr(type(self).__init__, "__defaults__", None) or ()):
            if not arguments or arguments[-1] is not default:
                break
            arguments.pop()
        return f"{type(self).__name__}({', '.join(map(quoted, arguments))})"


def listed(values: Collection[T], separator: str, write: Callable[[T], str] = str) -> str:
    """Write the first few of several values."""
    words = [write(value) for value in islice(values, _MAX_LISTED)]
    if len(values) > _MAX_LISTED:
        words.append(f"and {len(values) - _MAX_LISTED} more")
    return separator.join(words)
