"""Compares a message with its decoded copy, and keeps the *details* that its JSON does not show.

`==` is too weak for that comparison: it takes a `StrEnum` for its text, and `Event[Order]` for a
bare `Event`, and it ignores which fields of a model were set. So the sender compares part by part,
with the classes. A difference is either a detail, or a reason to refuse the message.

Details travel beside the JSON, which other programs read, and the receiver applies them to what it
has decoded. They are JSON too, in a tree that follows the message, for the parts that need some:

    a model         {"$unset": ["phone"], "$set": ["excluded_field"], "address": DETAIL}
    other fields    {"price": DETAIL}; "default" if the field had the very object of its default
    an exception    that, and {"$args": 2} if its `args` are its first two fields
    a sequence      [[2, null], [40, DETAIL]]: so many items in a row have that detail
    a deque         that, or {"maxlen": 5, "items": ...} where pydantic has left out its bound
    a set           {"'item'": DETAIL}, by the canonical text of the decoded item
    a dict          {"keys": {...}, "values": {...}, "order": [...]}, by that text of the key
    a number        "float>int": it is decoded as a float, and was an int
    a time          "zone:Europe/Berlin", or "fold": see `_zones`

Invariants:

* A detail changes no instant, and no other value by `==`. It chooses no class but `int`, `bool` and
  a time zone.
* A detail that does not fit is ignored, because the receiver may have another version of the class.
* A message without details is read as it was decoded. That holds for those of other programs.

Rejected:

* Leaving unset fields out of the JSON. Other programs expect them, and the receiver would compute
  another value if a default has changed or comes from a factory.
* Refusing an `int` in a field of type `float`, which type checkers allow.
"""

from collections import deque
from collections.abc import Callable, Collection, Container, Iterable, Mapping
from contextlib import suppress
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from functools import cache, partial
from importlib import import_module
from itertools import chain, islice, repeat
from types import NoneType
from typing import Any, Final, TypeAlias, final

from effactor._internal.attributes import (
    NOT_STATE,
    attribute_in_source,
    attributes_in_state,
    has_own_method,
    members_of,
    slots_of,
    undeclared_attributes,
)
from effactor._internal.declared import NO_DEFAULT, declared_fields
from effactor._internal.quoting import class_of
from effactor._internal.standard_types import UNWRAP
from effactor._internal.subclasses import BASES, as_builtin_value, builtin_base
from effactor.topics._renames import Renames
from effactor.topics._zones import detail_of_time, restored_time

Detail: TypeAlias = Any  # noqa: UP040
"""The details of one part of a message, as JSON data. It is false if the part needs none."""

Compare: TypeAlias = Callable[[Any, Any], Detail]  # noqa: UP040
"""Returns the details of a sent part, given its decoded copy. It raises `Changed`."""

_FIELDS_SET: Final = "__pydantic_fields_set__"
_UNSET: Final = "$unset"
_SET: Final = "$set"
_EXTRA: Final = "$extra"
_ARGS: Final = "$args"
_DEFAULT: Final = "default"
_SET_AGAIN: Final = (
    "if __post_init__ sets it, use a default_factory or a classmethod, "
    "because the receiver calls __post_init__ again"
)
_NUMBERS: Final[dict[str, type[int]]] = {
    "float>int": int,
    "Decimal>int": int,
    "float>bool": bool,
    "int>bool": bool,
}
_SEQUENCES: Final[tuple[Any, ...]] = (list, tuple, deque)
_SETS: Final[tuple[Any, ...]] = (set, frozenset)
_TIMES: Final = (datetime, time)
# For two values of one of these classes, `==` says enough.
_PLAIN: Final = frozenset({str, int, float, bool, NoneType, bytes, date, timedelta})

# We generate a function for each class with fields, as `dataclasses` does for `==`. A loop with
# `getattr` would be slower, and the sender of each message pays for it.
_COMPARE: Final = """
def compare(sent, arrived):
    details = None
    {fields}
    {last}
    return details
"""
_COMPARE_FIELD: Final = """
    one = {sent}
    other = {arrived}
    cls = type(one)
    if cls is not type(other) or cls not in PLAIN or one != other:
        try:
            detail = (functions[cls] if cls is type(other) else across_classes)(one, other)
        except Changed as change:
            detail = in_field(change, {name!r}, one, other)
        if detail:
            details = {{{name!r}: detail}} if details is None else details | {{{name!r}: detail}}
"""


class Changed(Exception):
    """A part of a message would arrive as something else.

    Attributes:
        path: The names of fields, the indexes and the keys that lead to the part.
        way_out: What the sender can do; "" if we know nothing better than the usual advice.
    """

    def __init__(self, way_out: str = "") -> None:
        super().__init__(way_out)
        self.path: list[object] = []
        self.way_out = way_out


@final
class Comparison:
    """Compares the messages of one codec with their decoded copies.

    Args:
        registered: The classes whose own functions decide what is kept of them.
    """

    def __init__(self, registered: Container[type[Any]]) -> None:
        self._registered = registered
        self._functions = _FunctionsByClass(self._function_for)

    def details_of(self, sent: object, arrived: object) -> Detail:
        """Return the details that turn *arrived* into *sent*, or raise `Changed`."""
        cls = type(sent)
        compare = self._functions[cls] if cls is type(arrived) else _across_classes
        return compare(sent, arrived)

    def _function_for(self, cls: Any) -> Compare:
        if cls in self._registered:
            return _whole
        if issubclass(cls, Enum):
            return _members
        if hasattr(cls, _FIELDS_SET):
            return self._for_model(cls)
        if declared_fields(cls) is not None:
            compare = self._for_fields(cls, attribute_in_source, self._check_of_attributes(cls))
            if issubclass(cls, BaseException):
                return partial(_with_arguments, compare)
            return partial(_with_defaults, compare) if _omits_defaults(cls) else compare
        if issubclass(cls, list | tuple):
            return self._sequences
        if issubclass(cls, deque):
            return self._deques
        if issubclass(cls, set | frozenset):
            return self._sets
        if issubclass(cls, Mapping):
            return self._mappings
        if issubclass(cls, _TIMES):
            return _times
        if cls in UNWRAP:
            return lambda sent, arrived: self.details_of(UNWRAP[cls](sent), UNWRAP[cls](arrived))
        if cls not in BASES and builtin_base(cls):
            return _whole_with_attributes
        return _whole

    def _check_of_attributes(self, cls: Any) -> str:
        """Return the statement that checks the attributes of *cls* that are not fields."""
        names = {field.name for field in declared_fields(cls) or ()}
        slots = slots_of(cls).keys() - NOT_STATE
        if issubclass(cls, BaseException):
            return ""
        if slots - names:
            return "check_attributes(sent, arrived)"
        if not cls.__dictoffset__:
            return ""
        if issubclass(cls, tuple):
            return "if sent.__dict__: check_variables(sent, arrived)"
        # Counting is not enough, because a field with a default may be missing from the `__dict__`.
        missing = "".join(
            f" or {str.__str__(field.name)!r} not in variables"
            for field in declared_fields(cls) or ()
            if field.default is not NO_DEFAULT and field.name not in slots
        )
        has_others = f"len(variables := sent.__dict__) != {len(names - slots)}{missing}"
        return f"if {has_others}: check_variables(sent, arrived)"

    def _for_fields(self, cls: Any, access: Callable[[str, str], str], last: str = "") -> Compare:
        """Generate the function for *cls*.

        *access* writes the expression for a field, and *last* is a further statement.
        """
        defaults = {field.name: field.default for field in declared_fields(cls) or ()}
        fields = "".join(
            _COMPARE_FIELD.format(
                name=name, sent=access("sent", name), arrived=access("arrived", name)
            )
            for name in map(str.__str__, defaults)  # a `StrEnum` can name a model's field
        )
        names: dict[str, Any] = {
            "PLAIN": _PLAIN,
            "Changed": Changed,
            "functions": self._functions,
            "across_classes": _across_classes,
            "in_field": partial(_in_field, defaults, has_hook=hasattr(cls, "__post_init__")),
            "check_attributes": _check_attributes,
            "check_variables": _check_of_variables(cls),
        }
        source = _COMPARE.format(fields=fields, last=last)
        exec(source, names)  # noqa: S102 - only the names of declared fields go into the source
        compare: Compare = names["compare"]
        return compare

    def _for_model(self, cls: Any) -> Compare:
        # We read the fields from `__dict__`, because a deprecated field warns as an attribute.
        compare_fields = self._for_fields(cls, _item)
        count = len(declared_fields(cls) or ())
        check_variables = _check_of_variables(cls)

        def compare(sent: Any, arrived: Any) -> Detail:
            details: dict[str, Detail] = compare_fields(sent.__dict__, arrived.__dict__) or {}
            were_set = sent.__pydantic_fields_set__
            are_set = arrived.__pydantic_fields_set__
            if were_set != are_set:
                details[_UNSET] = sorted(are_set - were_set)
                if not were_set <= are_set:
                    details[_SET] = sorted(were_set - are_set)
            if sent.__pydantic_extra__ and (
                extra := self._mappings(sent.__pydantic_extra__, arrived.__pydantic_extra__ or {})
            ):
                details[_EXTRA] = extra
            if len(sent.__dict__) != count:  # pydantic lets us set `_note` without declaring it
                check_variables(sent, arrived)
            private = sent.__pydantic_private__
            if private and not _is_equal(private, arrived.__pydantic_private__):
                _check_kept(_private_state(sent), _private_state(arrived))
            return details

        return compare

    def _sequences(self, sent: Any, arrived: Any) -> Detail:
        if len(sent) != len(arrived):
            raise Changed
        runs: list[list[Any]] | None = None
        covered = 0  # the number of items in `runs`
        index = -1  # for a short list, `enumerate` or `zip` would take as long as the whole loop
        for one in sent:
            index += 1
            other = arrived[index]
            cls: Any = type(one)  # pyright: ignore[reportUnknownVariableType]
            if cls is not type(other):
                compare: Compare = _across_classes
            elif cls in _PLAIN and one == other:
                continue
            else:
                compare = self._functions[cls]
            try:
                detail = compare(one, other)
            except Changed as change:
                change.path.insert(0, index)
                raise
            if not detail:
                continue
            runs = runs or []
            if covered < index:
                runs.append([index - covered, None])
            if runs and runs[-1][1] == detail:
                runs[-1][0] += 1
            else:
                runs.append([1, detail])
            covered = index + 1
        return runs

    def _deques(self, sent: deque[object], arrived: deque[object]) -> Detail:
        runs = self._sequences(list(sent), list(arrived))
        return runs if sent.maxlen == arrived.maxlen else {"maxlen": sent.maxlen, "items": runs}

    def _sets(self, sent: Collection[object], arrived: Collection[object]) -> Detail:
        return self._of_members(list(sent), _in_order_of(sent, arrived))

    def _of_members(self, sent: list[object], arrived: list[object]) -> Detail:
        """Compare the items of two sets, or the keys of two dicts, which are in the same order."""
        try:
            runs = self._sequences(sent, arrived)
        except Changed as change:
            change.path.clear()  # an index means nothing here
            raise
        return runs and _by_text(arrived, runs)

    def _mappings(self, sent: Mapping[Any, object], arrived: Mapping[Any, object]) -> Detail:
        if getattr(sent, "default_factory", None) is not getattr(arrived, "default_factory", None):
            raise Changed("its factory would be lost, so send a dict")
        details: dict[str, Detail] = {}
        sent_keys = list(sent)
        keys = list(arrived)
        if sent_keys == keys:
            values = list(arrived.values())
        else:  # the JSON of a `TypedDict` may have the order of its class
            keys = _in_order_of(sent, arrived)
            values = [arrived[key] for key in keys]
            details["order"] = [_text_of(key) for key in keys]
        if of_keys := self._of_members(sent_keys, keys):
            details["keys"] = of_keys
        try:
            if runs := self._sequences(list(sent.values()), values):
                details["values"] = _by_text(keys, runs)
        except Changed as change:
            index: Any = change.path[0]
            change.path[0] = sent_keys[index]
            raise
        return details


class _FunctionsByClass(dict[type[Any], Compare]):
    def __init__(self, function_for: Callable[[type[Any]], Compare]) -> None:
        super().__init__()
        self._function_for = function_for

    def __missing__(self, cls: type[Any]) -> Compare:
        self[cls] = self._function_for(cls)
        return self[cls]


def _item(owner: str, name: str) -> str:
    return f"{owner}[{name!r}]"


def _in_field(
    defaults: Mapping[str, object],
    change: Changed,
    name: str,
    sent: object,
    arrived: object,
    *,
    has_hook: bool,
) -> Detail:
    """Raise the *change* of the field *name*, unless the receiver can take the field's default.

    No library converts a default to the type of its field, as in `status: str = Status.NEW`.
    """
    if sent is defaults[name] and _is_equal(sent, arrived):
        return _DEFAULT
    if has_hook and not change.way_out and not change.path and type(sent) is type(arrived):
        change.way_out = _SET_AGAIN
    change.path.insert(0, name)
    raise change


def _omits_defaults(cls: Any) -> bool:
    """Return whether *cls* is a struct whose repr or JSON omits a field that *is* its default."""
    config = getattr(cls, "__struct_config__", None)
    return config is not None and (config.omit_defaults or config.repr_omit_defaults)


def _with_defaults(compare: Compare, sent: Any, arrived: Any) -> Detail:
    details: dict[str, Detail] = compare(sent, arrived) or {}
    for field in declared_fields(class_of(sent)) or ():
        if getattr(sent, field.name) is field.default is not getattr(arrived, field.name):
            details[field.name] = _DEFAULT
    return details


def _with_arguments(compare: Compare, sent: BaseException, arrived: BaseException) -> Detail:
    """Compare two exceptions with fields. No `__init__` has given *arrived* its `args`."""
    details: dict[str, Detail] = compare(sent, arrived) or {}
    count = len(sent.args)
    if count and not arrived.args and _is_equal(sent.args, _first_fields(sent, count)):
        details[_ARGS] = count
    return details


def _first_fields(value: object, count: int) -> tuple[object, ...]:
    fields = declared_fields(class_of(value)) or ()
    return tuple(getattr(value, field.name) for field in islice(fields, count))


def _across_classes(sent: object, arrived: object) -> Detail:
    """Compare two parts whose classes differ."""
    cls = class_of(sent)
    name = cls.__name__
    if not _is_equal(sent, arrived):
        raise Changed
    if cls in (int, bool) and (numbers := f"{type(arrived).__name__}>{name}") in _NUMBERS:
        return numbers
    # A subclass in C, such as a driver's `UUID`, arrives as its base class, as in a store.
    plain = None if builtin_base(cls) else as_builtin_value(sent)
    if plain is not None and type(plain) is type(arrived):
        return None
    raise Changed(f"annotate it as {name}, or convert it to {type(arrived).__name__}")


def _whole(sent: object, arrived: object) -> None:
    if not _has_same_content(sent, arrived):
        raise Changed


def _whole_with_attributes(sent: object, arrived: object) -> None:
    _whole(sent, arrived)
    _check_attributes(sent, arrived)


def _members(sent: Enum, arrived: Enum) -> None:
    # `_missing_` may make a new object in each call, and give it the name of another member.
    if sent is not arrived and (sent.name != arrived.name or sent.value != arrived.value):
        raise Changed("its enum does not list it, so send its value, or add it as a member")


def _times(sent: Any, arrived: Any) -> Detail:
    # `==` ignores the offset. In the hour that repeats when daylight saving time ends, it is also
    # false between different zones, even for the same instant.
    is_same = sent == arrived and (
        sent.tzinfo is arrived.tzinfo or sent.utcoffset() == arrived.utcoffset()
    )
    if not is_same and sent.isoformat() != arrived.isoformat():
        raise Changed
    detail = detail_of_time(sent, arrived)
    if detail is None:
        raise Changed("its zone has no key that ZoneInfo(key) finds, so use such a zone, or UTC")
    return detail


def _check_of_variables(cls: Any) -> Compare:
    """Return `_check_attributes` for *cls*, which it skips if the `__dict__` shows no loss."""
    skipped = {field.name for field in declared_fields(cls) or ()}
    skipped.update(name for name, member in members_of(cls).items() if _is_cached_property(member))

    def check(sent: object, arrived: object) -> None:
        made_again = arrived.__dict__
        for name, content in sent.__dict__.items():
            if name in skipped or (name in made_again and _is_equal(content, made_again[name])):
                continue
            _check_attributes(sent, arrived)
            return

    return check


def _check_attributes(sent: object, arrived: object) -> None:
    """Raise `Changed` for an attribute that is no field, unless the receiver makes it again."""
    cls = class_of(sent)
    names = {field.name for field in declared_fields(cls) or ()}
    attributes = {
        name: content
        for name, content in undeclared_attributes(sent, names, slots_of(cls)).items()
        if not _is_cached_property(getattr(cls, name, None))
    }
    if attributes and has_own_method(cls, "__getstate__"):
        with suppress(Exception):  # that is how a class forbids pickle, which we do not use
            state = attributes_in_state(sent.__getstate__(), is_model=False) or {}
            # A cache is left out, or reset. Either way, a copy would not have its content.
            attributes = {
                name: content
                for name, content in attributes.items()
                if name in state and _has_same_content(content, state[name])
            }
    if attributes:
        _check_kept(attributes, undeclared_attributes(arrived, names, slots_of(cls)))


def _is_cached_property(member: object) -> bool:
    """Recognize the `cached_property` of another library, such as Django."""
    kind = class_of(member)
    return hasattr(kind, "__get__") and not hasattr(kind, "__set__") and hasattr(member, "func")


def _private_state(model: Any) -> Mapping[str, object]:
    """Return the private attributes of a model, except those that its `__getstate__` leaves out."""
    private: Mapping[str, object] = model.__pydantic_private__
    if has_own_method(class_of(model), "__getstate__"):
        with suppress(Exception):
            return model.__getstate__().get("__pydantic_private__") or {}
    return private


def _check_kept(attributes: Mapping[str, object], arrived: Mapping[str, object]) -> None:
    for name, content in attributes.items():
        if name not in arrived or not _has_same_state(content, arrived[name]):
            raise Changed(
                f"its attribute {name!r} is not sent, so make that a field; if it is only a cache, "
                "use a cached_property, or leave it out in __getstate__"
            )


def _has_same_state(sent: object, arrived: object) -> bool:
    """Compare two attributes. Look inside an object that has no `==`, such as a user's helper."""
    pending: list[tuple[Any, Any]] = [(sent, arrived)]
    seen: dict[int, object] = {}  # it keeps each object alive, so that Python cannot reuse the id
    while pending:
        one, other = pending.pop()
        if id(one) in seen or _is_equal(one, other):
            continue
        seen[id(one)] = one
        parts = _parts_of(one)
        other_parts = _parts_of(other)
        if _text_of(one) != _text_of(other) or parts.keys() != other_parts.keys():
            return False
        pending += [(part, other_parts[name]) for name, part in parts.items()]
    return True


def _parts_of(value: Any) -> Mapping[Any, object]:
    cls = class_of(value)
    if issubclass(cls, dict):
        return {_text_of(key): item for key, item in value.items()}
    if issubclass(cls, _SEQUENCES):
        items: list[object] = list(value)
        return dict(enumerate(items))
    return undeclared_attributes(value, (), slots_of(cls))


def _in_order_of(sent: Collection[object], arrived: Collection[object]) -> list[object]:
    """List the items of a set or the keys of a dict, each at the position of its original."""
    by_equality = {item: item for item in arrived}
    if len(sent) != len(arrived):
        raise Changed
    if all(item in by_equality for item in sent):
        return [by_equality[item] for item in sent]
    by_text: dict[str, list[object]] = {}
    for item in arrived:
        by_text.setdefault(_text_of(item), []).append(item)
    try:
        return [by_text[_text_of(item)].pop() for item in sent]
    except LookupError:
        raise Changed from None


def _by_text(items: Iterable[object], runs: Detail) -> dict[str, Detail]:
    pairs = zip(items, _expanded(runs), strict=False)
    return {_text_of(item): detail for item, detail in pairs if detail}


def _expanded(runs: Detail) -> Iterable[Detail]:
    return chain.from_iterable(repeat(detail, count) for count, detail in runs)


def _text_of(value: object) -> str:
    # Imported late, because it is slow to load and rarely needed.
    from effactor._internal.canonical import canonical

    return canonical(value)


def _has_same_content(one: object, other: object) -> bool:
    # Compare texts too, because `==` is false for two NaNs, and for copies without `__eq__`.
    return _is_equal(one, other) or _text_of(one) == _text_of(other)


def _is_equal(one: object, other: object) -> bool:
    try:
        return bool(one == other)
    except Exception:
        # For example, comparing NumPy arrays gives an array, which has no truth value.
        return False


def written(details: Detail) -> bytes:
    """Return the JSON of *details*."""
    data: bytes = _json().encode(details)
    return data


@cache
def _json() -> Any:
    return import_module("msgspec.json")  # an extra, which a codec has loaded by now


# ---------------------------------------------------------------- the receiver


def with_details(message: object, details: bytes, renames: Renames) -> Any:
    """Apply the JSON *details* to a message that has just been decoded, and return the result."""
    return _restored(message, _json().decode(details), renames)


def _restored(value: Any, detail: Detail, renames: Renames) -> Any:
    if _is_only_unset(detail, renames) and (are_set := getattr(value, _FIELDS_SET, None)):
        are_set.difference_update(detail[_UNSET])
        return value
    cls = class_of(value)
    if cls in UNWRAP:
        return cls(_restored(UNWRAP[cls](value), detail, renames))
    kind = class_of(detail)
    if kind is str:
        return _restored_scalar(value, detail)
    if kind is list and cls in _SEQUENCES:
        items = _restored_items(list(value), detail, renames)
        return deque(items, value.maxlen) if cls is deque else cls(items)
    if kind is not dict:
        return value
    if declared_fields(cls) is not None:
        return _restored_fields(value, detail, renames)
    if cls is deque:
        return deque(_restored(value, detail.get("items"), renames), detail.get("maxlen"))
    if cls in _SETS:
        return cls(_restored(item, detail.get(_text_of(item)), renames) for item in value)
    if issubclass(cls, Mapping):
        return _restored_mapping(value, detail, renames)
    return value


def _restored_items(items: list[Any], runs: Detail, renames: Renames) -> list[Any]:
    indexes = iter(range(len(items)))
    for count, detail in runs:
        is_only_unset = _is_only_unset(detail, renames)
        for index in islice(indexes, count):
            if is_only_unset and (are_set := getattr(items[index], _FIELDS_SET, None)):
                are_set.difference_update(detail[_UNSET])
            elif detail:
                items[index] = _restored(items[index], detail, renames)
    return items


def _is_only_unset(detail: Detail, renames: Renames) -> bool:
    """Return whether this is the usual detail of a model, which we apply without further calls."""
    kind: object = detail.__class__
    return kind is dict and len(detail) == 1 and _UNSET in detail and not renames.fields


def _restored_scalar(value: Any, detail: str) -> Any:
    if isinstance(value, _TIMES):
        return restored_time(value, detail)
    if detail in _NUMBERS and detail.startswith(f"{type(value).__name__}>"):
        # Python would compute for hours to convert `Decimal("1e999999999")`.
        is_whole = type(value) is not Decimal or value.as_tuple().exponent == 0
        if is_whole and (number := _NUMBERS[detail](value)) == value:
            return number
    return value


def _restored_fields(value: Any, details: dict[str, Detail], renames: Renames) -> Any:
    cls = class_of(value)
    if renames.fields and (changes := renames.changes_of(cls)):
        details = {
            changes.present_name(name): (
                list(map(changes.present_name, detail)) if name in (_UNSET, _SET) else detail
            )
            for name, detail in details.items()
        }
    is_model = hasattr(cls, _FIELDS_SET)
    restored: dict[str, object] = {}
    for field in declared_fields(cls) or ():
        if detail := details.get(field.name):
            part = value.__dict__[field.name] if is_model else getattr(value, field.name)
            is_default = detail == _DEFAULT and _is_equal(part, field.default)
            restored[field.name] = field.default if is_default else _restored(part, detail, renames)
    if is_model:
        value.__dict__.update(restored)
        value.__pydantic_fields_set__.difference_update(details.get(_UNSET, ()))
        value.__pydantic_fields_set__.update(value.__dict__.keys() & details.get(_SET, ()))
        value.__pydantic_extra__ = _restored(value.__pydantic_extra__, details.get(_EXTRA), renames)
    elif issubclass(cls, tuple):
        return value._replace(**restored)
    else:
        for name, part in restored.items():
            object.__setattr__(value, name, part)
        if _ARGS in details and issubclass(cls, BaseException):
            object.__setattr__(value, "args", _first_fields(value, details[_ARGS]))
    return value


def _restored_mapping(value: Any, details: dict[str, Detail], renames: Renames) -> Any:
    by_text = [(_text_of(key), key, item) for key, item in value.items()]
    order: list[str] = details.get("order", [])
    positions = {text: position for position, text in enumerate(order)}
    by_text.sort(key=lambda entry: positions.get(entry[0], len(positions)))
    of_keys = details.get("keys", {})
    of_values = details.get("values", {})
    entries = {
        _restored(key, of_keys.get(text), renames): _restored(item, of_values.get(text), renames)
        for text, key, item in by_text
    }
    if not issubclass(class_of(value), dict):
        return class_of(value)(entries)
    value.clear()  # in place, which keeps the factory of a `defaultdict`
    value.update(entries)
    return value
