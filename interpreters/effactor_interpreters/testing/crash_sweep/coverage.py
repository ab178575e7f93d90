"""`ProgramCoverage`: the user's lines, recoveries and timeouts that the trials have reached."""

from __future__ import annotations

import json
import linecache
from inspect import CO_GENERATOR, unwrap
from itertools import groupby
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple, final

from effactor._internal.quoting import class_of
from effactor.programs._program import Block, Catch, FailWith, Lash
from effactor_interpreters.durable.events import Reaction, TimeoutRank
from effactor_interpreters.fibers.source_lines import is_users

if TYPE_CHECKING:
    from collections.abc import Iterator
    from types import CodeType, FrameType

    from effactor_interpreters.durable.events import JournalEvent
    from effactor_interpreters.testing.crash_sweep.history import BegunTimeout
    from effactor_interpreters.testing.crash_sweep.hooks import Hook


class _GeneratorCode(NamedTuple):
    """The code of a generator function; two codes can be equal although their files differ."""

    file: str
    code: CodeType


class _TimeoutSite(NamedTuple):
    """What the timeouts of all rounds of a loop, and of all trials, have in common."""

    limited: str
    rank: int


@final
class ProgramCoverage:
    """It learns from replays, so it knows only the programs that some trial has built."""

    def __init__(self) -> None:
        self._lines: dict[_GeneratorCode, set[int]] = {}
        self._recoveries: dict[str, bool] = {}  # whether each has run, by its file and line
        self._timeouts: dict[_TimeoutSite, float] = {}  # with the first length that was seen
        self._fired: set[_TimeoutSite] = set()

    def trace(self, frame: FrameType, _event: str, _argument: object) -> Hook | None:
        """Follow the lines of the user's generator functions; a hook of `sys.settrace`."""
        lines = self._lines_of(frame.f_code)
        if lines is None:
            return None

        def follow(frame: FrameType, _event: str, _argument: object) -> Hook:
            lines.add(frame.f_lineno)
            return follow

        return follow

    def _lines_of(self, code: CodeType) -> set[int] | None:
        is_body = code.co_flags & CO_GENERATOR and code.co_name != "<genexpr>"
        if not is_body or not is_users(code.co_filename):
            return None
        return self._lines.setdefault(_GeneratorCode(code.co_filename, code), set())

    def built(self, node: Any, site: str) -> None:
        """Learn of a part of a program that the user's code has built at a file and line."""
        if class_of(node) is Block:
            self._lines_of(unwrap(node.function.function).__code__)
        elif class_of(node) in {Lash, Catch} and not isinstance(node.function, FailWith):
            self._recoveries.setdefault(site, False)
            recover = node.function

            def noting(failure: object) -> object:
                self._recoveries[site] = True
                return recover(failure)

            object.__setattr__(node, "function", noting)  # the node belongs to this replay

    def add_timeouts(self, journal: list[JournalEvent], begun: list[BegunTimeout]) -> None:
        """Learn of the timeouts that a run has begun, and of those that have fired."""
        if not begun:
            return
        reactions = [Reaction.loads(event.reaction) for event in journal]
        names = {it.position: it.name for each in reactions for it in each.begun.values()}
        for timeout in begun:
            if timeout.position in names:  # otherwise it has limited no wait, or was lost
                site = _TimeoutSite(names[timeout.position], timeout.rank)
                self._timeouts.setdefault(site, timeout.seconds)
        for event in journal:
            if event.kind == "timeout" and event.key in names:
                rank = TimeoutRank(*json.loads(event.detail)).rank
                self._fired.add(_TimeoutSite(names[event.key], rank))

    def unreached(self) -> Iterator[str]:
        """Name what no trial has reached."""
        for site, seconds in self._timeouts.items():
            if site not in self._fired:
                yield f"the timeout of {seconds:g} s that begins with `{site.limited}`"
        for body, reached in self._lines.items():
            yield from _unreached_lines(body.code, reached)
        for site_text, has_run in self._recoveries.items():
            if not has_run:
                yield f"the recovery from a failure at {site_text}"


def _unreached_lines(code: CodeType, reached: set[int]) -> Iterator[str]:
    """Name each block of lines that has not run by its first line."""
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
