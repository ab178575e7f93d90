"""Detect nondeterminism: run a schedule twice, find the first difference, and guess its cause.

Shrinking, replay and the verdict rely on runs being repeatable. The simulator controls time, order
and randomness; a scenario can still keep state from run to run, iterate over a set, or read a clock
that is not virtual. The two runs are compared step by step, because the first difference is close
to its cause; digests alone would not show it.
"""

import re
import time
from collections import Counter
from collections.abc import Callable, Sequence
from itertools import zip_longest
from typing import Any, Final

from effactor._internal.canonical import canonical
from effactor.programs._names import format_value
from effactor.traces._record import TraceRecord, describe_record
from effactor_interpreters.simulation.errors import NonDeterminism
from effactor_interpreters.simulation.scenario.run import (
    SimulatedRun,
    repeatable_end,
    repeatable_trace,
)
from effactor_interpreters.simulation.servers.connections import LEFTOVER_STATE

# How many records of two traces we compare to see whether they have the same events in a different
# order.
_COMPARED_RECORDS: Final = 100
_DAY: Final = 86_400
"""The seconds in a day. We assume that a number within a day of `time.time()` is a timestamp."""
_UNITS: Final = (1, 10**3, 10**6, 10**9)
"""Ticks per second for clocks that count seconds, milliseconds, microseconds or nanoseconds."""
_MIN_ADDRESS: Final = 2**32
"""The threshold above which we assume that an integer is a memory address."""
_WORDS: Final = re.compile(r"[\w.+-]+")
_NUMBER: Final = re.compile(r"-?\d+(?:\.\d+)?(?:e[+-]?\d+)?")
_TIME_OF_DAY: Final = re.compile(r"(\d{4})-\d\d-\d\d[T ]\d\d:\d\d")
_NUMBERED: Final = re.compile(r"#\d+")
_IN_A_REPR: Final = re.compile(r"\b0x[0-9a-fA-F]{6,}\b")
_CHANCE: Final = re.compile(r"UUID\(|b'|b\"|\b0\.\d{6,}|\b[0-9a-f]{16,}\b")

ORDER: Final = (
    "an order that depends on memory addresses, such as the order of a set or of id(); use a "
    "list, a dict or sorted(...)"
)
CLOCK: Final = (
    "the real clock, for example in a default argument, a class attribute or C code; use "
    "free_now, or call time.time() inside the function"
)
CHANCE: Final = (
    "random numbers from outside of the simulation, such as a generator created before the "
    "simulation or written in C; use free_random or free_uuid, or create the generator in the "
    "test function"
)
ADDRESS: Final = "a memory address, such as the result of id() or a default repr"

_MINUTE: Final = 60
"""How close a number must be to a monotonic clock, in seconds, to count as a reading of it."""


def difference(
    first: SimulatedRun[Any], again: Callable[[], SimulatedRun[Any]]
) -> NonDeterminism | None:
    """Run a schedule again, and return an error for the first difference, or None.

    If only the second run fails, its exception becomes the error's `__cause__`.
    """
    second = again()
    found = _difference(first, second)
    if found is None or _is_server_choice(first, second):
        return None
    likely = first.recorded.why_runs_differ(found.likely)
    found = NonDeterminism(found.expected, found.found, found.where, likely)
    if first.error is None and not isinstance(second.error, NonDeterminism):
        found.__cause__ = second.error
    return found


def _is_server_choice(first: SimulatedRun[Any], second: SimulatedRun[Any]) -> bool:
    """Return whether a real server's own nondeterminism explains why two runs differ.

    That is the case if neither run failed, and the runs are identical up to the point where the
    server made a choice that we cannot control.
    """
    count = first.recorded.repeatable_records
    if count is None or first.error is not None:
        return False
    # A `NonDeterminism` in the second run is not a real failure. Once the server has behaved
    # differently, the recorded choices may no longer fit.
    if second.error is not None and not isinstance(second.error, NonDeterminism):
        return False
    one, two = (_texts(run)[:count] for run in (first, second))
    return one == two


def _difference(first: SimulatedRun[Any], second: SimulatedRun[Any]) -> NonDeterminism | None:
    one = first.recorded.trace.records
    two = second.recorded.trace.records
    for index, (a, b) in enumerate(zip_longest(_texts(first), _texts(second))):
        if a != b:
            return _difference_error(one[index:], two[index:])
    ends = [run.value if run.error is None else run.error for run in (first, second)]
    texts = repeatable_end(first), repeatable_end(second)
    if texts[0] != texts[1]:
        return NonDeterminism(
            format_value(ends[0]),
            format_value(ends[1]),
            "the end of the run",
            _likely_cause(*texts),
        )
    made = first.recorded
    remade = second.recorded
    if made.choices != remade.choices or made.widths != remade.widths:
        found = f"{len(remade.choices)} choices, or different ones"
        return NonDeterminism(
            f"{len(made.choices)} choices", found, "the possible events", LEFTOVER_STATE
        )
    return None


def contradiction(failing: SimulatedRun[Any]) -> NonDeterminism:
    """Return the error for a schedule that passed earlier but fails now.

    The error gets the traceback of the failing run's exception.
    """
    error = failing.error
    likely = failing.recorded.why_runs_differ(LEFTOVER_STATE)
    found = NonDeterminism(
        "it passed", f"it raised {format_value(error)}", "the end of the run", likely
    )
    found.__cause__ = error
    return found.with_traceback(None if error is None else error.__traceback__)


def _texts(run: SimulatedRun[Any]) -> list[tuple[Any, ...]]:
    return [_text(record) for record in repeatable_trace(run)]


def _text(record: TraceRecord) -> tuple[Any, ...]:
    return (record.kind, record.source, record.target, record.time, canonical(record.subject))


def _difference_error(one: Sequence[TraceRecord], two: Sequence[TraceRecord]) -> NonDeterminism:
    """Return the error for two traces that differ. Both arguments start at the first difference."""
    likely = LEFTOVER_STATE
    if _same_multiset(one, two):
        likely = ORDER
    elif one and two and (one[0].kind, one[0].source) == (two[0].kind, two[0].source):
        likely = _likely_cause(canonical(one[0].subject), canonical(two[0].subject))
    a, b = (
        f"{rest[0].source}: {describe_record(rest[0])}" if rest else "the end"
        for rest in (one, two)
    )
    return NonDeterminism(a, b, f"step {(one or two)[0].step}", likely)


def _same_multiset(one: Sequence[TraceRecord], two: Sequence[TraceRecord]) -> bool:
    """Return whether both traces start with the same events, but in a different order."""
    # Each record's count in `one`, minus its count in `two`.
    surplus: Counter[tuple[str, ...]] = Counter()
    for a, b in zip(one[:_COMPARED_RECORDS], two[:_COMPARED_RECORDS], strict=False):
        surplus[_unnumbered(a)] += 1
        surplus[_unnumbered(b)] -= 1
        if not any(surplus.values()):
            return True
    return False


def _unnumbered(record: TraceRecord) -> tuple[str, ...]:
    """Return a record's fields as text, without the numbers of unnamed programs and actors.

    Those numbers are assigned in starting order, and that order may differ between the runs.
    """
    texts = record.kind, record.source, record.target, canonical(record.subject)
    return tuple(_NUMBERED.sub("#", text) for text in texts)


def _likely_cause(one: str, two: str) -> str:
    """Guess the cause of nondeterminism from the text of one value in two runs."""
    if _IN_A_REPR.search(one):
        one = _IN_A_REPR.sub("0x", one)
        two = _IN_A_REPR.sub("0x", two)
        if one == two:
            return ADDRESS
    a = _WORDS.findall(one)
    b = _WORDS.findall(two)
    if a != b and sorted(a) == sorted(b):
        return ORDER
    # The numbers that only one of the texts has.
    numbers = [float(word) for word in {*a} ^ {*b} if _NUMBER.fullmatch(word)]
    this_year = time.gmtime().tm_year
    years = [int(year) for text in (one, two) for year in _TIME_OF_DAY.findall(text)]
    if any(abs(year - this_year) <= 1 for year in years) or any(map(_is_clock, numbers)):
        return CLOCK
    if _CHANCE.search(one) and _CHANCE.search(two):
        return CHANCE
    if any(number >= _MIN_ADDRESS and number.is_integer() for number in numbers):
        return ADDRESS
    return LEFTOVER_STATE


def _is_clock(number: float) -> bool:
    """Return whether *number* looks like a current reading of one of the machine's clocks."""
    clocks = time.time(), time.monotonic(), time.perf_counter()
    near = (abs(number / unit - clocks[0]) < _DAY for unit in _UNITS)
    # Monotonic clocks count from an arbitrary moment, so require a much closer match for them.
    since = (abs(number / unit - c) < _MINUTE for unit in (1, 10**9) for c in clocks[1:])
    # Accept a match with a monotonic clock only if the number is fractional or very large. A small
    # whole number is more likely a counter.
    return any(near) or ((not number.is_integer() or number > _MIN_ADDRESS) and any(since))
