"""`Strategy`; `exhaustive` and `deviations`, which enumerate; `random`, `pos`, `pct`, which draw.

`pos`: Yuan, Yang, Gu, "Partial Order Aware Concurrency Sampling", CAV 2018. Every event has a
priority, drawn when it is first seen; of those that may happen, the highest does. Then the
events that it raced with draw again, so that each order of racing events is about as likely as any
other, however long the run is.

`pct`: Burckhardt, Kothari, Musuvathi, Nagarakatte, "A Randomized Scheduler with Probabilistic
Guarantees of Finding Bugs", ASPLOS 2010, gives each thread a priority and lowers it at
d - 1 random points. Ozkan, Majumdar, Niksic, Tabaei Befrouei, Weissenbacher, "Randomized
Testing of Distributed Systems with Probabilistic Guarantees", OOPSLA 2018, puts causal
chains of messages in the place of threads: a bug that d ordering constraints bring about
is found in one run with probability at least 1 / (k n^(d-1)), for k chains and n events.
"""

from __future__ import annotations

import random
from collections import deque
from typing import TYPE_CHECKING, Final, NamedTuple

from typing_extensions import override

from effactor_interpreters.simulation.choices.script import (
    Chooser,
    Following,
    UniformRandom,
    default,
)
from effactor_interpreters.simulation.events.events import Event, Firing

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from effactor_interpreters.simulation.scenario.recording import RecordedChoices


class Proposal(NamedTuple):
    """What a run should do.

    Attributes:
        chooser: Decides what happens next.
        draw: Added to the seed of the program's own randomness. Strategies that
            enumerate keep it 0: they follow what an earlier run did, and that holds
            only if programs draw the same again.
    """

    chooser: Chooser
    draw: int


class Strategy:
    """Proposes schedules.

    Attributes:
        exhausted: Whether every schedule has been tried.
        bound: Largest number of deviations of which all schedules have been tried; None where the
            strategy does not count them.
        shared: What actors share that is not tracked, in words: then nothing is exhausted.
        samples: Whether it draws its schedules, so that processes can share them.
        independent: Whether later proposals need not know what became of the last one. Processes
            that share the schedules then need not all run it.
    """

    exhausted: bool = False
    bound: int | None = None
    shared: tuple[str, ...] = ()
    samples: bool = False
    independent: bool = False

    def __init__(self, seed: int) -> None:
        self._seed = seed

    @property
    def done(self) -> bool:
        """Whether nothing is left to try: one with limits may be done before all is tried."""
        return self.exhausted

    def floors(self) -> dict[int, float]:
        """Return the least probability that a bug would have been found by now, by its depth.

        Depth here is the number of ordering constraints that bring the bug about, as PCT
        counts them. Empty where the strategy promises nothing.
        """
        return {}

    def propose(self) -> Proposal:
        """Return what the next run should do."""
        raise NotImplementedError

    def observe(self, run: RecordedChoices) -> None:
        """Learn what the run did that was proposed last."""


class Exhaustive(Strategy):
    """All tapes, depth first."""

    _prefix: tuple[int, ...] = ()

    @override
    def propose(self) -> Proposal:
        """Propose the next tape in lexicographic order."""
        return Proposal(Following(dict(enumerate(self._prefix)), strict=True), 0)

    @override
    def observe(self, run: RecordedChoices) -> None:
        """Take the last choice that has another option left."""
        choices, widths = run.choices, run.widths
        for position in range(len(choices) - 1, -1, -1):
            if choices[position] + 1 < widths[position]:
                self._prefix = (*choices[:position], choices[position] + 1)
                return
        self.exhausted = True


class Deviations(Strategy):
    """All tapes with no deviation, then with one, then with two, and so on.

    Delay bounding: Emmi, Qadeer, Rakamaric, "Delay-Bounded Scheduling", POPL 2011.

    Args:
        most: How many deviations to try at most; None for no limit.
    """

    def __init__(self, seed: int, most: int | None = None) -> None:
        super().__init__(seed)
        self._most = most
        self._current: dict[int, int] = {}
        # One iterator a run, over its tape with one more deviation: the tapes
        # themselves would be too many to keep.
        self._queue: deque[Iterator[dict[int, int]]] = deque()

    @property
    @override
    def done(self) -> bool:
        """Whether all tapes that it is to try have been tried."""
        return self.exhausted or (self._most is not None and self.bound == self._most)

    @override
    def propose(self) -> Proposal:
        """Propose the next tape, fewest deviations first, earliest first."""
        return Proposal(Following(self._current, strict=True), 0)

    @override
    def observe(self, run: RecordedChoices) -> None:
        """Queue this tape with one more deviation, later than its last."""
        current = self._current
        self._queue.append(_one_more(current, tuple(run.widths)))
        while self._queue:
            following = next(self._queue[0], None)
            if following is not None:
                if len(following) > len(current):
                    self.bound: int | None = len(current)
                self._current = following
                return
            self._queue.popleft()
        self.bound = len(current)
        self.exhausted = True


def _one_more(deviations: dict[int, int], widths: tuple[int, ...]) -> Iterator[dict[int, int]]:
    for position in range(max(deviations, default=-1) + 1, len(widths)):
        for index in range(1, widths[position]):
            yield {**deviations, position: index}


class Sampling(Strategy):
    """The default order first, then a schedule of its own for each run."""

    samples = True
    _runs = -1
    _measured = 1  # runs that all processes make

    def sample(self, number: int) -> Chooser:
        """Draw the schedule of the *number*-th run, counted from 1."""
        raise NotImplementedError

    @override
    def propose(self) -> Proposal:
        """Propose the next run."""
        self._runs += 1
        self.independent: bool = self._runs >= self._measured
        if self._runs == 0:
            return Proposal(default, 0)
        return Proposal(self.sample(self._runs), self._runs)

    @override
    def observe(self, run: RecordedChoices) -> None:
        """Notice a run without choices and without chance: it is the only one."""
        if self._runs <= 0:
            self.exhausted: bool = not run.widths and not run.drew


class Random(Sampling):
    """The strategy `random`: each option with equal probability."""

    @override
    def sample(self, number: int) -> Chooser:
        """Draw the schedule of the *number*-th run, counted from 1."""
        return UniformRandom(f"{self._seed}:{number}:schedule")


FAIR: Final = 500
"""After how many choices all priorities are drawn anew."""

EARLY: Final = 20
"""The same, after how many timers that fired although something else could happen."""


class Priorities:
    """Chooses by priorities that racing events draw anew.

    Args:
        seed: Any text; equal texts give equal choices on every platform.
    """

    draws: bool = True

    def __init__(self, seed: str) -> None:
        self.uniform: Callable[[], float] = random.Random(seed).random  # schedules are no secrets
        self._drawn: dict[object, float] = {}
        self._early = 0

    def __call__(self, position: int, options: Sequence[Event]) -> int:
        """Take the highest priority."""
        drawn, draw = self._drawn, self.uniform
        if position % FAIR == FAIR - 1 or self._early == EARLY:
            drawn.clear()  # an event of low priority must not starve beside an endless timer
            self._early = 0
        best, highest = 0, -1.0
        for index, event in enumerate(options):
            key = event.key
            priority = drawn.get(key)
            if priority is None:
                priority = drawn[key] = draw()
            if priority > highest:
                best, highest = index, priority
        chosen = options[best]
        target = chosen.target
        is_timer = type(chosen) is Firing
        if type(chosen) is Firing and chosen.is_early:
            self._early += 1
        for event in options:
            if event.target == target or (is_timer and type(event) is Firing):
                drawn.pop(event.key, None)
        return best


class PartialOrderSampling(Sampling):
    """The strategy `pos`."""

    @override
    def sample(self, number: int) -> Chooser:
        """Draw the schedule of the *number*-th run, counted from 1."""
        return Priorities(f"{self._seed}:{number}:pos")


DEPTHS: Final = (1, 2, 3)
"""Depths that the strategy tries in turn where none is said."""


MEASURED: Final = 10
"""Runs by which the horizon is measured. No more, so that processes can share the later ones."""


UNFAIR: Final = 20
"""How many times the shortest run a run may last before its choices become fair."""

SPINNING: Final = 10
"""After so many callbacks in a row, their chain comes last: anyio repeats one until a task ends."""


class Chains:
    """Chooses by the priorities of causal chains.

    Args:
        seed: Any text; equal texts give equal choices on every platform.
        depth: Ordering constraints of the bugs it is after, at least 1.
        unfair: After how many steps the choices become fair: a chain that never ends would
            starve the others for ever, which is no finding.

    Attributes:
        depth: The same.
        chains: How many chains there were.
    """

    sees_all: bool = True
    draws: bool = True

    def __init__(self, seed: str, depth: int, horizon: int, unfair: int) -> None:
        self.depth: int = depth
        self.chains: int = 0
        drawing = random.Random(seed)  # schedules are no secrets
        self.uniform: Callable[[], float] = drawing.random
        self._unfair_until, self._callbacks = unfair, 0
        places = drawing.sample(range(1, max(horizon, depth) + 1), depth - 1)
        self._changes: dict[int, int] = {place: n for n, place in enumerate(places, 1)}
        self._chain_of: dict[object, int] = {}
        self._priorities: list[float] = []
        self._tails: list[object] = []
        self._happened: list[object] = [None]  # event by step, counted from 1
        self._last_of_channel: dict[tuple[str, str], object] = {}

    def __call__(self, _position: int, options: Sequence[Event]) -> int:
        """Take what is first in the chain of highest priority."""
        if len(self._happened) > self._unfair_until:
            return int(self.uniform() * len(options))
        while True:
            best = max(range(len(options)), key=lambda n: self._priorities[self._chain(options[n])])
            change = self._changes.pop(options[best].order[1], None)
            if change is None:
                break
            # Below all that have not been lowered, and below earlier changes' lower numbers.
            self._priorities[self._chain(options[best])] = -float(change)
        self._callbacks = self._callbacks + 1 if getattr(options[best], "is_callback", False) else 0
        if self._callbacks > SPINNING:
            self._priorities[self._chain(options[best])] = -float(self.depth + self._callbacks)
        self._happened.append(options[best].key)
        return best

    def _chain(self, event: Event) -> int:
        key = event.key
        chain = self._chain_of.get(key)
        if chain is not None:
            return chain
        step = -event.order[0]
        channel = (event.source, event.target)
        cause = self._happened[step] if step < len(self._happened) else None
        for before in (cause, self._last_of_channel.get(channel)):
            chain = None if before is None else self._chain_of.get(before)
            if chain is not None and self._tails[chain] == before:
                break
            chain = None
        if chain is None:
            chain = len(self._priorities)
            self._priorities.append(self.uniform())
            self._tails.append(key)
            self.chains += 1
        self._tails[chain] = key
        self._chain_of[key] = chain
        self._last_of_channel[channel] = key
        return chain


class ProbabilisticConcurrencyTesting(Sampling):
    """The strategy `pct`: it measures the default order first.

    Args:
        depth: Ordering constraints of the bugs it is after; None for 1, 2 and 3 in turn.
    """

    _measured = MEASURED

    def __init__(self, seed: int, depth: int | None = None) -> None:
        super().__init__(seed)
        self._depths = DEPTHS if depth is None else (depth,)
        self._chooser: Chains | None = None
        self._horizon = 1
        self._least = 0  # events of the shortest run
        self._longest = 1
        self._chains = 1
        self._tried: dict[int, int] = {}

    @override
    def floors(self) -> dict[int, float]:
        """Return the least probability that a bug would have been found by now, by its depth."""
        found: dict[int, float] = {}
        for depth, runs in sorted(self._tried.items()):
            once = 1 / (self._chains * self._longest ** (depth - 1))
            found[depth] = 1 - (1 - once) ** runs
        return found

    @override
    def sample(self, number: int) -> Chooser:
        """Draw the chains of the *number*-th run, counted from 1."""
        depth = self._depths[number % len(self._depths)]
        # Counted here, not when it has run: it may be another process that runs it.
        self._tried[depth] = self._tried.get(depth, 0) + 1
        self._chooser = Chains(
            f"{self._seed}:{number}:pct", depth, self._horizon, UNFAIR * self._least
        )
        return self._chooser

    @override
    def observe(self, run: RecordedChoices) -> None:
        """Measure the run."""
        super().observe(run)
        self._longest = max(self._longest, run.events)
        if self._runs < MEASURED:
            self._horizon = max(self._horizon, run.events)
            self._least = min(self._least or run.events, run.events)
        if self._chooser is not None:
            self._chains = max(self._chains, self._chooser.chains)
