"""A `Snapshot` tells whether a value has changed, at a fraction of the cost of encoding it.

A value may be changed in place, so neither identity nor `==` shows a change. A snapshot lists the
value's parts, level by level. It handles all parts of one class on a level together, so that most
loops run in C. Usually a level still has the very same parts, and then we need not look at them.
But `save_state` may also build new containers for each call, so we compare containers by content.

A value that has only builtin types is pickled instead, which is quicker for these. The pickle is
only hashed: never stored, and never loaded. It cannot leave out a shared list or dict, so we do not
pickle if there is one.

Invariants:

- A snapshot does not match after a change of anything that is stored or hashed. Nor does it match
  once two equal parts have become one object, because a store would separate them again.
- A value with a part whose state we cannot see, such as a numpy array, has no snapshot.

Rejected: pickling objects too (several times as slow, and a class chooses what it pickles);
comparing encodings (slower still, and an encrypted part differs each time).
"""

import pickle
import struct
import sys
from collections import Counter, OrderedDict, defaultdict
from collections.abc import Callable, Mapping
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum
from functools import lru_cache
from hashlib import blake2b
from io import BytesIO
from operator import is_
from types import FunctionType, NoneType
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol, final, override
from uuid import UUID
from zoneinfo import ZoneInfo

from effactor._internal.attributes import members_of, native_base, slots_of
from effactor._internal.declared import NO_DEFAULT, declared_fields
from effactor._internal.quoting import SharedObjects, class_of
from effactor._internal.standard_types import FROZENDICT, SENTINEL
from effactor._internal.subclasses import builtin_base
from effactor.actors._ref import ActorRef
from effactor_interpreters.storage.values import models
from effactor_interpreters.storage.values.forms import form_of
from effactor_interpreters.storage.values.layouts import is_struct

if TYPE_CHECKING:
    Groups = dict[Any, list[Any]]
    # Takes some objects of one class, and adds their parts to its second argument. To the third it
    # adds whatever else tells such objects apart, such as their lengths.
    ListParts = Callable[[list[Any], list[object], list[object]], None]

# Equal values of one of these immutable types have the same encoding.
_SAME_IF_EQUAL: Final = frozenset({str, int, bool, NoneType, bytes, date, timedelta, ActorRef})
# Equal values of these immutable types may differ, as 0.0 and -0.0 do, but then so do their reprs.
_SAME_IF_SHOWN_ALIKE: Final = frozenset({float, Decimal, UUID, datetime, time, timezone, ZoneInfo})
_STORED_BY_NAME: Final = (type, FunctionType, Enum, *([] if SENTINEL is None else [SENTINEL]))
_PICKLED_CONTAINERS: Final = frozenset({list, tuple, set, frozenset, dict})
_POINTER_SIZE: Final = struct.calcsize("P")


class Snapshot(Protocol):
    """The state of a value at one moment."""

    def matches(self, value: object) -> bool:
        """Return whether *value* certainly has that state. This never raises."""
        ...


def snapshot_of(
    value: object, shared: SharedObjects, max_parts: int = sys.maxsize
) -> Snapshot | None:
    """Record the state of *value*, without that of its shared objects.

    Return None if we cannot see all of that state, or if it has more than *max_parts* parts.
    """
    if _PICKLED_CONTAINERS.isdisjoint(map(type, shared.by_name.values())):
        digest = _digest_of_builtins(value)
        if digest is not None:
            return _OfBuiltins(digest)
    try:
        return _OfObjects(value, shared.names_by_id, max_parts)
    except Exception:  # a part has hidden state, there are too many, or a property has raised
        return None


@final
class _OfBuiltins(NamedTuple):
    digest: bytes

    def matches(self, value: object) -> bool:
        return _digest_of_builtins(value) == self.digest


class _BuiltinsPickler(pickle.Pickler):
    @override
    def reducer_override(self, obj: object, /) -> Any:
        # `pickle` calls this for all but None, numbers, strings, bytes and its few containers.
        raise pickle.PicklingError


def _digest_of_builtins(value: object) -> bytes | None:
    buffer = BytesIO()
    try:
        _BuiltinsPickler(buffer, pickle.HIGHEST_PROTOCOL).dump(value)
    except Exception:  # a part is no builtin, is nested too deeply, or a thread is changing it
        return None
    return blake2b(buffer.getvalue(), digest_size=16).digest()


class _Level(NamedTuple):
    """The parts of a value that are at one depth.

    Attributes:
        groups: The parts by their class.
        containers: Those parts that have parts of their own and are new on this level, by class.
        outline: Says how the next level is divided among the containers.
    """

    parts: list[object]
    groups: Groups
    containers: Groups
    outline: list[object]


@final
class _OfObjects:
    def __init__(self, value: object, shared_names: Mapping[int, str], max_parts: int) -> None:
        self._levels: list[_Level] = []  # they keep the parts alive, so that no id is used twice
        # How often each container occurs, by its id. A shared object counts as visited already.
        self._occurrences = Counter(shared_names.keys())
        parts = [value]
        while parts:
            max_parts -= len(parts)
            if max_parts < 0:
                raise OverflowError
            groups = _by_class(parts)
            containers = {
                cls: unvisited
                for cls, group in groups.items()
                if not is_leaf(cls) and (unvisited := self._visit(group))
            }
            inner, outline = _parts_of(containers)
            self._levels.append(_Level(parts, groups, containers, outline))
            parts = inner

    def _visit(self, group: list[object]) -> list[object]:
        """Count the containers in *group*, and return those that we see for the first time."""
        ids = list(map(id, group))
        unvisited = dict(zip(ids, group, strict=True))
        for identity in unvisited.keys() & self._occurrences.keys():
            del unvisited[identity]
        self._occurrences.update(ids)
        return list(unvisited.values())

    def matches(self, value: object) -> bool:
        copies: dict[int, object] = {}
        parts = [value]
        try:
            for level in self._levels:
                containers: Groups | None = level.containers
                if not _are_identical(parts, level.parts):
                    containers = self._counterparts(level, parts, copies)
                if containers is None:
                    return False
                parts, outline = _parts_of(containers)
                if outline != level.outline:
                    return False
        except Exception:  # a user's property has raised, or a signalling NaN
            return False
        return not parts

    def _counterparts(
        self, level: _Level, parts: list[object], copies: dict[int, object]
    ) -> Groups | None:
        """Return those *parts* that stand for the containers of *level*; None if they differ.

        A new container may stand for an old one if each of the two occurs only once. *copies*
        collects the new ones by their ids.
        """
        if list(map(type, parts)) != list(map(type, level.parts)):
            return None
        replacements: dict[int, object] = {}
        for cls, group in _by_class(parts).items():
            if is_leaf(cls):
                if not _are_same_leaves(cls, level.groups[cls], group):
                    return None
                continue
            for old, new in zip(level.groups[cls], group, strict=True):
                if old is new:
                    continue
                is_known = id(new) in self._occurrences or id(new) in copies
                if is_known or self._occurrences[id(old)] > 1:
                    return None
                copies[id(new)] = replacements[id(old)] = new
        return {
            cls: list(map(replacements.get, map(id, group), group, strict=True))
            for cls, group in level.containers.items()
        }


def _parts_of(containers: Groups) -> tuple[list[object], list[object]]:
    """Return the parts of all *containers*, and the outline of their level."""
    parts: list[object] = []
    outline: list[object] = []
    for cls, group in containers.items():
        _parts_lister(cls)(group, parts, outline)
    return parts, outline


def _by_class(parts: list[object]) -> Groups:
    groups: defaultdict[Any, list[object]] = defaultdict(list)
    for part in parts:
        groups[type(part)].append(part)
    return groups


def _are_identical(first: list[object], second: list[object]) -> bool:
    return len(first) == len(second) and all(map(is_, first, second, strict=True))


def is_leaf(cls: type[Any]) -> bool:
    """Return whether the instances of *cls* have no stored part that can change."""
    return cls in _SAME_IF_EQUAL or cls in _SAME_IF_SHOWN_ALIKE or issubclass(cls, _STORED_BY_NAME)


def _are_same_leaves(cls: type[Any], old: list[object], new: list[object]) -> bool:
    if cls in _SAME_IF_EQUAL:
        return old == new
    if _are_identical(old, new):
        return True
    return cls in _SAME_IF_SHOWN_ALIKE and old == new and repr(old) == repr(new)


@lru_cache(maxsize=1024)
def _parts_lister(cls: Any) -> ListParts:
    """Choose how to list the parts of instances of *cls*. Raise `TypeError` if we cannot."""
    if cls in {list, tuple, set, frozenset}:
        return _items
    if cls in {dict, Counter, OrderedDict, FROZENDICT}:
        return _entries
    if cls is defaultdict:
        return _entries_and_factory
    form = form_of(cls)
    if form is not None:
        return lambda group, parts, _outline: parts.extend(map(form.simplify, group))
    if models.is_wrapper(cls):
        return lambda group, parts, _outline: parts.extend(map(models.content_of, group))
    if not _has_only_visible_state(cls):
        raise TypeError(cls)
    return _attributes_lister(cls)


def _items(collections: list[Any], parts: list[object], outline: list[object]) -> None:
    outline.append(list(map(len, collections)))
    for collection in collections:
        parts += collection


def _entries(mappings: list[Any], parts: list[object], outline: list[object]) -> None:
    _items(mappings, parts, outline)
    for mapping in mappings:
        parts += mapping.values()


def _entries_and_factory(mappings: list[Any], parts: list[object], outline: list[object]) -> None:
    _entries(mappings, parts, outline)
    parts += [mapping.default_factory for mapping in mappings]


def _attributes_lister(cls: Any) -> ListParts:
    members = members_of(cls)
    # A field's value may come from the class: from a descriptor, or from a mutable default.
    in_class = [
        field.name
        for field in declared_fields(cls) or ()
        if not is_leaf(class_of(members.get(field.name))) and tuple not in cls.__mro__
    ]
    names = list(dict.fromkeys([*slots_of(cls), *in_class]))
    if issubclass(cls, BaseException):
        names += ["args", "__cause__"]
    base = builtin_base(cls)
    has_dict = bool(cls.__dictoffset__)

    def list_parts(group: list[Any], parts: list[object], outline: list[object]) -> None:
        outline.append(list(map(type, group)))  # `__class__` can be assigned
        for name in names:
            parts += [getattr(instance, name, NO_DEFAULT) for instance in group]
        if base is not None:
            parts += map(base.plain, group)
        if has_dict:
            variables = [instance.__dict__ for instance in group]
            attribute_names: list[object] = []
            _items(variables, attribute_names, outline)
            outline.append(attribute_names)
            for attributes in variables:
                parts += attributes.values()

    return list_parts


def _has_only_visible_state(cls: Any) -> bool:
    """Return whether an instance has no state but attributes, and the value of a builtin base."""
    native = native_base(cls)
    is_builtin_exception = issubclass(native, BaseException) and native.__module__ == "builtins"
    if not (native is object or builtin_base(cls) or is_builtin_exception or is_struct(cls)):
        return False
    # `native_base` misses a C type that has no constructor, and a subclass may hide a slot. The
    # size of an instance gives both away.
    own_slots = [slot for slot in slots_of(cls).values() if slot.__objclass__ not in native.__mro__]
    slot_count = len(own_slots) + models.count_unused_slots(cls)
    return bool(cls.__basicsize__ <= native.__basicsize__ + slot_count * _POINTER_SIZE)
