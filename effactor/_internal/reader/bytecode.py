"""Scan the bytecode of a function, which exists even where its source is missing."""

import dis
from collections.abc import Iterator
from functools import lru_cache
from itertools import takewhile
from types import CodeType
from typing import NamedTuple

type Instruction = dis.Instruction


class Read(NamedTuple):
    """A read of a variable or its attributes, as in `charge` or `billing.Cards.charge`."""

    variable: str
    attributes: tuple[str, ...]
    is_global: bool
    is_called: bool  # True for `charge(5)`, but False for `free_call(charge, 5)`


def instructions_of(code: CodeType, *skipped: str) -> list[Instruction]:
    """List the instructions of *code*, without prefixes and those with a name in *skipped*."""
    skipped = ("EXTENDED_ARG", *skipped)
    return [each for each in dis.get_instructions(code) if each.opname not in skipped]


def has_instruction(code: CodeType, name: str) -> bool:
    """Return whether *code* has such an instruction. This is far quicker than listing them."""
    return dis.opmap[name] in code.co_code[::2]  # an instruction has two bytes


def codes_in(code: CodeType) -> Iterator[CodeType]:
    """Yield *code*, and the code of all functions and classes that it defines."""
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from codes_in(constant)


def variables_read(instruction: Instruction) -> tuple[str, ...]:
    """Return the variables that an instruction loads. A combined instruction may load two."""
    if instruction.opname == "STORE_FAST_LOAD_FAST":
        return _names(instruction)[1:]
    loads = ("LOAD_FAST", "LOAD_DEREF", "LOAD_GLOBAL", "LOAD_NAME")
    return _names(instruction) if instruction.opname.startswith(loads) else ()


def variables_assigned(instruction: Instruction) -> tuple[str, ...]:
    """Return the variables that an instruction sets. The first gets the top of the stack."""
    if instruction.opname == "STORE_FAST_LOAD_FAST":
        return _names(instruction)[:1]
    stores = ("STORE_FAST", "STORE_DEREF", "STORE_GLOBAL")
    return _names(instruction) if instruction.opname.startswith(stores) else ()


def _names(instruction: Instruction) -> tuple[str, ...]:
    names: str | tuple[str, ...] = instruction.argval
    return (names,) if isinstance(names, str) else names


@lru_cache(maxsize=4096)
def reads_in(code: CodeType) -> tuple[Read, ...]:
    """List the variables that *code* reads, also in nested functions and comprehensions."""
    reads: list[Read] = []
    for instructions in map(instructions_of, codes_in(code)):
        for index, first in enumerate(instructions):
            if not (variables := variables_read(first)):
                continue
            reads += (Read(each, (), is_global=False, is_called=False) for each in variables[:-1])
            later = (instructions[each] for each in range(index + 1, len(instructions)))
            attributes = list(takewhile(lambda each: each.opname == "LOAD_ATTR", later))
            following = instructions[index + 1 + len(attributes)]
            # `PUSH_NULL` follows a callee.
            is_called = following.opname == "PUSH_NULL" or any(
                map(_loads_callee, (first, *attributes))
            )
            names = tuple(attribute.argval for attribute in attributes)
            reads.append(Read(variables[-1], names, first.opname == "LOAD_GLOBAL", is_called))
    return tuple(reads)


def _loads_callee(instruction: Instruction) -> bool:
    # The lowest bit of the argument is set if the loaded object is called next:
    # https://docs.python.org/3.14/library/dis.html#opcode-LOAD_ATTR
    return instruction.opname in {"LOAD_GLOBAL", "LOAD_ATTR"} and bool((instruction.arg or 0) & 1)
