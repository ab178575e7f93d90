"""`ValueSnapshot`: an immutable copy of a value for diagrams, stored as a tree of strings.

Invariants:

* A field that its class hides from `repr` is not in the tree.
* Texts are redacted before they are shortened.
* When values are compared, shortening never removes the part in which they differ.
"""

from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import date
from decimal import Decimal
from enum import Enum
from itertools import islice
from typing import Any, Final, NamedTuple

from effactor._internal.quoting import (
    class_of,
    is_redacting,
    one_line,
    quoted,
    redacted,
    repr_fields,
)
from effactor.actors._ref import ActorRef
from effactor.programs._names import format_value
from effactor.programs._signals import with_named_inboxes

_DEPTH: Final = 6
_ITEMS: Final = 100  # a container with more items is stored as a single string
_PARTS: Final = 600  # The number of nodes after which a snapshot stops expanding nested values.
_LEAF_LENGTH: Final = 4_000  # the maximum length of each string in a snapshot
_MIN_TEXT_WIDTH: Final = 24  # we never shorten a string to fewer characters than this
# When we shorten two long strings, we keep this many characters before their first difference.
_CONTEXT: Final = 8
_CONTAINERS: Final[dict[Any, str]] = {
    list: "[]",
    deque: "[]",
    tuple: "()",
    set: "{}",
    frozenset: "{}",
}
_BRACKETS: Final = {cls.__repr__: brackets for cls, brackets in _CONTAINERS.items()}
_DICTS: Final[tuple[Any, ...]] = (dict, defaultdict, OrderedDict, Counter)
_REPRS_OF_DICTS: Final = frozenset(cls.__repr__ for cls in _DICTS)


@dataclass(frozen=True, slots=True)
class ValueSnapshot:
    """An immutable, printable copy of a value.

    Attributes:
        head: The opening text of a container or object, such as `Invoice(`. For any other value (a
            leaf), its whole text.
        parts: The fields or items, with keys such as `.name`, `['key']` or `[0]`.
        tail: The closing bracket. Empty for a leaf.
        is_keyed: Whether the value is a dict.
    """

    head: str
    parts: Mapping[str, ValueSnapshot] = field(default_factory=dict[str, "ValueSnapshot"])
    tail: str = ""
    is_keyed: bool = False

    @property
    def size(self) -> int:
        """The number of nodes in this tree, including the root."""
        return 1 + sum(part.size for part in self.parts.values())

    def text(
        self, room: int, *, names: bool = False, unlike: Iterable[ValueSnapshot | None] = ()
    ) -> str:
        """Format the value in about *room* characters, replacing fields or items with `...`.

        Args:
            names: Whether to show field names.
            unlike: Values to contrast with. The first difference from each of them is always shown.
        """
        others = [other for other in unlike if other is not None and other != self]
        if not self.tail:
            return _leaf_text(self.head, max(room, _MIN_TEXT_WIDTH), others)
        alike = [other for other in others if other.head == self.head]
        needed = {self._first_difference(other) for other in alike}
        kept: dict[str, str] = {}
        left = room - len(self.head) - len(self.tail)
        for key in sorted(self.parts, key=lambda key: key not in needed):
            rivals = [other.parts.get(key) for other in alike]
            written = self.parts[key].text(left, names=names, unlike=rivals)
            name = self._name_of(key, names=names)
            if kept and len(name + written) > left and key not in needed:
                break
            kept[key] = written
            left -= len(name + written) + 2
        # If we skip a field and show a later one, readers cannot identify the later field by its
        # position. So we then show field names, as in `Order(..., total=5)`.
        has_gap = set(islice(self.parts, len(kept))) != set(kept)
        texts: list[str] = []
        for key in self.parts:
            if key in kept:
                texts.append(self._name_of(key, names=names or has_gap) + kept[key])
            elif texts[-1:] != ["..."]:
                texts.append("...")
        comma = "," if self.head == "(" and len(self.parts) == 1 else ""
        return f"{self.head}{', '.join(texts)}{comma}{self.tail}"

    def _first_difference(self, other: ValueSnapshot) -> str | None:
        return next((key for key, part in self.parts.items() if other.parts.get(key) != part), None)

    def _name_of(self, key: str, *, names: bool) -> str:
        if self.is_keyed:
            return f"{key[1:-1]}: "
        return f"{key[1:]}=" if names and key.startswith(".") else ""


ABSENT: Final = ValueSnapshot("absent")
"""Stands for an item or attribute that does not exist."""


def _leaf_text(text: str, room: int, others: Sequence[ValueSnapshot]) -> str:
    if len(text) <= room:
        return text
    beginning = text[: room - 3]
    for other in others:
        if other.head.startswith(beginning):
            pairs = enumerate(zip(text, other.head, strict=False))
            at = next((n for n, (a, b) in pairs if a != b), min(len(text), len(other.head)))
            return f"{text[:_CONTEXT]}...{one_line(text[at - _CONTEXT :], room - _CONTEXT)}"
    return f"{beginning}..."


def snapshot_of_text(text: str) -> ValueSnapshot:
    """Wrap plain text, such as an SQL statement, in a snapshot that prints without quotes."""
    return ValueSnapshot(with_named_inboxes(one_line(text, _LEAF_LENGTH)))


def snapshot_of(value: object) -> ValueSnapshot:
    """Take a snapshot of *value*, without its hidden fields and redacted text."""
    return _SnapshotMaker().copy(value, _DEPTH)


def snapshot_of_fields(fields: Iterable[tuple[str, object]]) -> ValueSnapshot:
    """Take a snapshot of *fields* that prints as `(field=value, ...)`."""
    maker = _SnapshotMaker()
    parts = {f".{key}": maker.copy(value, _DEPTH) for key, value in fields}
    return ValueSnapshot("(", parts, ")")


class _SnapshotMaker:
    """Builds one snapshot, and limits the total number of nodes in it."""

    def __init__(self) -> None:
        self._parts_left = _PARTS

    def copy(self, value: object, depth: int) -> ValueSnapshot:
        self._parts_left -= 1
        try:
            tree = self._tree_of(value, depth - 1) if depth and self._parts_left > 0 else None
            if tree is None:
                return _leaf_of(value)
        except Exception:
            # One of the value's methods raised. Taking a snapshot must never break the run that we
            # observe.
            return snapshot_of_text(f"<{class_of(value).__name__}>")
        if is_redacting():
            # Each field has been redacted separately, but a pattern such as `card='\d+'` matches
            # only a field's name and value together. So we also redact the text of the whole value.
            whole = tree.text(_PARTS * _LEAF_LENGTH, names=True)
            if redacted(whole) != whole:
                return snapshot_of_text(whole)
        return tree

    def _tree_of(self, value: Any, depth: int) -> ValueSnapshot | None:
        cls = class_of(value)
        fields = None if issubclass(class_of(value), BaseException) else repr_fields(value)
        if fields is not None:
            parts = {f".{name}": self.copy(content, depth) for name, content in fields}
            return ValueSnapshot(f"{cls.__name__}(", parts, ")")
        # Recognize containers by their `__repr__` method. A subclass that overrides it may be
        # hiding secrets, so we must not look inside.
        brackets = _BRACKETS.get(cls.__repr__)
        is_dict = cls.__repr__ in _REPRS_OF_DICTS
        if is_dict and len(value) <= _ITEMS:
            parts = {f"[{quoted(key)}]": self.copy(item, depth) for key, item in value.items()}
            if len(parts) < len(value):
                # Two keys have the same text, so we would lose an item. Use the dict's repr
                # instead.
                return None
            return ValueSnapshot("{", parts, "}", is_keyed=True)
        if brackets is None or not 0 < len(value) <= _ITEMS:
            return None
        items = sorted(value, key=quoted) if brackets == "{}" else value
        parts = {f"[{index}]": self.copy(item, depth) for index, item in enumerate(items)}
        return ValueSnapshot(brackets[0], parts, brackets[1])


def _leaf_of(value: Any) -> ValueSnapshot:
    cls = class_of(value)
    if issubclass(cls, ActorRef):
        return snapshot_of_text(value.path)
    if issubclass(cls, Enum) and value.name is not None:  # an empty `Flag` has no name
        return snapshot_of_text(value.name)
    if issubclass(cls, date | Decimal):
        return snapshot_of_text(str(value))
    if cls.__repr__ is object.__repr__:
        return snapshot_of_text(f"<{cls.__name__}>")
    if cls in {*_DICTS, *_CONTAINERS} and len(value) > _ITEMS:
        return snapshot_of_text(f"{len(value):,} items: {quoted(value, _LEAF_LENGTH)}")
    return ValueSnapshot(format_value(value, _LEAF_LENGTH))


class ValueChange(NamedTuple):
    """A change inside a value. *path* says where, for example `stock['tea']`."""

    path: str
    old: ValueSnapshot
    new: ValueSnapshot


def changes_between(old: ValueSnapshot, new: ValueSnapshot, path: str) -> Iterator[ValueChange]:
    """Yield the innermost fields and items that differ between two snapshots."""
    is_resized = not old.is_keyed and old.head in {"[", "{"} and len(old.parts) != len(new.parts)
    has_grown = old.head == "[" and all(new.parts.get(key) == old.parts[key] for key in old.parts)
    is_short = not any(part.parts for part in new.parts.values())
    if old.tail and old.head == new.head and (not is_resized or (has_grown and not is_short)):
        for key in {**old.parts, **new.parts}:
            before = old.parts.get(key, ABSENT)
            yield from changes_between(before, new.parts.get(key, ABSENT), path + key)
    elif old != new:
        yield ValueChange(path.removeprefix("."), old, new)
