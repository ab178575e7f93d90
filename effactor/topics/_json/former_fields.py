"""Applies the entries of `renames=` for fields to a JSON object. `_renames` has the rules.

Plain JSON says less than a store does:

* It does not mark defaults. So a field counts as unused if it is empty, or has today's default.
  A former field may have had any default, so no function may blindly replace another field's data.
* It has no types. So a function gets a former field as JSON data. What it returns must have the
  type of the new field: were we to read it as JSON, `100 * "5"` would pass as a `Decimal`.
* Its keys need not be the names of the fields, and a class does not know its former keys. So we
  also look for the spellings that msgspec's `rename` and pydantic's alias generators offer.
"""

from collections.abc import Collection
from contextlib import suppress
from functools import partial
from typing import Any, Final, NamedTuple, final

from effactor._internal.declared import NO_DEFAULT, declared_fields
from effactor.topics._json.shape import (
    MISMATCH_ERRORS,
    Data,
    Shape,
    all_shapes,
    convert_at,
    kind_of,
    with_floats,
)
from effactor.topics._renames import FieldChanges, RefusedChange, StoredField, updated_spelling

SPELLING_KEY: Final = "$call"
"""The key under which the message of an `@actormethod` has the spelling of its arguments."""

_EMPTY: Final[tuple[object, ...]] = (None, "", [], {})


class JsonField(NamedTuple):
    """A field of a class, with its key in a JSON object."""

    name: str
    key: str
    shape: Shape


@final
class FormerKeys:
    """The keys that the JSON objects of one class may have from its earlier versions.

    Attributes:
        names: The former field for which each of these keys stands.
    """

    def __init__(self, cls: Any, fields: Collection[JsonField], changes: FieldChanges) -> None:
        self._changes = changes
        self._class_name: str = cls.__name__
        self._by_name = {field.name: field for field in fields}
        self._by_key = {field.key: field for field in fields}
        self._defaults = {field.name: field.default for field in declared_fields(cls) or ()}
        may_have_aliases = hasattr(cls, "__struct_fields__") or hasattr(cls, "__pydantic_fields__")
        self.names: Final = {
            key: entry.former
            for entry in changes.entries
            for key in (_spellings(entry.former) if may_have_aliases else [entry.former])
            if key not in self._by_key
        }

    def _check_array(self) -> None:
        """Raise `RefusedChange` unless the entries are harmless for an array, which has no keys."""
        for entry in self._changes.entries:
            if not isinstance(entry.change, str):
                raise RefusedChange(
                    f"renames removes or converts {entry.key!r}, but {self._class_name} is sent as "
                    "an array, which does not show whether it has that field; send a dataclass"
                )

    def successors(self, keys: Collection[str]) -> dict[str, str | None]:
        """Map each former key to today's key with the same data, or to None if there is none.

        The result is empty unless an object that we have written with *keys* can be of this class.
        """
        own = {key for key in keys if not key.startswith("$")}
        if not (own <= self._by_key.keys() or own >= self._by_key.keys()):
            return {}
        successors: dict[str, str | None] = {}
        for key, former in self.names.items():
            name: object = former
            for entry in self._changes.entries:
                if entry.former == name:
                    name = entry.change
            successors[key] = self._key_of(name) if isinstance(name, str) else None
        return successors

    def updated(self, data: Data) -> Data:
        """Return *data* as today's class would have written it, or raise `RefusedChange`."""
        if kind_of(data) is list:
            self._check_array()
        if kind_of(data) is not dict or self.names.keys().isdisjoint(data):
            return data
        present: list[str] = [key for key in data if not key.startswith("$")]
        keys = {self.names.get(key, key): key for key in present if key not in self._by_key}
        keys |= {field.name: key for key, field in self._by_key.items() if key in data}
        fields = self._changes.apply({name: self._stored(name, data[keys[name]]) for name in keys})
        updated = {key: item for key, item in data.items() if key.startswith("$")}
        for name, field in fields.items():
            item = self._written(name, field) if field.is_converted else data[keys[field.origin]]
            updated[self._key_of(name)] = item
        if isinstance(data.get(SPELLING_KEY), str):
            updated[SPELLING_KEY] = updated_spelling(data[SPELLING_KEY], fields)
        return updated

    def _key_of(self, name: str) -> str:
        # pydantic does not write a field with `exclude=True`, so that has no `JsonField`.
        return self._by_name[name].key if name in self._by_name else name

    def _stored(self, name: str, data: Data) -> StoredField:
        has_data = data not in _EMPTY
        if name not in self._by_name:
            return StoredField(name, has_data, partial(with_floats, data), may_have_default=True)
        shape = self._by_name[name].shape
        if has_data and self._defaults[name] is not NO_DEFAULT:
            with suppress(*MISMATCH_ERRORS):  # a default need not have the type of its field
                has_data = with_floats(data) != with_floats(shape.write(self._defaults[name]))
        return StoredField(name, has_data, partial(convert_at, name, shape.read, data))

    def _written(self, name: str, field: StoredField) -> Data:
        value = field.read()
        if name not in self._by_name:
            return value
        try:
            return self._by_name[name].shape.write(value)
        except Exception:  # we omit its text, which could reveal the value of a hidden field
            raise RefusedChange(
                f"a function in renames has returned {type(value).__name__} for {name!r} of "
                f"{self._class_name}, which does not fit that field; it gets {field.origin!r} as "
                "plain JSON here, so convert that first"
            ) from None


def _spellings(name: str) -> list[str]:
    """Return *name* in snake, camel, Pascal and kebab case, and in capitals."""
    first, *others = name.split("_")
    rest = "".join(word.title() for word in others)
    return [name, first + rest, first.title() + rest, name.replace("_", "-"), name.upper()]


@final
class FormerKeySearch:
    """Tells whether only shapes can read a text, because msgspec and pydantic would lose a key."""

    def __init__(self, root: Shape) -> None:
        self._texts: set[bytes] = set()
        for shape in all_shapes(root):
            if shape.former_keys is None:
                continue
            self._texts |= {f'"{key}"'.encode() for key in shape.former_keys.names}
            self._texts.add(b"\\u")  # any letter of a key may be written as an escape
            if list in shape.kinds():
                self._texts.add(b"[")  # see `FormerKeys._check_array`

    def __bool__(self) -> bool:
        return bool(self._texts)

    def may_find_in(self, text: bytes) -> bool:
        return any(each in text for each in self._texts)
