"""Compare two functions, and choose how often to call them, so that a case needs no count."""

import math
import time
from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import partial
from typing import Final

from benchmarks.combinators import repeated
from benchmarks.measuring import Case, Effort, Row, compare, overhead

type Use = Callable[[], Awaitable[object]]

_SAMPLE_SECONDS: Final = 0.02
_MAX_REPETITIONS: Final = 3


async def row(
    effort: Effort,
    section: str,
    what: str,
    ours: Use,
    peer: str,
    theirs: Use,
    *,
    clock: Callable[[], float] = time.process_time,
) -> Row:
    """Say how many times longer a call of *ours* takes than one of *theirs*, which *peer* names."""
    cases = [await _case(effort, "ours", ours, clock), await _case(effort, peer, theirs, clock)]
    brief = replace(effort, repetitions=min(effort.repetitions, _MAX_REPETITIONS))
    measured = await compare(brief, *cases, clock=clock)
    times = " against ".join(f"{each * 1e3:,.3f} ms" for each in measured.medians().values())
    made = overhead(f"wide: {section}", what, measured, "ours", peer)
    return replace(made, detail=f"{times} of {peer}{measured.spread('ours', peer)}")


async def _case(effort: Effort, name: str, use: Use, clock: Callable[[], float]) -> Case:
    calls = 1
    if clock is time.process_time and not effort.is_tiny:  # a process is long enough for a sample
        await use()  # the first call may import modules
        began = clock()
        await use()
        calls = effort.times(math.ceil(_SAMPLE_SECONDS / (clock() - began)))
    return Case(name, calls, partial(repeated, calls, use))
