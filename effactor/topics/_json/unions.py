"""The JSON converter ("shape") for union types.

If the JSON alone does not show which union member a value belongs to, we add a type tag. An object
with fields gets one more key, `{"$type": "Card", "number": "4242"}`. Other data is wrapped:
`{"$type": "UUID", "$value": "..."}`. None, booleans, numbers and strings are never tagged.
"""

from collections import Counter
from collections.abc import Collection, Mapping
from contextvars import ContextVar
from types import NoneType
from typing import Any, Final, NamedTuple, override

from effactor._internal.quoting import outlined
from effactor.topics._json.records import DictWithTypes, WithFields
from effactor.topics._json.scalars import Literals
from effactor.topics._json.shape import Data, Shape, kind_of

TYPE: Final = "$type"
VALUE: Final = "$value"
_OWN_TYPES_OF_JSON: Final = (NoneType, bool, int, float, str)


class _Trial(NamedTuple):
    """The cached results of decoding `data` as each member of a union, by member name.

    The cache is keyed by `id(data)`, so we keep `data` alive to stop Python from reusing that id.
    """

    data: Data
    values: dict[str, Any]


# To decode untagged data, we try each member of the union. This variable caches the results for
# nested unions. Without it, a malicious message for a recursive union such as `Sum | Product` could
# take exponential time.
_trials: ContextVar[dict[tuple[Union, int], _Trial] | None] = ContextVar(
    "effactor_trials", default=None
)
"""The cached results of trying each union member on a piece of data. Only `Union._try_members`
uses it.
"""


class Union(Shape):
    """Converts a union such as `Card | Cash`."""

    def __init__(self, members: Mapping[str, Shape], present_names: Mapping[str, str]) -> None:
        """*members* maps type names to shapes. *present_names* maps old names to new names."""
        self._members = members
        self._present_names = present_names

    @override
    def write(self, value: Any) -> Data:
        name, data = self._write_as_member(value)
        if kind_of(data) is dict and (TYPE in data or VALUE in data):
            return {TYPE: name, VALUE: data}
        if not self._needs_name(name, value, data):
            return data
        if kind_of(data) is dict and isinstance(self._members[name], WithFields):
            return {TYPE: name, **data}
        return {TYPE: name, VALUE: data}

    def _write_as_member(self, value: Any) -> tuple[str, Data]:
        """Convert *value* using the best matching union member. Return `(member name, data)`."""
        errors: list[Exception] = []
        for name in self._candidates(value):
            try:
                return name, self._members[name].write(value)
            except Exception as error:
                # Try the next candidate. In `list[int] | list[str]`, for example, both members are
                # candidates for any list.
                errors.append(error)
        if errors:
            raise errors[0]
        raise TypeError(f"expected {' | '.join(self._members)}, got {type(value).__name__}")

    def _candidates(self, value: object) -> list[str]:
        """Return the names of the members that match *value*'s class, most specific first."""
        classes: list[type] = list(type(value).__mro__)
        if type(value) is int:
            classes.append(float)
        names: list[str] = []
        for cls in classes:
            for name, shape in self._members.items():
                value_class = dict if isinstance(shape, DictWithTypes) else shape.cls
                if cls is value_class:
                    names.append(name)
        return names

    def _needs_name(self, name: str, value: object, data: Data) -> bool:
        kind = kind_of(data)
        if kind in _OWN_TYPES_OF_JSON and self._members[name].cls is kind:
            return False
        # A plain `Literal` value needs no type tag.
        if kind in _OWN_TYPES_OF_JSON and type(value) is kind:
            return False
        return any(kind in shape.kinds() for other, shape in self._members.items() if other != name)

    @override
    def read(self, data: Data) -> Any:
        if kind_of(data) is not dict or TYPE not in data:
            return self._read_without_name(data)
        name = str(data[TYPE])
        if name not in self._members:
            name = self._present_names.get(name, name)
        if name not in self._members:
            raise ValueError(f"{TYPE} must be one of {list(self._members)}, got {outlined(name)}")
        if VALUE in data:
            return self._members[name].read(data[VALUE])
        return self._members[name].read({key: item for key, item in data.items() if key != TYPE})

    def _read_without_name(self, data: Data) -> Any:
        """Decode data without a "$type" tag by finding the one union member that matches it.

        The data may be ambiguous, because another program may have written it.
        """
        kind = kind_of(data)
        if kind in _OWN_TYPES_OF_JSON:
            for shape in self._members.values():
                is_literal = isinstance(shape, Literals) and data in shape.values
                if (is_literal or shape.cls is kind) and kind in shape.kinds():
                    return shape.read(data)
        names = [name for name, shape in self._members.items() if kind in shape.kinds()]
        if len(names) == 1:
            return self._members[names[0]].read(data)
        values = self._try_members(names or list(self._members), data)
        if not values:
            raise ValueError(f"it is none of {' | '.join(self._members)}")
        ignored = {name: _ignored_keys(self._members[name], data) for name in values}
        best = [name for name in values if ignored[name] == min(ignored.values())]
        if len(best) > 1:
            raise ValueError(f"it fits {' and '.join(best)}; name one of them in the key {TYPE}")
        return values[best[0]]

    def _try_members(self, names: list[str], data: Data) -> dict[str, Any]:
        """Try to decode *data* as each member in *names*. Return the successful results by name."""
        outer = _trials.get()
        trials = {} if outer is None else outer
        trial_key = (self, id(data))
        if trial_key not in trials:
            token = _trials.set(trials)
            try:
                trials[trial_key] = _Trial(data, self._try_each(names, data))
            finally:
                _trials.reset(token)
        return trials[trial_key].values

    def _try_each(self, names: list[str], data: Data) -> dict[str, Any]:
        values: dict[str, Any] = {}
        for name in names:
            try:
                values[name] = self._members[name].read(data)
            except MemoryError, RecursionError:
                raise
            except Exception:  # noqa: S112 - it is not this member
                continue
        return values

    @override
    def kinds(self) -> Collection[type]:
        kinds = {kind for shape in self._members.values() for kind in shape.kinds()}
        if self._is_ambiguous():
            kinds.add(dict)  # a value with a "$type" tag is written as a JSON object
        return kinds

    @override
    def parts(self) -> Collection[Shape]:
        return self._members.values()

    @override
    def is_known_to_pydantic(self) -> bool:
        return not self._is_ambiguous() or self._has_discriminator()

    def _is_ambiguous(self) -> bool:
        """Return whether two members are written as the same JSON type, such as two objects."""
        kinds = Counter(kind for shape in self._members.values() for kind in shape.kinds())
        return any(number > 1 for number in kinds.values())

    def _has_discriminator(self) -> bool:
        """Return whether a shared `Literal` field distinguishes all members other than None."""
        members = [shape for shape in self._members.values() if shape.cls is not NoneType]
        literals = [_literal_fields(shape) for shape in members]
        for key in literals[0]:
            if all(key in fields for fields in literals):
                values = [value for fields in literals for value in fields[key]]
                if len(values) == len(set(values)):
                    return True
        return False


def _literal_fields(shape: Shape) -> dict[str, tuple[object, ...]]:
    """Return the allowed values of each field that is a `Literal`."""
    if not isinstance(shape, WithFields):
        return {}
    return {
        field.key: field.shape.values for field in shape.fields if isinstance(field.shape, Literals)
    }


def _ignored_keys(shape: Shape, data: Data) -> int:
    """Count the keys in *data* that are not fields of the union member *shape*."""
    if kind_of(data) is not dict or not isinstance(shape, WithFields):
        return 0
    former = () if shape.former_keys is None else shape.former_keys.names
    return len(data.keys() - {field.key for field in shape.fields} - set(former))
