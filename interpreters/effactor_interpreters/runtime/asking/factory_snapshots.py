"""Tell whether two factories of agents are interchangeable, although their digests cannot.

A digest has only the class of an ordinary object, and only the name of a function or class. So
`partial(Payer, adas_account)` and `partial(Payer, bobs_account)` have one digest. Within one
attempt we still have both objects, and can see that they differ.

Rejected: `==` on the arguments. It skips a dataclass's fields with `compare=False`. And an agent
may have changed its arguments by the time that the next agent gets a fresh, equal copy.
"""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, is_dataclass
from functools import partial
from types import FunctionType
from typing import cast, final

from effactor._internal.attributes import variables_of


@final
@dataclass(frozen=True, slots=True, eq=False)
class Snapshot:
    """An object, and the objects that it held when a subtask was sent.

    Attributes:
        parts: The snapshots of its arguments, fields or items. None if we do not look inside.
    """

    value: object
    parts: Mapping[object, Snapshot] | None

    def matches(self, other: Snapshot) -> bool:
        """Return whether both are of the same object, or of objects that hold the same."""
        # A function's variables may get other values between two calls.
        if self.value is other.value and not isinstance(self.value, FunctionType):
            return True
        if type(self.value) is not type(other.value):
            return False
        if self.parts is None or other.parts is None:
            return _are_equal(self.value, other.value)
        if self.parts.keys() != other.parts.keys():
            return False
        return all(part.matches(other.parts[name]) for name, part in self.parts.items())


def snapshot_of(factory: object, *, was_just_called: bool) -> Snapshot:
    """Record what *factory* holds now.

    The lambdas of a loop share their variables, whose values may have changed since a lambda has
    created its agent. So unless the factory *was_just_called*, a function matches only itself.
    """
    taken: dict[int, Snapshot] = {}

    def take(value: object) -> Snapshot:
        if id(value) not in taken:
            taken[id(value)] = Snapshot(value, None)  # for a value that contains itself
            is_stale = isinstance(value, FunctionType) and not was_just_called
            parts = None if is_stale else _parts_of(value)
            if parts is not None:
                taken[id(value)] = Snapshot(value, {name: take(parts[name]) for name in parts})
        return taken[id(value)]

    return take(factory)


def _parts_of(value: object) -> Mapping[object, object] | None:
    if isinstance(value, partial):
        bound = cast("partial[object]", value)
        return {"function": bound.func, "arguments": bound.args, "keywords": bound.keywords}
    if isinstance(value, FunctionType):
        parts: dict[object, object] = {
            "code": value.__code__,
            "defaults": value.__defaults__,
            "keywords": value.__kwdefaults__,
        }
        for index, variable in enumerate(value.__closure__ or ()):
            with suppress(ValueError):  # the variable has no value yet
                parts[index] = variable.cell_contents
        return parts
    if isinstance(value, dict):
        return cast("Mapping[object, object]", value)
    if isinstance(value, list | tuple):
        return dict(enumerate(cast("Iterable[object]", value)))
    if is_dataclass(type(value)) or hasattr(type(value), "__pydantic_fields__"):
        return {"attributes": object.__getstate__(value)}  # those in slots too
    return None


def _are_equal(first: object, second: object) -> bool:
    try:
        # An `__eq__` may compare only some attributes, such as a name but not the credentials.
        return bool(first == second) and variables_of(first) == variables_of(second)
    except Exception:  # from an `__eq__`, such as that of an array of NumPy
        return False
