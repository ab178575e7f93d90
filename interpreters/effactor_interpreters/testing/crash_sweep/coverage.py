"""`ProgramCoverage`: the user's lines, recoveries and timeouts that the trials have reached."""

import json
import linecache
from collections.abc import Iterator
from inspect import CO_GENERATOR, unwrap
from itertools import groupby
from pathlib import Path
from types import CodeType, FrameType
from typing import TYPE_CHECKING, Any, NamedTuple, final

from effactor._internal.quoting import class_of
from effactor.programs._program import Block, Catch, FailWith, Lash
from effactor.programs._signals import RESERVED_PREFIX
from effactor_interpreters.durable.records.events import (
    JournalEntry,
    JournalEvent,
    Reaction,
    TimeoutRank,
)
from effactor_interpreters.fibers.diagnosis.user_code import is_user_file

if TYPE_CHECKING:
    from effactor_interpreters.testing.crash_sweep.history import BegunTimeout
    from effactor_interpreters.testing.crash_sweep.hooks import Hook


class _GeneratorCode(NamedTuple):
    """Identifies a generator function.

    The file is included because code objects from different files can compare equal.
    """

    file: str
    code: CodeType


class _TimeoutSite(NamedTuple):
    """Identifies a timeout in the user's code, across loop iterations and trials.

    `limited` names the first operation inside the timeout, and `rank` distinguishes nested
    timeouts.
    """

    limited: str
    rank: int


@final
class ProgramCoverage:
    """Collects coverage during replays. It only knows the programs that some trial has built."""

    def __init__(self) -> None:
        self._lines: dict[_GeneratorCode, set[int]] = {}
        # Whether each error handler has run, by file and line.
        self._recoveries: dict[str, bool] = {}
        self._timeouts: dict[_TimeoutSite, float] = {}  # each timeout's first observed duration
        self._fired: set[_TimeoutSite] = set()

    def trace(self, frame: FrameType, _event: str, _argument: object) -> Hook | None:
        """Record which lines of the user's generator functions run. This is a `settrace` hook."""
        lines = self._lines_of(frame.f_code)
        if lines is None:
            return None

        def follow(frame: FrameType, _event: str, _argument: object) -> Hook:
            lines.add(frame.f_lineno)
            return follow

        return follow

    def _lines_of(self, code: CodeType) -> set[int] | None:
        is_body = code.co_flags & CO_GENERATOR and code.co_name != "<genexpr>"
        if not is_body or not is_user_file(code.co_filename):
            return None
        return self._lines.setdefault(_GeneratorCode(code.co_filename, code), set())

    def on_node_built(self, node: Any, site: str) -> None:
        """Start tracking a program node that the user's code built at the source line *site*."""
        if class_of(node) is Block:
            self._lines_of(unwrap(node.function.function).__code__)
        elif class_of(node) in {Lash, Catch} and not isinstance(node.function, FailWith):
            self._recoveries.setdefault(site, False)
            recover = node.function

            def noting(failure: object) -> object:
                self._recoveries[site] = True
                return recover(failure)

            # Patching the frozen node is safe, because it was built for this replay only.
            object.__setattr__(node, "function", noting)

    def add_timeouts(self, journal: list[JournalEvent], begun: list[BegunTimeout]) -> None:
        """Record which timeouts a run started, and which of them fired."""
        if not begun:
            return
        reactions = [Reaction.loads(event.reaction) for event in journal]
        names = {it.position: _name_of(it) for each in reactions for it in each.begun.values()}
        for timeout in begun:
            # Record a timeout only if the first operation inside it is in the journal. That
            # operation is missing if the code never waited, or if the process crashed before
            # storing it.
            if timeout.position in names:
                site = _TimeoutSite(names[timeout.position], timeout.rank)
                self._timeouts.setdefault(site, timeout.seconds)
        for event in journal:
            if event.kind == "timeout" and event.key in names:
                rank = TimeoutRank(*json.loads(event.detail)).rank
                self._fired.add(_TimeoutSite(names[event.key], rank))

    def unreached(self) -> Iterator[str]:
        """Yield a description of each timeout, branch and error handler that no trial reached."""
        for site, seconds in self._timeouts.items():
            if site not in self._fired:
                yield f"the timeout of {seconds:g} s that begins with `{site.limited}`"
        for body, reached in self._lines.items():
            yield from _unreached_lines(body.code, reached)
        for site_text, has_run in self._recoveries.items():
            if not has_run:
                yield f"the recovery from a failure at {site_text}"


def _name_of(entry: JournalEntry) -> str:
    """Name an operation without its arguments. An internal signal is named as in the history."""
    is_internal = entry.kind == "signal" and RESERVED_PREFIX in entry.name
    return entry.text if is_internal else entry.name


def _unreached_lines(code: CodeType, reached: set[int]) -> Iterator[str]:
    """Describe each block of lines in *code* that never ran, quoting the block's first line."""
    file = Path(code.co_filename).name
    if not reached:
        yield f"the program {code.co_name} at {file}:{code.co_firstlineno}"
        return
    lines = {line for _, _, line in code.co_lines() if line and line != code.co_firstlineno}
    for was_reached, block in groupby(sorted(lines), key=reached.__contains__):
        if not was_reached:
            first, *rest = block
            span = f"{first}-{rest[-1]}" if rest else f"{first}"
            source = linecache.getline(code.co_filename, first).strip()
            quotation = f", `{source}`" if source else ""
            yield f"the branch of {code.co_name} at {file}:{span}{quotation}"
