"""Warn of a program that a statement builds and discards, because `yield from` was forgotten.

Such a program is freed by the instruction that drops the result of a call. All others are freed
elsewhere, so that programs need no flag for having run, which the live runtime would pay for.
"""

from __future__ import annotations

import inspect
import linecache
import re
import sys
import warnings
from dis import opmap, opname
from typing import TYPE_CHECKING, Final

from effactor.programs._program import Program
from effactor_interpreters.fibers.source_lines import is_machinery, line_of
from effactor_interpreters.simulation.events.events import SCENARIO
from effactor_interpreters.simulation.world.participants import current_participants

if TYPE_CHECKING:
    from types import FrameType

    from effactor_interpreters.simulation.internals.patches import Patches

_POP_TOP: Final = opmap["POP_TOP"]
_TAKES_OUT: Final = re.compile(r"\b(pop|popleft|popitem|heappop|get_nowait|next|dry_run)\(")
"""Calls whose result holds a program that was stored, or has run."""


def install(patches: Patches) -> None:
    """Give programs a `__del__` for a campaign. It warns once for each line."""
    warned: set[str] = set()

    def finalize(_program: object) -> None:
        frame = sys._getframe(1)  # noqa: SLF001  # pyright: ignore[reportPrivateUsage]
        code = frame.f_code
        if code.co_code[frame.f_lasti] != _POP_TOP or is_machinery(code.co_filename):
            return
        line = f"{code.co_filename}:{frame.f_lineno}"
        if line not in warned and _discards_new_program(frame):
            warned.add(line)
            said = f"{code.co_name} builds a program at {line_of(frame)} that is never run"
            warnings.warn(f'{said}: write "yield from" before it', RuntimeWarning, stacklevel=2)

    patches.put(Program, "__del__", finalize)


def _discards_new_program(frame: FrameType) -> bool:
    """Tell whether the value that a frame drops now is a program that a call has just built."""
    code = frame.f_code
    participants = current_participants.get()
    # Each instruction has two bytes, of which the first is its opcode.
    earlier_instructions = code.co_code[: frame.f_lasti : 2].rstrip(b"\0")  # zeros are caches
    if participants is None or not opname[earlier_instructions[-1]].startswith("CALL"):
        return False
    # What `sim.run` returns to a scenario may hold programs, too.
    if not code.co_flags & inspect.CO_GENERATOR and participants.sender() == SCENARIO:
        return False
    return not _TAKES_OUT.search(linecache.getline(code.co_filename, frame.f_lineno))
