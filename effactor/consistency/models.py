"""Ready models: register, compare-and-set register, counter, set, queue, key-value map.

Each model lists its operations. The result of operations without a defined result, such as `Write`,
is not checked.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Never

from effactor._quoting import quoted
from effactor.consistency._model import ANYTHING, IfTold, Model


@dataclass(frozen=True, slots=True)
class Read:
    """Return the value of a register or counter."""


@dataclass(frozen=True, slots=True)
class Write:
    """Replace the value of a register."""

    value: Hashable


@dataclass(frozen=True, slots=True)
class CompareAndSet:
    """Replace the value if it equals the expected value; return whether it did."""

    expected: Hashable
    new: Hashable


@dataclass(frozen=True, slots=True)
class Add:
    """Add to a counter. The result is the new count or None."""

    amount: int = 1


@dataclass(frozen=True, slots=True)
class Insert:
    """Add a value to a set. The result is whether it was new, or None."""

    value: Hashable


@dataclass(frozen=True, slots=True)
class Remove:
    """Remove a value from a set. The result is whether the set contained it, or None."""

    value: Hashable


@dataclass(frozen=True, slots=True)
class Contains:
    """Return whether the set contains a value."""

    value: Hashable


@dataclass(frozen=True, slots=True)
class Members:
    """Return all members of the set."""


@dataclass(frozen=True, slots=True)
class Enqueue:
    """Add a value to the end of a queue."""

    value: Hashable


@dataclass(frozen=True, slots=True)
class Dequeue:
    """Remove and return the first value of a queue."""


@dataclass(frozen=True, slots=True)
class Get:
    """Return the value of a key, or None."""

    key: Hashable


@dataclass(frozen=True, slots=True)
class Put:
    """Set the value of a key."""

    key: Hashable
    value: Hashable


@dataclass(frozen=True, slots=True)
class Delete:
    """Delete a key. The result is whether the key existed, or None."""

    key: Hashable


def register(initial: Hashable = None) -> Model[Hashable]:
    """Return the model of a register: `Read` and `Write`.

    Args:
        initial: The value before the first write.

    Returns:
        The model.
    """
    return _register("register", initial, Read, Write)


def cas_register(initial: Hashable = None) -> Model[Hashable]:
    """Return the model of a register with compare-and-set: `Read`, `Write` and `CompareAndSet`.

    Args:
        initial: The value before the first write.

    Returns:
        The model.
    """
    return _register("cas_register", initial, Read, Write, CompareAndSet)


def _register(name: str, initial: Hashable, *supported: type[object]) -> Model[Hashable]:
    def apply(value: Hashable, operation: object) -> tuple[Hashable, object]:
        match operation:
            case Read():
                return value, value
            case Write(new):
                return new, ANYTHING
            case CompareAndSet(expected, new) if CompareAndSet in supported:
                if value == expected:
                    return new, True
                return value, False
            case _:
                _reject(name, operation, *supported)

    return Model(initial, apply, name=name, read_only=_is_read)


def counter(initial: int = 0) -> Model[int]:
    """Return the model of a counter: `Add` and `Read`.

    Args:
        initial: The count before the first operation.

    Returns:
        The model.
    """

    def apply(count: int, operation: object) -> tuple[int, object]:
        match operation:
            case Read():
                return count, count
            case Add(amount):
                return count + amount, IfTold(count + amount)
            case _:
                _reject("counter", operation, Add, Read)

    return Model(initial, apply, name="counter", read_only=_is_read)


def set_(initial: Iterable[Hashable] = ()) -> Model[frozenset[Hashable]]:
    """Return the model of a set: `Insert`, `Remove`, `Contains` and `Members`.

    Args:
        initial: The members before the first operation.

    Returns:
        The model.
    """

    def apply(
        members: frozenset[Hashable], operation: object
    ) -> tuple[frozenset[Hashable], object]:
        match operation:
            case Insert(value):
                return members | {value}, IfTold(value not in members)
            case Remove(value):
                return members - {value}, IfTold(value in members)
            case Contains(value):
                return members, value in members
            case Members():
                return members, members
            case _:
                _reject("set_", operation, Insert, Remove, Contains, Members)

    return Model(frozenset(initial), apply, name="set", read_only=_is_read)


def queue(
    initial: Iterable[Hashable] = (), *, blocking: bool = False
) -> Model[tuple[Hashable, ...]]:
    """Return the model of a FIFO queue: `Enqueue` and `Dequeue`.

    Args:
        initial: The values in it before the first operation.
        blocking: Whether `Dequeue` waits while the queue is empty. If not, it returns None.

    Returns:
        The model.
    """

    def apply(
        values: tuple[Hashable, ...], operation: object
    ) -> tuple[tuple[Hashable, ...], object] | None:
        match operation:
            case Enqueue(value):
                return (*values, value), ANYTHING
            case Dequeue():
                if values:
                    return values[1:], values[0]
                if blocking:
                    return None
                return values, None
            case _:
                _reject("queue", operation, Enqueue, Dequeue)

    return Model(tuple(initial), apply, name="queue")


Items = frozenset[tuple[Hashable, Hashable]]


def key_value(initial: Mapping[Any, Hashable] | None = None) -> Model[Items]:
    """Return the model of a key-value store: `Get`, `Put` and `Delete`.

    The keys are independent, so `linearizable` checks each key separately.

    Args:
        initial: The entries before the first operation; None for none.

    Returns:
        The model.
    """

    def apply(items: Items, operation: object) -> tuple[Items, object]:
        match operation:
            case Get(key):
                return items, next((value for other, value in items if other == key), None)
            case Put(key, value):
                return _without(items, key) | {(key, value)}, ANYTHING
            case Delete(key):
                rest = _without(items, key)
                return rest, IfTold(len(rest) < len(items))
            case _:
                _reject("key_value", operation, Get, Put, Delete)

    initial_items: Items = frozenset((initial or {}).items())
    return Model(initial_items, apply, name="key_value", partition=_key, read_only=_is_read)


def _is_read(operation: object, result: object) -> bool:
    if isinstance(operation, CompareAndSet):
        return result is False
    return isinstance(operation, Read | Contains | Members | Get)


def _without(items: Items, key: Hashable) -> Items:
    return frozenset((other, value) for other, value in items if other != key)


def _key(operation: object) -> Hashable:
    if not isinstance(operation, Get | Put | Delete):
        _reject("key_value", operation, Get, Put, Delete)
    return operation.key


def _reject(model: str, operation: object, *supported: type[object]) -> Never:
    names = ", ".join(cls.__name__ for cls in supported)
    raise TypeError(
        f"models.{model}: cannot apply {quoted(operation)}, its operations are {names}; "
        "map your messages to these with operation=..., or write a Model for your messages"
    )
