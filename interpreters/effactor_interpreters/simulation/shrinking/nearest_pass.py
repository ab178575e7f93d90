"""Find the nearest run that passes, and say how the failing run differs from it."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from time import perf_counter
from typing import TYPE_CHECKING, Any, Final

from effactor._quoting import one_line
from effactor.errors import Livelock
from effactor.traces._canonical import canonical
from effactor.traces._wording import brief
from effactor_interpreters.simulation.events.events import short
from effactor_interpreters.simulation.reports.words import first

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from effactor.traces._record import TraceRecord
    from effactor.traces._trace import Trace
    from effactor_interpreters.simulation.choices.script import Script
    from effactor_interpreters.simulation.scenario.run import Run

_RERUNS: Final = 40
_WIDTH: Final = 200  # of a line, in characters


def contrast(
    failing: Run[Any],
    rerun: Callable[[dict[int, int], Script], Run[Any]],
    *,
    deadline: float | None = None,
) -> tuple[tuple[str, ...], str]:
    """Say in words what would have to be different for the run to pass.

    Args:
        rerun: Runs the scenario with given deviations, index by position; and with the faults of a
            script, if the failing run repeats one.

    Returns:
        Lines on the nearest passing run, and its token: it has one deviation or fault less; or one
        more, if the failing run has none. Both empty if no such run passes, and for a livelock:
        each of its neighbours may be as long.
    """
    if isinstance(failing.error, Livelock):
        return (), ""
    for number, (deviations, script) in enumerate(_neighbours(failing)):
        if number >= _RERUNS or (deadline is not None and perf_counter() >= deadline):
            break
        run = rerun(deviations, script)
        if run.error is None:
            return tuple(_told(failing, run)), run.token
    return (), ""


def _neighbours(failing: Run[Any]) -> Iterator[tuple[dict[int, int], Script]]:
    taken, script = failing.recorded.tape_deviations, failing.recorded.script.without_plan()
    # Faults that no script repeats are deviations of the tape.
    faults = script.faults if failing.recorded.repeats else ()
    for fault in reversed(faults):
        yield taken, replace(script, faults=tuple(each for each in faults if each is not fault))
    if not taken and not faults:
        for position, width in reversed(list(enumerate(failing.recorded.widths))):
            for index in range(1, width):
                yield {position: index}, script
    for position in sorted(taken, reverse=True):
        yield {p: index for p, index in taken.items() if p != position}, script


def _told(failing: Run[Any], passing: Run[Any]) -> Iterator[str]:
    gone = Counter(_went_wrong(failing)) - Counter(_went_wrong(passing))
    if gone:
        yield f"without {' and '.join(gone)}"
    pairs = zip(failing.trace, passing.trace, strict=False)
    here, there = next((pair for pair in pairs if not _same(*pair)), (None, None))
    if here is None or there is None:
        return
    if here.kind not in {"crash", "fault"}:
        yield one_line(f"if {first(there, here)}", _WIDTH)
    outcome = _first_outcome(failing.trace, passing.trace)
    if outcome is not None:
        yield outcome


def _went_wrong(run: Run[Any]) -> Iterator[str]:
    for fault in run.recorded.script.faults:
        yield f"the {fault.kind} fault at {short(fault.target)}"
    for record in run.trace:
        # What fails the run may have restarted an actor as well: that is no cause.
        if record.kind == "restart" and record.subject is not run.error:
            yield f"the restart of {short(record.target)}"


def _same(one: TraceRecord, other: TraceRecord) -> bool:
    return (one.kind, one.source, one.target, canonical(one.subject)) == (
        *(other.kind, other.source, other.target, canonical(other.subject)),
    )


def _first_outcome(failing: Trace, passing: Trace) -> str | None:
    """Say which reply is the first that differs, of those that both runs have."""
    there = dict(_outcomes(passing))
    for key, record in _outcomes(failing):
        other = there.get(key)
        if other is not None and canonical(other.subject) != canonical(record.subject):
            return (
                f"then {short(record.source)} replies {brief(other.subject)} to "
                f"{short(record.target)}, not {brief(record.subject)}"
            )
    return None


def _outcomes(trace: Trace) -> Iterator[tuple[tuple[str, str, int], TraceRecord]]:
    count: Counter[tuple[str, str]] = Counter()
    for record in trace:
        if record.kind in {"reply", "failure"} and record.source != record.target:
            pair = (record.source, record.target)
            count[pair] += 1
            yield (*pair, count[pair]), record
