"""JSON converters ("shapes") for lists, sets, tuples, dicts, results and constrained types."""

from collections import defaultdict, deque
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Annotated, Any, NamedTuple, override

from effactor.topics._json.scalars import Undeclared
from effactor.topics._json.shape import (
    Data,
    EffactorShape,
    Shape,
    WithContent,
    check_kind,
    convert_at,
    kind_of,
    msgspec,
    parse,
    serialize,
)


class Array(WithContent):
    """Converts a list, a set or a variable-length tuple to and from a JSON array."""

    @override
    def write(self, value: Any) -> Data:
        self.check_class(value)
        return [convert_at(index, self._content.write, item) for index, item in enumerate(value)]

    @override
    def read(self, data: Data) -> Any:
        check_kind(data, list)
        return self.cls(
            [convert_at(index, self._content.read, item) for index, item in enumerate(data)]
        )

    @override
    def kinds(self) -> Collection[type]:
        return (list,)

    @override
    def parts(self) -> Collection[Shape]:
        return (self._content,)


class Deque(Array):
    """Converts a deque to a JSON array, or to `{"maxlen": 3, "items": [...]}` if it is bounded."""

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
    """Converts a fixed-length tuple such as `tuple[int, str]` to and from a JSON array."""

    cls = tuple

    def __init__(self, items: Sequence[Shape]) -> None:
        self._items = items

    @override
    def write(self, value: Any) -> Data:
        self.check_class(value)
        self._check_length(value)
        return [
            convert_at(index, self._items[index].write, item) for index, item in enumerate(value)
        ]

    @override
    def read(self, data: Data) -> Any:
        check_kind(data, list)
        self._check_length(data)
        return tuple(
            convert_at(index, self._items[index].read, item) for index, item in enumerate(data)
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
    """Converts a dict to a JSON object if its keys are strings or numbers, otherwise to pairs."""

    def __init__(self, cls: type[Any], key: Shape, value: Shape) -> None:
        self.cls = cls
        self._key = key
        self._value = value

    @override
    def write(self, value: Any) -> Data:
        self.check_class(value)
        pairs = [
            [convert_at("...", self._key.write, key), convert_at("...", self._value.write, item)]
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
        elif kind_of(data) is dict:
            # For this key type, our own format is an array of `[key, value]` pairs. Accept a JSON
            # object too, because msgspec or another program may have written the data.
            pairs = data.items()
        else:
            check_kind(data, list)
            for pair in data:
                check_kind(pair, list)
        entries = {
            convert_at("...", self._key.read, key): convert_at("...", self._value.read, item)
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
    """Converts a `defaultdict`. Its factory must be the declared value class, such as `list`."""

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
    """Convert a dict key to a string, as JSON objects require.

    If the key then decodes to a different value, such as "1" instead of 1, `Codec.encode` notices
    and rejects the message.
    """
    return key if isinstance(key, str) else serialize(key).decode()


class Variant(NamedTuple):
    """One case of a `Result` or `Maybe`, such as `Success`, and how to access its content."""

    cls: type[Any]
    content: Shape
    unwrap: Callable[[Any], Any]
    wrap: Callable[[Any], Any]


class Variants(EffactorShape):
    """Converts a `Result` or `Maybe` from the `returns` library to JSON like `{"success": 5}`."""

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
    """Converts a type such as `Annotated[int, msgspec.Meta(gt=0)]`, checking it when reading."""

    def __init__(self, content: Shape, constraints: Sequence[object]) -> None:
        super().__init__(content.cls, content)
        # Type checkers reject `Annotated[...]` with arguments that are computed at run time.
        annotated: Any = Annotated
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
