"""`keep_values`: keep later runs from changing the values in the error of a failing run.

`assert seen == right, seen` puts the object itself into the error. If it is the state of a fake
that each run clears and fills again, a rerun that passes would leave its own values in the report.

Rejected: `copy.deepcopy`. An argument may refer to a connection or to a whole actor system, and an
object without `__eq__` would no longer equal the original.
"""

from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Iterable
from contextlib import suppress
from copy import copy
from typing import Any, Final

from effactor._internal.quoting import class_of, repr_fields

_LEVELS: Final = 5  # a report shows no deeper values
_MAPPINGS: Final = (dict, defaultdict, OrderedDict, Counter)


def keep_values(error: BaseException, private: Iterable[object] = ()) -> None:
    """Replace the containers and records among the arguments of *error* with equal copies.

    An attribute that holds an argument gets the same copy. The repr of effactor's own errors needs
    that to recognize the arguments that it must hide.

    Args:
        private: The objects that reports hide, and recognize by their identity.
    """
    copies = {id(each): each for each in private}
    # A user's class may refuse a copy. `object.__setattr__` also works for a frozen error.
    with suppress(Exception):
        if class_of(originals := error.args) is tuple:
            object.__setattr__(error, "args", _copied(originals, _LEVELS, copies))
            for name, value in vars(error).items():
                vars(error)[name] = copies.get(id(value), value)


def _copied(value: Any, levels: int, copies: dict[int, object]) -> object:
    """Copy *value* down to the given depth. *copies* has the earlier copies, by original's id."""
    if id(value) in copies or not levels:
        return copies.get(id(value), value)

    def part(item: object) -> object:
        return _copied(item, levels - 1, copies)

    cls = class_of(value)
    copied = value
    if cls is list:
        copied = list(map(part, value))
    elif cls is tuple:
        copied = tuple(map(part, value))
    elif cls is deque:
        copied = deque(map(part, value), value.maxlen)
    elif cls in {set, bytearray}:
        copied = copy(value)
    elif cls in _MAPPINGS:
        copied = copy(value)
        for key, item in value.items():
            copied[key] = part(item)
    elif not issubclass(cls, tuple | BaseException) and cls.__eq__ is not object.__eq__:
        fields = repr_fields(value) or ()
        copied = copy(value) if fields else value
        for name, content in fields:
            object.__setattr__(copied, name, part(content))
    copies[id(value)] = copied
    return copied
