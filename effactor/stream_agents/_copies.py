"""`TableCopy`: a dict with a part of a table. A change would not reach the table, so it raises."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NoReturn, TypeVar

from typing_extensions import override

K = TypeVar("K")
V = TypeVar("V")


class TableCopy(dict[K, V]):
    """It is a `dict`, so that it prints and is serialized as one. Its own copies are plain."""

    def _refuse(self, *_args: object, **_kwargs: object) -> NoReturn:
        raise TypeError(
            "this is a copy from a table, and a change would not be stored; assign to table[key] "
            "in its agent, or write dict(...) for a copy of your own"
        )

    if not TYPE_CHECKING:
        __setitem__ = __delitem__ = __ior__ = _refuse
        clear = pop = popitem = setdefault = update = _refuse

    @override
    def __reduce__(self) -> tuple[Any, ...]:
        return dict, (dict(self),)
