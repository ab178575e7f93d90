"""`RefusedPart` says which part of a value cannot be written or read, and gives no secret away."""

from __future__ import annotations

from typing import Any, TypeVar

from effactor._internal.quoting import error_text, one_line, quoted

T = TypeVar("T")


class RefusedPart(Exception):
    """Becomes `Unencodable` or `Undecodable`. It learns its path while it unwinds."""

    def __init__(self, reason: str, detail: str = "") -> None:
        """The *reason* has names of classes and fields only. The *detail* may quote data."""
        super().__init__(reason)
        self._reason = reason
        self._detail = detail
        self._path = ""
        self._part = ""

    def about(self, part: object) -> RefusedPart:
        """Quote the part that is refused, unless one inside it is quoted already."""
        if not self._part:
            self._part = quoted(part)
        return self

    def within(self, step: str) -> RefusedPart:
        """Prepend a step such as `.total` or `[1]` to the path."""
        self._path = step + self._path
        return self

    def hidden(self) -> RefusedPart:
        """Forget all data, also the keys in the path, because a hidden field contains them."""
        self._detail = ""
        self._path = ""
        if self._part:
            self._part = "<hidden>"
        return self

    def text(self) -> str:
        """Return the path, the part and the reason."""
        text = self._reason
        if self._detail:
            text = f"{text} ({self._detail})"
        path = one_line(self._path.removeprefix("."), 200)
        if path and self._part:
            text = f"{path} is {self._part}: {text}"
        elif path:
            text = f"{path}: {text}"
        return one_line(text, 1000)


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
