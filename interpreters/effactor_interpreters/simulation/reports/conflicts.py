"""Name the conflict behind a failure: who changed what another had read, and went by.

Such a conflict is a read and a write by one call, with another's write between them (Lu et al.,
"AVIO: Detecting Atomicity Violations via Access Interleaving Invariants", 2006). It is the cause if
it decides the failure: of runs that are like the failing one until the conflict begins, and
continue at random, some pass; of those that are like it until the conflict is there, none does.
Where the cause is not clear, nothing is said.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from effactor_interpreters.simulation.choices.script import Chooser, FollowingChoices, UniformRandom
from effactor_interpreters.simulation.errors import Violation
from effactor_interpreters.simulation.reports.accesses import (
    Access,
    Accesses,
    TracedCall,
    calls_in,
    name_in,
)
from effactor_interpreters.simulation.sandbox.call_sites import place
from effactor_interpreters.simulation.scenario.run import has_passed

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from effactor_interpreters.simulation.scenario.run import Run

_RUNS: Final = 20  # at random
_MOST: Final = 5  # conflicts to look into


class Conflict(NamedTuple):
    """What two calls did to one place.

    Attributes:
        place: The place in words.
        raises: Whether it raised the error that somebody used the place after that.
        is_checked: Whether a call that the error has passed has used the place since.
        is_tested: Whether both have read it in one line, which decides what to do next.
        begins: After how many choices the first of them read it.
        is_there: After how many choices it could not be undone.
        sentence: Such as `both read rows['balance'] before either wrote it: transfer#1 at
            bank.py:12, transfer#2 at bank.py:12`.
    """

    place: str
    raises: bool
    is_checked: bool
    is_tested: bool
    begins: int
    is_there: int
    sentence: str


def conflict_of(failing: Run[Any], rerun: Callable[[Chooser], Run[Any]]) -> Conflict | None:
    """Find the conflict that has made a run fail.

    Returns:
        The conflict; None if there is none, or the cause is not clear.
    """
    assert failing.error is not None
    line, _, code = place(failing.error).partition(": ")
    # An `assert` or `raise` only detects the problem: it is not the cause.
    used_by = "" if re.match(r"(assert|raise)\b", code) else line

    def traced(chooser: Chooser) -> tuple[Run[Any], list[Conflict]]:
        with Accesses() as accesses:
            run = rerun(chooser)
        raisers = calls_in(run.error) if run.error else set[int]()
        places = accesses.by_place() if accesses.is_complete else []
        return run, [each for used in places for each in _conflicts(used, used_by, raisers)]

    def leaving(choices: int, number: int) -> Chooser:
        """Follow the run for so many choices, and draw the others."""
        draw = UniformRandom(f"conflicts:{number}")
        return lambda position, options: (follow if position < choices else draw)(position, options)

    def may_pass(choices: int) -> bool:
        """Tell whether the run could have passed after so many of its choices."""
        return any(has_passed(rerun(leaving(choices, number))) for number in range(_RUNS))

    def decides(conflict: Conflict) -> bool:
        return may_pass(conflict.begins) and not may_pass(conflict.is_there)

    follow = FollowingChoices(failing.recorded.tape_deviations, strict=False)
    again, found = traced(follow)
    if again.digest != failing.digest:
        return None  # the run does not repeat, so its accesses say nothing about the failure
    names = set(re.findall(r"\w+", code.partition(",")[0]))  # without what an assertion says
    raised = [each for each in found if each.raises]
    likely = raised or [c for c in found if c.is_checked or name_in(c.place) in names]
    if not likely and isinstance(failing.error, AssertionError):
        # It may be about what the two have done who relied on the place.
        likely = [each for each in found if each.is_tested]
    if not likely and isinstance(failing.error, Violation):
        likely = found  # a property says nothing of where it looks
    causes = {each.place: each for each in filter(decides, likely[:_MOST])}
    # A conflict that also occurs in a run that passes is no cause.
    for number in range(_RUNS if causes and not raised else 0):
        run, others = traced(leaving(0, number))
        for each in others if run.ok else ():
            causes.pop(each.place, None)  # it does no harm
    return next(iter(causes.values()), None)


def _conflicts(used: Sequence[Access], used_by: str, raisers: set[int]) -> Iterator[Conflict]:
    """Find where a call writes a place that another has changed since the call read it."""
    written = [index for index, access in enumerate(used) if access.place.writes]
    for last, access in enumerate(used):
        text = access.place.text
        writes = access.place.writes
        raises = any(call.line == used_by for call in access.calls)
        if not (writes or raises):
            continue
        mine = _read_before(used, last)
        changes = [index for index in written if mine and mine[0] < index < last]
        if mine is None or not changes:
            continue
        first, read, use = mine
        theirs = _read_before(used, changes[-1])
        reads = sorted((first, theirs[0])) if theirs else []
        # A lost update: both have read the same value, since nobody wrote between the reads.
        if theirs and writes and not any(reads[0] < i < changes[-1] for i in written):
            begins, is_there = reads
            is_tested = read.tests and theirs[1].line == read.line
            sentence = f"both read {text} before either wrote it: {read}, {theirs[1]}"
        else:
            begins = first
            is_there = last if raises else changes[-1]
            is_tested = False
            change = used[changes[-1]].calls[-1]
            sentence = (
                f"{read.who} read {text} at {read.line} and {'wrote' if writes else 'used'} it at "
                f"{use.line}; {change.who} changed it in between, at {change.line}"
            )
        is_checked = any(c.number in raisers for later in used[last + 1 :] for c in later.calls)
        # One choice earlier, so that the choice which led to the first read is drawn anew.
        choices = used[begins].choices - 1, used[is_there].choices
        yield Conflict(text, raises, is_checked, is_tested, *choices, sentence)


def _read_before(used: Sequence[Access], last: int) -> tuple[int, TracedCall, TracedCall] | None:
    """Find where the call that makes an access has read the place, and not written it since."""
    now = {call.number: call for call in used[last].calls}
    for index in range(last - 1, -1, -1):
        access = used[index]
        following = used[index + 1]
        call = next((call for call in access.calls if call.number in now), None)
        if call is not None and access.place.writes:
            return None
        # No other step can run between the read and the write of `n += 1`.
        if call is not None and not (following.place.writes and following[1:] == access[1:]):
            return index, call, now[call.number]
    return None
