"""Find the values over which a call will loop, before it runs: `rows` in `for row in rows`.

We read the function's bytecode, because a step may have no source. A loop counts if it names a
parameter or an outer variable, followed by attributes and constant keys, as in `job["rows"]`, or
if it passes such a value to a standard function that reads it all, such as `enumerate` or `list`.
So does a cursor's `fetchall`. None counts if the function assigns to any part of that expression,
because it may then read another value than the one that we see.

Invariant: we run no code of the user, not even a property.
"""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import lru_cache, partial
from itertools import pairwise
from types import CodeType, FunctionType, MemberDescriptorType, MethodType
from typing import Any, Final, NamedTuple

from effactor._internal.lazy_imports import resolving
from effactor._internal.reader.bytecode import (
    Instruction,
    instructions_of,
    variables_assigned,
    variables_read,
)
from effactor._internal.reader.functions import UNKNOWN, Function, attribute_of
from effactor.programs._structure import function_behind

_LOOPS: Final = frozenset({"GET_ITER", "GET_AITER"})
# These read all of their first argument. `zip` and `islice` may take only a few items.
_READERS: Final = frozenset(
    {"enumerate", "batched", "list", "tuple", "set", "sorted", "reader", "DictReader"}
)
_CONSTANTS: Final = frozenset({"LOAD_CONST", "LOAD_SMALL_INT"})


class _Part(NamedTuple):
    """An attribute or a key."""

    name: Any
    is_key: bool


# The descriptors of slots and of the fields of named tuples, which run no code of the user.
_FIELDS: Final[tuple[object, ...]] = (MemberDescriptorType, vars(_Part)["name"].__class__)


class _Loop(NamedTuple):
    """The expression after the `in` of a loop."""

    variable: str
    is_global: bool
    parts: tuple[_Part, ...]


def values_of_loops(
    receiver: object, args: tuple[object, ...], kwargs: Mapping[str, object]
) -> Iterator[object]:
    """Yield the values over which *receiver* has a loop, if it is called with these arguments."""
    function = function_behind(receiver)
    if type(function) is not FunctionType:
        return
    for loop in _loops_in(function.__code__):
        if loop.is_global:
            value = resolving(function.__globals__).get(loop.variable)
        else:
            value = _variables_of(function, receiver, args, kwargs).get(loop.variable)
        for part in loop.parts:
            value = _item_of(value, part.name) if part.is_key else _attribute_of(value, part.name)
        yield value


def _variables_of(
    function: FunctionType, receiver: Any, args: tuple[object, ...], kwargs: Mapping[str, object]
) -> dict[str, object]:
    """Return the arguments and the closure of *function*, which is behind *receiver*."""
    while isinstance(receiver, partial):
        args = (*receiver.args, *args)
        kwargs = {**receiver.keywords, **kwargs}
        receiver = receiver.func
    if receiver is not function:
        args = (receiver.__self__ if isinstance(receiver, MethodType) else receiver, *args)
    code = function.__code__
    variables = dict(zip(code.co_varnames[: code.co_argcount], args, strict=False), **kwargs)
    return {**variables, **Function.of(function).free_variables}


def _item_of(value: Any, key: object) -> object:
    if type(value) in {dict, list, tuple}:
        with suppress(LookupError, TypeError):
            return value[key]
    return None


def _attribute_of(value: object, name: str) -> object:
    found = attribute_of(value, name)
    if found is UNKNOWN:
        return None
    return getattr(value, name, None) if type(found) in _FIELDS else found


@lru_cache(maxsize=1024)
def _loops_in(code: CodeType) -> tuple[_Loop, ...]:
    instructions = instructions_of(code, "PUSH_NULL")
    loops: list[_Loop] = []
    for index, first in enumerate(instructions):
        if not (names := variables_read(first)):
            continue
        parts, end = _parts_from(instructions, index + 1)
        if _reads_all(instructions[index - 1], instructions[end]):
            loops.append(_Loop(names[-1], first.opname == "LOAD_GLOBAL", parts))
    variables, parts_assigned = _assigned_in(instructions)
    return tuple(
        loop
        for loop in loops
        if loop.variable not in variables and parts_assigned.isdisjoint(loop.parts)
    )


def _reads_all(before: Instruction, after: Instruction) -> bool:
    """Return whether the instructions around an expression read all items of its value."""
    if before.opname in {"LOAD_GLOBAL", "LOAD_ATTR"} and before.argval in _READERS:
        return True
    return after.opname in _LOOPS or after.argval == "fetchall"


def _assigned_in(instructions: list[Instruction]) -> tuple[set[str], set[_Part]]:
    """Return the variables, and the attributes and constant keys, that get a new value."""
    variables: set[str] = set()
    parts: set[_Part] = set()
    for before, instruction in pairwise(instructions):
        if instruction.opname == "STORE_ATTR":
            parts.add(_Part(instruction.argval, is_key=False))
        elif instruction.opname == "STORE_SUBSCR" and before.opname in _CONSTANTS:
            parts.add(_Part(before.argval, is_key=True))
        variables.update(variables_assigned(instruction))
    return variables, parts


def _parts_from(instructions: list[Instruction], index: int) -> tuple[tuple[_Part, ...], int]:
    """Return the attributes and keys that begin at *index*, and the index after them."""
    parts: list[_Part] = []
    while True:
        instruction = instructions[index]
        if instruction.opname == "LOAD_ATTR" and instruction.argval != "fetchall":
            parts.append(_Part(instruction.argval, is_key=False))
            index += 1
        elif instruction.opname in _CONSTANTS and _is_subscript(instructions[index + 1]):
            parts.append(_Part(instruction.argval, is_key=True))
            index += 2
        else:
            return tuple(parts), index


def _is_subscript(instruction: Instruction) -> bool:
    return instruction.opname == "BINARY_OP" and instruction.argrepr == "[]"
