"""Tell from bytecode what a running function is going to do with the result of its current call."""

import dis
from bisect import bisect_right
from functools import lru_cache
from types import CodeType, FrameType
from typing import Final, Literal, NamedTuple

from effactor._internal.reader.bytecode import variables_assigned, variables_read

Usage = Literal["returned", "popped", "never read", "used"]

# `SEND` jumps when a `yield from` has its result.
_JUMPS: Final = frozenset({"JUMP_FORWARD", "JUMP_BACKWARD", "JUMP_BACKWARD_NO_INTERRUPT", "SEND"})
_ADDS_TO_COMPREHENSION: Final = frozenset({"LIST_APPEND", "SET_ADD", "MAP_ADD"})
_SKIPPED: Final = frozenset({"NOP", "EXTENDED_ARG", "NOT_TAKEN", "RESUME", "END_SEND"})
# The maximum number of bytecode instructions to follow. Without a limit, a cycle of jumps would
# make us loop forever.
_MAX_INSTRUCTIONS_FOLLOWED: Final = 20


class _Usages(NamedTuple):
    """Records how a function uses the top value of its stack at each bytecode offset."""

    offsets: list[int]
    usages: list[Usage]


@lru_cache(maxsize=1024)
def _usages_in(code: CodeType) -> _Usages:
    instructions = list(dis.get_instructions(code))
    offsets = [instruction.offset for instruction in instructions]
    read = {name for each in instructions if "FAST" in each.opname for name in variables_read(each)}

    def usage(index: int) -> Usage:
        for _ in range(_MAX_INSTRUCTIONS_FOLLOWED):
            instruction = instructions[index]
            if instruction.opname in _JUMPS:
                index = offsets.index(instruction.argval)
            elif instruction.opname in _ADDS_TO_COMPREHENSION:
                after = _end_of_comprehension(instructions, offsets, index)
                if after is None:
                    break
                index = after
            elif _leaves_value_on_stack(instruction) and index + 1 < len(instructions):
                index += 1
            else:
                return _usage_at(instruction, read)
        return "used"

    return _Usages(offsets, [usage(index) for index in range(len(instructions))])


def _end_of_comprehension(
    instructions: list[dis.Instruction], offsets: list[int], index: int
) -> int | None:
    """Return the index of the instruction that receives the comprehension to which *index* adds.

    Return None if the collection is no comprehension, as in `[*steps, step]`. Each Python leaves
    other values above the collection, so we count them until it is on top of the stack.
    """
    if "BACKWARD" not in instructions[index + 1].opname:
        return None
    above = (instructions[index].arg or 1) - 1
    index += 1
    for _ in range(_MAX_INSTRUCTIONS_FOLLOWED):
        instruction = instructions[index]
        if instruction.opname == "SWAP":
            other = (instruction.arg or 1) - 1
            above = {0: other, other: 0}.get(above, above)
        elif above == 0:
            return index
        else:
            above += dis.stack_effect(instruction.opcode, instruction.arg, jump=True)
        is_jump = instruction.opname == "FOR_ITER" or instruction.opname in _JUMPS
        index = offsets.index(instruction.argval) if is_jump else index + 1
    return None


def _leaves_value_on_stack(instruction: dis.Instruction) -> bool:
    """Return whether to skip this bytecode instruction when we trace how a value is used.

    We skip instructions that neither use nor discard the value. We also skip an instruction that
    wraps the value in a one-element tuple or list, as a stray trailing comma does.
    """
    is_single = instruction.opname in {"BUILD_TUPLE", "BUILD_LIST"} and instruction.arg == 1
    return is_single or instruction.opname in _SKIPPED


def _usage_at(instruction: dis.Instruction, read: set[str]) -> Usage:
    if instruction.opname == "RETURN_VALUE":
        return "returned"
    if instruction.opname == "POP_TOP":
        return "popped"
    if (
        instruction.opname.startswith("STORE_FAST")
        and variables_assigned(instruction)[0] not in read
    ):
        return "never read"
    return "used"


def usage_in(frame: FrameType) -> Usage:
    """Return what *frame* will do with the result of its current call or `yield from`."""
    offsets, usages = _usages_in(frame.f_code)
    # `f_lasti` points at the call or its inline caches, so this finds the next instruction.
    index = bisect_right(offsets, frame.f_lasti)
    return usages[index] if index < len(usages) else "used"


def drops_result(frame: FrameType) -> bool:
    """Return whether the call or the attribute that *frame* is evaluating is a whole statement."""
    return usage_in(frame) == "popped"


def returns_result(frame: FrameType) -> bool:
    """Return whether *frame* passes the result of its current call on to its own caller."""
    return usage_in(frame) == "returned"


def never_reads_result(frame: FrameType) -> bool:
    """Return whether *frame* drops the result of its call, or assigns it and never reads it."""
    return usage_in(frame) in {"popped", "never read"}
