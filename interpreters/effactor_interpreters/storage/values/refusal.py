"""`RefusedPart` says which part of a value cannot be written or read, and gives no secret away."""

from __future__ import annotations

from typing import Any, TypeVar

from effactor._quoting import error_text, one_line, quoted

T = TypeVar("T")


class RefusedPart(Exception):
    """Becomes `Unencodable` or `Undecodable`. It learns its place while it unwinds."""

    def __init__(self, reason: str, detail: str = "") -> None:
        """The *reason* has names of classes and fields only. The *detail* may quote data."""
        super().__init__(reason)
        self._reason = reason
        self._detail = detail
        self._place = ""
        self._part = ""

    def about(self, part: object) -> RefusedPart:
        """Quote the part that is refused, unless one inside it is quoted already."""
        self._part = self._part or quoted(part)
        return self

    def within(self, step: str) -> RefusedPart:
        """Prepend a step such as `.total` or `[1]` to the place."""
        self._place = step + self._place
        return self

    def hidden(self) -> RefusedPart:
        """Forget all data, also the keys in the place, because a hidden field contains them."""
        self._detail = ""
        self._place = ""
        self._part = self._part and "<hidden>"
        return self

    def text(self) -> str:
        """Return the place, the part and the reason."""
        reason = f"{self._reason} ({self._detail})" if self._detail else self._reason
        place = one_line(self._place.removeprefix("."), 200)
        if place and self._part:
            place = f"{place} is {self._part}"
        return one_line(f"{place}: {reason}" if place else reason, 1000)


class MissingClass(RefusedPart):
    """No loaded module has a class that is stored."""


def refusal_of(error: Exception) -> RefusedPart:
    """Return a refusal for any error. The text of another's error may quote data."""
    if isinstance(error, RefusedPart):
        return error
    name = type(error).__name__
    return RefusedPart(name, error_text(error).removeprefix(name).removeprefix(": "))


def expect(part: object, cls: type[T]) -> T:
    """Return a part that has exactly this class: a subclass could have other methods."""
    if type(part) is not cls:
        raise RefusedPart(f"expected {cls.__name__}, got {type(part).__name__}")
    return part


def expect_list(part: object, length: int | None = None) -> list[object]:
    """Return a part that is a list, of this length if one is given."""
    items: list[object] = expect(part, list)  # pyright: ignore[reportUnknownVariableType]
    if length is not None and len(items) != length:
        raise RefusedPart(f"expected {length} items, got {len(items)}")
    return items


def expect_dict(part: object) -> dict[str, object]:
    """Return a part that is a dict with strings as its keys."""
    items: dict[Any, object] = expect(part, dict)  # pyright: ignore[reportUnknownVariableType]
    for key in items:
        expect(key, str)
    return items
