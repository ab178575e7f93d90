"""`DiscardWatcher`: notices a statement that builds a program and discards it.

`free_call(charge)` without `yield from` does nothing, and the run would report success. A type
checker finds that, but not everybody has one. So a durable run gets stuck, and the simulator warns.
Each of them sets `on_build` to a watcher. A live run has none, and pays nothing for this module.

Each new node is reported here. The caller's next instruction says what becomes of it: the result of
a statement is popped at once. A function that returns the node is followed to its caller. Functions
written in C have no frames, so `steps.extend(map(make, items))` looks like a discard, too. So a
suspect counts only if nothing refers to it when the program next does something.

Rejected: `sys.setprofile`, which makes newer Pythons instrument all code again at each call;
`__del__` on programs, which would slow down each step of each interpreter; and reading the source,
which does not tell what a function returns.
"""

from __future__ import annotations

import dis
import sys
from bisect import bisect_right
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple, cast, final

from effactor.programs._structure import is_program

if TYPE_CHECKING:
    from types import CodeType, FrameType

    from effactor.programs._program import Program

_Fate = Literal["returned", "popped", "never read", "used"]

_JUMPS: Final = frozenset({"JUMP_FORWARD", "JUMP_BACKWARD", "JUMP_BACKWARD_NO_INTERRUPT"})
_SKIPPED: Final = frozenset({"NOP", "EXTENDED_ARG", "NOT_TAKEN"})
_MAX_FOLLOWED: Final = 20  # instructions that are followed; jumps may form a circle


class Discard(NamedTuple):
    """A program that was built and discarded, and the statement that did so."""

    program: Program[Any, Any, Any]
    file: str
    line: int
    function: str


class _Fates(NamedTuple):
    """For each instruction of a function, what becomes of a value that the one before it leaves."""

    offsets: list[int]
    fates: list[_Fate]


@lru_cache(maxsize=1024)
def _fates_in(code: CodeType) -> _Fates:
    instructions = list(dis.get_instructions(code))
    offsets = [instruction.offset for instruction in instructions]
    read = {name for instruction in instructions for name in _variables_read(instruction)}

    def fate(index: int) -> _Fate:
        for _ in range(_MAX_FOLLOWED):
            instruction = instructions[index]
            if instruction.opname in _JUMPS:
                index = offsets.index(instruction.argval)
            elif _passes_on(instruction) and index + 1 < len(instructions):
                index += 1
            else:
                return _fate_at(instruction, read)
        return "used"

    return _Fates(offsets, [fate(index) for index in range(len(instructions))])


def _passes_on(instruction: dis.Instruction) -> bool:
    """Tell whether the next instruction decides. A stray trailing comma builds a tuple of one."""
    is_single = instruction.opname in {"BUILD_TUPLE", "BUILD_LIST"} and instruction.arg == 1
    return is_single or instruction.opname in _SKIPPED


def _variables(instruction: dis.Instruction) -> tuple[str, ...]:
    """List the variables of an instruction: since Python 3.13 some have two."""
    names: str | tuple[str, ...] = instruction.argval
    return (names,) if isinstance(names, str) else names


def _variables_read(instruction: dis.Instruction) -> tuple[str, ...]:
    if instruction.opname.startswith("LOAD_FAST"):
        return _variables(instruction)
    if instruction.opname == "STORE_FAST_LOAD_FAST":
        return _variables(instruction)[1:]  # it stores the first, and reads the second
    return ()


def _fate_at(instruction: dis.Instruction, read: set[str]) -> _Fate:
    if instruction.opname == "RETURN_VALUE":
        return "returned"
    if instruction.opname == "POP_TOP":
        return "popped"
    # If the instruction has two variables, the first gets the value on top of the stack.
    if instruction.opname.startswith("STORE_FAST") and _variables(instruction)[0] not in read:
        return "never read"
    return "used"


def _fate_in(frame: FrameType) -> _Fate:
    """Say what a function does with the result of the call that it is making."""
    offsets, fates = _fates_in(frame.f_code)
    # `f_lasti` is in the call, or in its caches, so this finds the instruction after it.
    index = bisect_right(offsets, frame.f_lasti)
    return fates[index] if index < len(fates) else "used"


@final
class DiscardWatcher:
    """Watches the nodes that one run builds.

    Attributes:
        discards: The first discard of each line, by its file and number.
    """

    def __init__(self, *, checks_variables: bool) -> None:
        """With *checks_variables*, a program in a variable that nothing reads is discarded, too."""
        self.discards: Final[dict[tuple[str, int], Discard]] = {}
        self._checks_variables = checks_variables
        self._suspect: Discard | None = None
        self._storing_frame: FrameType | None = None  # that stores the suspect, and never reads it

    def built(self, node: object, constructor: FrameType | None = None) -> None:
        """Learn of a new node. *constructor* is the frame of its `__init__`, if not the caller."""
        if self._suspect is not None:  # it seldom is, and this runs for each node
            self.judge_suspect()
        if constructor is None:
            constructor = sys._getframe(1)  # noqa: SLF001  # pyright: ignore[reportPrivateUsage]
        frame = constructor.f_back
        while frame is not None:
            module: str = frame.f_globals.get("__name__", "")
            if module.startswith("effactor_interpreters."):
                return  # the engine has built it, or has asked for it
            # The functions that build programs return what they have built.
            fate = "returned" if module.startswith("effactor.") else _fate_in(frame)
            if fate == "used":
                return
            if fate != "returned":
                self._suspect_of(node, frame, fate)
                return
            frame = frame.f_back

    def _suspect_of(self, node: object, frame: FrameType, fate: _Fate) -> None:
        if not is_program(node) or (fate == "never read" and not self._checks_variables):
            return
        code = frame.f_code
        self._suspect = Discard(node, code.co_filename, frame.f_lineno, code.co_name)
        self._storing_frame = frame if fate == "never read" else None

    def judge_suspect(self) -> None:
        """Decide about the last node. That is done at the next one, and is needed at the end."""
        suspect = self._suspect
        if suspect is None:
            return
        self._suspect = None
        frame = self._storing_frame
        self._storing_frame = None
        if frame is None:
            is_discarded = _has_no_other_reference(suspect)
        else:
            # The variable itself refers to the program, so its references say nothing.
            is_discarded = any(value is suspect.program for value in frame.f_locals.values())
        if is_discarded:
            self.discards.setdefault((suspect.file, suspect.line), suspect)

    def first_discard(self) -> Discard | None:
        """Return a program that was discarded so far. Call it when the program hands over."""
        self.judge_suspect()
        return next(iter(self.discards.values()), None)


def _has_no_other_reference(suspect: Discard) -> bool:
    # Not a constant, because versions of Python count the references of a call differently.
    alone = suspect._replace(program=cast("Any", object()))
    return sys.getrefcount(suspect.program) == sys.getrefcount(alone.program)
