"""`conform`: check that the simulator can reproduce the recorded events of a live system.

The scenario is simulated along the recording: of all events that may happen next, the one is
chosen that the live system had next. Messages are recognised by sender, receiver and content, and
equal ones by the order in which they were sent. Two runs count as the same if each actor sees the
same in the same order; what different actors do at the same time has no order (Mazurkiewicz
traces). Where the recording does not tell what comes next (timers, stops), the other choices are
tried too, up to a number of runs.
"""

from __future__ import annotations

import math
from collections import defaultdict
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from conformance.recording import LiveRecording, Occurrence
from effactor import Program
from effactor._canonical import canonical
from effactor._quoting import quoted
from effactor.errors import EffactorError
from effactor.interpreters import Run
from effactor_interpreters.runtime.state.system_messages import START, StopRequest, SystemMessage
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.choices.script import FollowingChoices
from effactor_interpreters.simulation.events.events import Beginning, Firing, MessageArrival, Return
from effactor_interpreters.simulation.events.wake_ups import WakeUp
from effactor_interpreters.simulation.exploration.trials import Trials
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.scenario.arguments import (
    as_scenario,
    check_count,
    check_seed,
    scenario_name,
)
from effactor_interpreters.simulation.scenario.run import MAX_STEPS

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from effactor.interpreters import Faults, Simulation
    from effactor_interpreters.simulation.events.events import SimulatedEvent
    from effactor_interpreters.simulation.events.in_flight import Order
    from effactor_interpreters.simulation.scenario.run import Scenario

ATTEMPTS: Final = 200
"""Runs that `conform` may take."""

_NEVER: Final = 1 << 60
_BEGINS: Final = frozenset(("delivered", "dropped", "dead letter"))
_STARTS: Final = frozenset(("started", "spawn failed", "restarted"))


class NotConforming(EffactorError):
    """The simulator cannot reproduce a recorded live run.

    Attributes:
        occurrence: The event of the live run, as text.
        number: The number of the event in the recording, from 1.
        found: The events of the simulator at this point, as text.
        attempts: The number of simulated runs.
        complete: Whether these were all possible runs. If not, more attempts may reproduce the
            event.
    """

    def __init__(
        self,
        occurrence: str,
        number: int,
        found: str,
        attempts: int = 1,
        complete: bool = True,  # noqa: FBT002
    ) -> None:
        """Store the arguments as attributes."""
        super().__init__(occurrence, number, found, attempts, complete)
        self.occurrence = occurrence
        self.number = number
        self.found = found
        self.attempts = attempts
        self.complete = complete

    def __str__(self) -> str:
        text = f"the simulator cannot reproduce event {self.number}, {quoted(self.occurrence)}; "
        text += self.found
        if self.complete:
            return text
        return f"{text}; {self.attempts} runs were tried, and attempts= allows more"


class _OffTrack(BaseException):
    """Raised to end an attempt that differs from the recording; no failure of the scenario."""


class _Lane(NamedTuple):
    """Occurrences that must happen in their recorded order.

    Only the lanes of messages that a stop has left over have a kind and a message.
    """

    actor: str
    kind: str = ""
    message: str = ""


class _Guess(NamedTuple):
    """A choice that the recording did not decide.

    Attributes:
        position: The number of the choice in its run.
        untried: The indexes of the options that have not been tried, the best one last.
        earlier: The options that were taken before it, by position.
    """

    position: int
    untried: list[int]
    earlier: dict[int, int]


class _Expected:
    """What each actor did live, and how much of that it has done in the simulator.

    The occurrences of one actor are a lane: they must happen in their order. Messages that are left
    over when an actor stops have no order with the rest, and so have lanes of their own.
    """

    def __init__(self, recording: LiveRecording) -> None:
        self.done: int = 0
        self._occurrences = recording.occurrences
        self._lanes: defaultdict[_Lane, list[int]] = defaultdict(list)
        self._next: defaultdict[_Lane, int] = defaultdict(int)
        self._actors = frozenset(occurrence.target for occurrence in self._occurrences)
        for index, occurrence in enumerate(self._occurrences):
            self._lanes[_lane(occurrence)].append(index)

    @property
    def is_over(self) -> bool:
        """Whether all that was recorded has happened."""
        return self.done == len(self._occurrences)

    @property
    def first(self) -> int:
        """Index of the first occurrence that has not happened yet."""
        left = (ends[self._next[lane]] for lane, ends in self._lanes.items() if self._left(lane))
        return min(left, default=_NEVER)

    def _left(self, lane: _Lane) -> int:
        return len(self._lanes.get(lane, ())) - self._next[lane]

    def find(self, lane: _Lane, fits: Callable[[Occurrence], bool]) -> int:
        """Return the index of the next occurrence in a lane that fits."""
        for index in self._lanes.get(lane, [])[self._next[lane] :]:
            if fits(self._occurrences[index]):
                return index
        return _NEVER

    def first_left_over(self, path: str) -> int:
        """Return the index of the first message that is left over when an actor stops."""
        ends = (
            indexes[self._next[lane]]
            for lane, indexes in self._lanes.items()
            if lane.actor == path and lane.kind and self._left(lane)
        )
        return min(ends, default=_NEVER)

    def is_left_over(self, index: int) -> bool:
        """Tell whether an occurrence is that of a message which a stop leaves over."""
        return _is_left_over(self._occurrences[index])

    def happened(self, occurrence: Occurrence) -> int | None:
        """Compare what has happened in the simulator with what comes next in its lane.

        Returns:
            Index of the occurrence that should have happened instead; None if it is the same.
        """
        lane = _lane(occurrence)
        if not self._left(lane):
            # The actor did no more than that while the recording lasted.
            return None if self.is_over or lane.kind else self.first
        index = self._lanes[lane][self._next[lane]]
        if self._facts(self._occurrences[index]) != self._facts(occurrence):
            return index
        self._next[lane] += 1
        self.done += 1
        return None

    def _facts(self, occurrence: Occurrence) -> tuple[str, ...]:
        sender = self.who(occurrence.sender)
        return (occurrence.kind, sender, occurrence.message, occurrence.outcome)

    def who(self, sender: str) -> str:
        """Name a sender; a run without its number, which depends on how long others take."""
        return sender if sender in self._actors else sender.partition("#")[0]


def _lane(occurrence: Occurrence) -> _Lane:
    if _is_left_over(occurrence):
        return _Lane(occurrence.target, occurrence.kind, occurrence.message)
    return _Lane(occurrence.target)


def _is_left_over(occurrence: Occurrence) -> bool:
    if occurrence.kind == "dead letter":
        return True
    return occurrence.kind == "dropped" and occurrence.outcome == "ActorStopped"


class _Guide:
    """Chooses what the live system did next; remembers where it had to guess.

    Attributes:
        guesses: The choices that were guesses.
        missed: Index of the occurrence that did not happen, and what did.
    """

    sees_all: bool = True

    def __init__(self, recording: LiveRecording, prefix: dict[int, int]) -> None:
        self.guesses: list[_Guess] = []
        self.chosen: dict[int, int] = {}
        self.missed: tuple[int, str] | None = None
        self.heard: LiveRecording = LiveRecording()
        self.expected: _Expected = _Expected(recording)
        self._prefix = prefix
        self._seen = 0

    def check(self) -> None:
        """Compare what has happened since the last time.

        Raises:
            _OffTrack: If it is something else than the recording says.
        """
        occurrences = self.heard.occurrences
        while self._seen < len(occurrences):
            here = occurrences[self._seen]
            self._seen += 1
            instead = None if self.expected.is_over else self.expected.happened(here)
            if instead is not None:
                self.missed = instead, f"the simulator has {here}"
                raise _OffTrack

    def __call__(self, position: int, options: Sequence[SimulatedEvent]) -> int:
        """Choose."""
        self.check()
        if len(options) == 1:
            return 0
        index = self._choose(position, options)
        self.chosen[position] = index
        return index

    def _choose(self, position: int, options: Sequence[SimulatedEvent]) -> int:
        if self.expected.is_over:
            return 0
        if position in self._prefix:
            return self._prefix[position]
        first = self.expected.first
        ranks = [self._rank(event, first) for event in options]
        best, *others = sorted(range(len(options)), key=lambda index: ranks[index])
        if ranks[best] <= _EXACT:
            # The recording asks for this event. Only a fault may have come before it unrecorded.
            others = [index for index in others if options[index].is_fault]
        if others:
            self.guesses.append(_Guess(position, others[::-1], dict(self.chosen)))
        return best

    def _rank(self, event: SimulatedEvent, first: int) -> tuple[int, int]:
        """Say how soon an event is due: the smaller, the sooner."""
        if isinstance(event, Return | Beginning | WakeUp):
            return 0, -event.order[0]  # live, these happen at once
        if isinstance(event, Firing):
            return 2, 0
        when = self._due(event)
        if when == first:
            return self._certainty(event, when)
        return (3, when) if when < _NEVER else (4, 0)

    def _certainty(self, event: SimulatedEvent, when: int) -> tuple[int, int]:
        """Rank an event that is due now: later if another event could have the same effect."""
        if isinstance(event.subject, StopRequest):
            return 1, 1
        return (1, 2) if self.expected.is_left_over(when) else _EXACT

    def _due(self, event: SimulatedEvent) -> int:
        """Return the index of the occurrence that an event would cause, as it did live."""
        find = self.expected.find
        lane = _Lane(event.target)
        if event.subject is START:
            return find(lane, lambda occurrence: occurrence.kind in _STARTS)
        if isinstance(event.subject, StopRequest):
            stopped = find(lane, lambda occurrence: occurrence.kind == "stopped")
            return min(stopped, self.expected.first_left_over(event.target))
        _, noted = event.noted()
        if isinstance(noted, SystemMessage) or not isinstance(event, MessageArrival):
            return _NEVER
        text = canonical(noted)
        senders = {"", self.expected.who(event.source)}

        def fits(occurrence: Occurrence) -> bool:
            is_this_message = occurrence.kind in _BEGINS and occurrence.message == text
            return is_this_message and self.expected.who(occurrence.sender) in senders

        left_over = [
            find(_Lane(event.target, kind, text), fits) for kind in ("dropped", "dead letter")
        ]
        return min(find(lane, fits), *left_over)


_EXACT: Final = (1, 0)


def conform(
    recording: LiveRecording,
    scenario: Program[Any, Any] | Scenario,
    *,
    seed: int = 0,
    faults: Faults | None = None,
    delivery: Order = "fifo",
    max_steps: int = MAX_STEPS,
    attempts: int = ATTEMPTS,
) -> Run[Any]:
    """Check that the simulator can reproduce the events of a live system.

    Args:
        recording: The result of `record`, started before the first spawn. It may end at any time.
        scenario: The same set-up and programs for the simulator: a program, or a function of the
            `Simulation`. `sim.answer` sets the results that outside calls had in the live system.
        seed: Seed of the random numbers in programs.
        faults: The faults that may have happened in the live system, see `explore`. By default
            there are none, and a live system that lost a message does not conform.
        delivery: See `explore`.
        max_steps: Number of steps after which an attempt ends.
        attempts: Largest number of runs, at least 1.

    Returns:
        A run in which each actor did the same as in the live system, in the same order. Its `token`
        replays the run. After the end of the recording, events have the default order.

    Raises:
        NotConforming: If no such run was found. The error names the first event that the simulator
            does not reproduce.
        TypeError: If an argument has the wrong type.
        ValueError: If *attempts* or *max_steps* is below 1, *seed* is negative, or another argument
            is out of range.
    """
    if not isinstance(recording, LiveRecording):  # pyright: ignore[reportUnnecessaryIsInstance]
        msg = "conform: recording must be a LiveRecording, as record(system) makes, "
        msg += f"got {quoted(recording)}"
        raise TypeError(msg)
    scenario = as_scenario("conform", scenario)
    check_seed("conform", seed)
    check_count("conform", "attempts", attempts)
    check_count("conform", "max_steps", max_steps)
    conditions = Conditions(delivery, faults, max_delay=math.inf).checked("conform")
    trials = Trials(scenario, seed, max_steps, conditions)
    prefix: dict[int, int] = {}
    guesses: list[_Guess] = []
    furthest: tuple[int, int, str] = (-1, 0, "")
    tried = 0
    with guarded():
        while tried < attempts:
            tried += 1
            guide = _Guide(recording, prefix)
            run = replace(trials, scenario=_heard_by(guide, scenario)).once(guide, 0)
            missed = _missed(guide, run)
            if missed is None:
                return _unheard(run, trials)
            furthest = max(furthest, (guide.expected.done, *missed))
            guesses += guide.guesses
            if not guesses:
                break
            latest = guesses[-1]
            prefix = {**latest.earlier, latest.position: latest.untried.pop()}
            if not latest.untried:
                guesses.pop()
    _, index, found = furthest
    occurrence = recording.occurrences[index]
    raise NotConforming(str(occurrence), index + 1, found, tried, not guesses)


def _unheard(run: Run[Any], trials: Trials) -> Run[Any]:
    """Run it again without the listener, as a replay of its token does."""
    plain = trials.once(FollowingChoices(run.recorded.tape_deviations, strict=False), 0)
    # Messages to a stopped actor are sent only if somebody listens for dead letters.
    has_same_choices = plain.recorded.choices == run.recorded.choices
    has_same_widths = plain.recorded.widths == run.recorded.widths
    return plain if has_same_choices and has_same_widths else run


def _heard_by(guide: _Guide, scenario: Any) -> Callable[[Simulation], Any]:
    def heard(sim: Simulation) -> Any:
        guide.heard.listen(sim.system)
        return sim.run(scenario) if isinstance(scenario, Program) else scenario(sim)  # pyright: ignore[reportUnknownArgumentType, reportUnknownVariableType]

    # The run's token is one of the scenario.
    heard.__name__ = scenario_name(scenario)
    return heard


def _missed(guide: _Guide, run: Run[Any]) -> tuple[int, str] | None:
    """Say what did not happen, and what did instead."""
    if guide.missed is None:
        try:
            guide.check()
        except _OffTrack:
            pass
    if guide.missed is not None:
        return guide.missed
    if guide.expected.is_over:
        return None
    if run.error is None:
        return guide.expected.first, "but the scenario has ended"
    return (
        guide.expected.first,
        f"but the scenario has raised {type(run.error).__name__}: {run.error}",
    )
