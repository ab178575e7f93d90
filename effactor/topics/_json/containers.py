"""The shapes of lists, sets, tuples, dicts and results, and of constraints."""

from __future__ import annotations

from collections import defaultdict, deque
from typing import TYPE_CHECKING, Annotated, Any, NamedTuple

import msgspec
from typing_extensions import override

from effactor.topics._json.scalars import Undeclared
from effactor.topics._json.shape import (
    Data,
    OwnShape,
    Shape,
    WithContent,
    check_kind,
    kind_of,
    parse,
    serialize,
    within,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping, Sequence


class Array(WithContent):
    """A list, a set or a tuple of any length: an array."""

    @override
    def write(self, value: Any) -> Data:
        self.check_class(value)
        return [within(index, self._content.write, item) for index, item in enumerate(value)]

    @override
    def read(self, data: Data) -> Any:
        check_kind(data, list)
        return self.cls(
            [within(index, self._content.read, item) for index, item in enumerate(data)]
        )

    @override
    def kinds(self) -> Collection[type]:
        return (list,)

    @override
    def parts(self) -> Collection[Shape]:
        return (self._content,)


class Deque(Array):
    """An array, or with a limit `{"maxlen": 3, "items": [...]}`."""

    @override
    def write(self, value: Any) -> Data:
        items = super().write(value)
        if value.maxlen is None:
            return items
        return {"maxlen": value.maxlen, "items": items}

    @override
    def read(self, data: Data) -> Any:
        if kind_of(data) is dict:
            return deque(super().read(data["items"]), data["maxlen"])
        return super().read(data)

    @override
    def kinds(self) -> Collection[type]:
        return (list, dict)

    @override
    def is_known_to_msgspec(self) -> bool:
        return False


class FixedTuple(Shape):
    """`tuple[int, str]`: an array."""

    cls = tuple

    def __init__(self, items: Sequence[Shape]) -> None:
        self._items = items

    @override
    def write(self, value: Any) -> Data:
        self.check_class(value)
        self._check_length(value)
        return [within(index, self._items[index].write, item) for index, item in enumerate(value)]

    @override
    def read(self, data: Data) -> Any:
        check_kind(data, list)
        self._check_length(data)
        return tuple(
            within(index, self._items[index].read, item) for index, item in enumerate(data)
        )

    def _check_length(self, items: Sequence[object]) -> None:
        if len(items) != len(self._items):
            raise ValueError(f"expected {len(self._items)} items, got {len(items)}")

    @override
    def kinds(self) -> Collection[type]:
        return (list,)

    @override
    def parts(self) -> Collection[Shape]:
        return self._items


class Entries(Shape):
    """A dict: an object if its keys are text or numbers, and else an array of pairs."""

    def __init__(self, cls: type[Any], key: Shape, value: Shape) -> None:
        self.cls = cls
        self._key = key
        self._value = value

    @override
    def write(self, value: Any) -> Data:
        self.check_class(value)
        pairs = [
            [within("...", self._key.write, key), within("...", self._value.write, item)]
            for key, item in value.items()
        ]
        if self._has_text_keys():
            return {_key_text(key): item for key, item in pairs}
        if self._has_number_keys():
            return {serialize(key).decode(): item for key, item in pairs}
        return pairs

    @override
    def read(self, data: Data) -> Any:
        pairs = data
        if self._has_text_keys():
            check_kind(data, dict)
            pairs = data.items()
        elif self._has_number_keys():
            check_kind(data, dict)
            pairs = [(parse(key.encode()), item) for key, item in data.items()]
        elif kind_of(data) is dict:  # as msgspec or another program writes it
            pairs = data.items()
        else:
            check_kind(data, list)
            for pair in data:
                check_kind(pair, list)
        entries = {
            within("...", self._key.read, key): within("...", self._value.read, item)
            for key, item in pairs
        }
        return self._create(entries)

    def _create(self, entries: dict[Any, Any]) -> Any:
        return self.cls(entries)

    def _has_text_keys(self) -> bool:
        return isinstance(self._key, Undeclared) or set(self._key.kinds()) == {str}

    def _has_number_keys(self) -> bool:
        return set(self._key.kinds()) <= {int, float}

    @override
    def kinds(self) -> Collection[type]:
        if self._has_text_keys() or self._has_number_keys():
            return (dict,)
        return (list,)

    @override
    def parts(self) -> Collection[Shape]:
        return (self._key, self._value)

    @override
    def is_known_to_msgspec(self) -> bool:
        return self.cls is dict and dict in self.kinds()


class EntriesWithDefault(Entries):
    """A `defaultdict` whose factory is the class of its values: `defaultdict[str, list[int]]`."""

    @override
    def write(self, value: Any) -> Data:
        data = super().write(value)
        if value.default_factory is not self._value.cls:
            raise TypeError("its factory is not the declared class of its values; use a dict")
        return data

    @override
    def _create(self, entries: dict[Any, Any]) -> Any:
        return defaultdict(self._value.cls, entries)


def _key_text(key: Data) -> str:
    """Write a key as text. A key that was not text arrives changed, so the codec refuses it."""
    return key if isinstance(key, str) else serialize(key).decode()


class Variant(NamedTuple):
    """One case of a result: its class, the shape of its content, and how to get and wrap that."""

    cls: type[Any]
    content: Shape
    unwrap: Callable[[Any], Any]
    wrap: Callable[[Any], Any]


class Variants(OwnShape):
    """A `Result` or a `Maybe` of the library returns: `{"success": 5}`."""

    def __init__(self, cls: type[Any], variants: Mapping[str, Variant]) -> None:
        self.cls = cls
        self._variants = {
            key: variant for key, variant in variants.items() if issubclass(variant.cls, cls)
        }

    @override
    def write(self, value: Any) -> Data:
        for key, variant in self._variants.items():
            if isinstance(value, variant.cls):
                return {key: variant.content.write(variant.unwrap(value))}
        raise TypeError(f"expected {self.cls.__name__}, got {type(value).__name__}")

    @override
    def read(self, data: Data) -> Any:
        check_kind(data, dict)
        for key, variant in self._variants.items():
            if list(data) == [key]:
                return variant.wrap(variant.content.read(data[key]))
        raise ValueError(f"expected one of the keys {list(self._variants)}")

    @override
    def kinds(self) -> Collection[type]:
        return (dict,)

    @override
    def parts(self) -> Collection[Shape]:
        return [variant.content for variant in self._variants.values()]


class Constrained(WithContent):
    """`Annotated[int, msgspec.Meta(gt=0)]`."""

    def __init__(self, content: Shape, constraints: Sequence[msgspec.Meta]) -> None:
        super().__init__(content.cls, content)
        annotated: Any = Annotated  # type checkers refuse arguments that are known only at run time
        self._annotation = annotated[(content.cls, *constraints)]

    @override
    def write(self, value: Any) -> Data:
        return self._content.write(value)

    @override
    def read(self, data: Data) -> Any:
        value = self._content.read(data)
        msgspec.convert(value, self._annotation)
        return value

    @override
    def kinds(self) -> Collection[type]:
        return self._content.kinds()

    @override
    def parts(self) -> Collection[Shape]:
        return (self._content,)
