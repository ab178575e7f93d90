"""`RefusedPart`: reports which part of a value cannot be encoded or decoded, hiding secrets."""

from typing import Any, NamedTuple, override

from effactor._internal.quoting import error_message, one_line, outlined, quoted


class _Step(NamedTuple):
    """One step of the path to a part."""

    text: str  # such as `['total']`
    outline: str  # the same without the text of a dict's key, which is the user's data


class RefusedPart(Exception):
    """An internal error that ends up as `Unencodable` or `Undecodable`.

    As it propagates, each enclosing container adds to its path.
    """

    def __init__(self, reason: str, detail: str = "") -> None:
        """*reason* must not contain user data. *detail* may, and is dropped for hidden fields."""
        super().__init__(reason)
        self.reason = reason
        self._detail = detail
        self._path: list[_Step] = []
        self._part = ""

    def about(self, part: object) -> RefusedPart:
        """Record the offending value's repr, unless a more deeply nested value was recorded."""
        if not self._part:
            self._part = outlined(part)
        return self

    def within(self, step: str) -> RefusedPart:
        """Prepend a step such as `.total` or `[1]` to the path."""
        self._path.insert(0, _Step(step, step))
        return self

    def within_key(self, key: str) -> RefusedPart:
        """Prepend the key of a dict to the path."""
        self._path.insert(0, _Step(f"[{quoted(key, 50)}]", f"[{outlined(key, 50)}]"))
        return self

    def labeled(self, labels: dict[str, str]) -> RefusedPart:
        """Replace the path's first step with its label, if it has one.

        A labeled part is a container of our own, so its keys are names, and we show them.
        """
        if self._path and self._path[0].text in labels:
            label = labels[self._path[0].text] + "".join(step.text for step in self._path[1:2])
            self._path[:2] = [_Step(label, label)]
        return self

    def hidden(self) -> RefusedPart:
        """Remove all user data from this error, because the failure is inside a hidden field."""
        self._detail = ""
        self._path = []
        if self._part:
            self._part = "<hidden>"
        return self

    def text(self) -> str:
        """Format the error message from the path, the offending value and the reason."""
        text = self.reason
        if self._detail:
            text = f"{text} ({self._detail})"
        path = one_line("".join(step.outline for step in self._path).removeprefix("."), 200)
        if path and self._part:
            text = f"{path} is {self._part}: {text}"
        elif path:
            text = f"{path}: {text}"
        return one_line(text, 1000)


class TooLarge(RefusedPart):
    """The encoding has passed its limit of size."""

    @override
    def text(self) -> str:
        """Name no part, because the one that has passed the limit may be small."""
        return self.reason


class MissingClass(RefusedPart):
    """A stored class name was not found in any loaded module."""


class TooNew(RefusedPart):
    """A stored value is intact, but needs a later release of effactor or of Python."""


class UnknownTag(TooNew):
    """A stored value has a tag that a later release of effactor has added."""

    def __init__(self, tag: str) -> None:
        super().__init__(
            f"a later release of effactor has written it, with the tag {quoted(tag)}, which this "
            "release does not know; upgrade effactor"
        )


def refusal_of(error: Exception) -> RefusedPart:
    """Convert any exception to a `RefusedPart`.

    The exception's message may contain user data. We store it as the result's detail, so that it
    can be hidden later.
    """
    if isinstance(error, RefusedPart):
        return error
    return RefusedPart(type(error).__name__, error_message(error))


def expect[T](part: object, cls: type[T]) -> T:
    """Return *part* if its type is exactly *cls*, or raise `RefusedPart`.

    Subclasses are rejected because they could override methods.
    """
    if type(part) is not cls:
        raise RefusedPart(f"expected {cls.__name__}, got {type(part).__name__}")
    return part


def expect_list(part: object, length: int | None = None) -> list[object]:
    """Check that *part* is a list, optionally of the given *length*, and return it."""
    items: list[object] = expect(part, list)  # pyright: ignore[reportUnknownVariableType]
    if length is not None and len(items) != length:
        raise RefusedPart(f"expected {length} items, got {len(items)}")
    return items


def expect_dict(part: object) -> dict[str, object]:
    """Check that *part* is a dict with string keys, and return it."""
    items: dict[Any, object] = expect(part, dict)  # pyright: ignore[reportUnknownVariableType]
    for key in items:
        expect(key, str)
    return items
