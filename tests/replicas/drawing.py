"""Draw the plan of a trial from a seed: which messages go to which replica when, and the faults."""

import itertools
from collections.abc import Sequence
from dataclasses import dataclass, replace
from random import Random
from typing import Final, Literal, TypeAlias

from replicas.application import (
    Ask,
    CallOutside,
    CancelTimer,
    DeleteState,
    Job,
    SetTimer,
    Step,
    Tell,
)
from replicas.history import Effect

REPLICAS: Final = range(3)

FaultKind: TypeAlias = Literal["kill", "pause", "cut", "partition", "crash"]  # noqa: UP040
"""A "crash" hits Postgres. The others hit one replica, or its connections."""

_DURATION: Final = 3.0  # seconds in which the clients send
_LONGER_THAN_A_LEASE: Final = 6.0
_TIMER_NAMES: Final = ("first", "second")
_DEPTH: Final = 2  # how many generations of further messages a client's message can cause


@dataclass(frozen=True)
class Burst:
    """Messages that a replica sends at once. Those to one actor can share a commit."""

    at: float
    replica: int
    requests: tuple[Ask | Tell, ...]


@dataclass(frozen=True)
class Fault:
    """*seconds* is the duration of a pause or a partition."""

    at: float
    replica: int
    kind: FaultKind
    seconds: float


@dataclass(frozen=True)
class Plan:
    actors: tuple[str, ...]
    bursts: tuple[Burst, ...]
    faults: tuple[Fault, ...] = ()
    has_cycles: bool = False


def draw_plan(seed: int, faults: Sequence[FaultKind], *, cycle_timeout: float | None) -> Plan:
    """Draw a plan with up to three given *faults*, each for another replica.

    One ask of each cycle has the *cycle_timeout*. With None, a cycle can last for 30 seconds.
    """
    return _Drawing(seed, cycle_timeout).plan(faults)


class _Drawing:
    def __init__(self, seed: int, cycle_timeout: float | None) -> None:
        self._random = Random(seed)
        self._cycle_timeout = cycle_timeout
        self._numbers = itertools.count(1)
        self._actors = ("ada", "bob", "cat", "dan")[: self._random.randint(2, 4)]
        self._has_cycles = self._chance(0.4)
        self._has_deletions = self._chance(0.7)

    def plan(self, kinds: Sequence[FaultKind]) -> Plan:
        bursts = [self._burst() for _ in range(self._random.randint(10, 20))]
        bursts += self._repetitions(bursts)
        bursts += self._contention()
        bursts += self._race_with_timer()
        if self._has_deletions:
            bursts += self._race_with_expiry()
            bursts += self._tells_across_deletions()
        if self._has_cycles:
            bursts += self._cycle()
        faults: list[Fault] = []
        for kind, replica in zip(kinds, self._random.sample(REPLICAS, len(kinds)), strict=True):
            # Give the replica a slow message first, so that the fault often hits a lease's holder.
            busy = self._slow_write(self._time(), replica, self._random.choice(self._actors))
            bursts.append(busy)
            seconds = self._random.choice([1.5, _LONGER_THAN_A_LEASE, _LONGER_THAN_A_LEASE])
            faults.append(
                Fault(busy.at + self._random.choice([0, 0.1, 0.2]), replica, kind, seconds)
            )
        return Plan(self._actors, tuple(bursts), tuple(faults), self._has_cycles)

    def _chance(self, probability: float) -> bool:
        return self._random.random() < probability

    def _time(self) -> float:
        # Rounded, so that many things happen at the same moment.
        return round(self._random.uniform(0, _DURATION), 1)

    def _job(self, effect: Effect, *steps: Step) -> Job:
        return Job(f"{effect}{next(self._numbers)}", effect, steps)

    # ------------------------------------------------------------ what clients send

    def _burst(self) -> Burst:
        actor = self._random.choice(self._actors)
        size = self._random.choice([1, 1, 1, 2, 6])
        requests = tuple(self._request(actor) for _ in range(size))
        return Burst(self._time(), self._random.choice(REPLICAS), requests)

    def _request(self, actor: str) -> Ask | Tell:
        if self._chance(0.2):
            return Tell(actor, self._job_for(actor, "write", _DEPTH))
        timeout = 0.1 if self._chance(0.1) else None
        return replace(self._ask(actor, _DEPTH), timeout=timeout)

    def _repetitions(self, bursts: Sequence[Burst]) -> list[Burst]:
        """Send some messages with an id again, at the same moment or later."""
        repetitions: list[Burst] = []
        for burst in bursts:
            for request in burst.requests:
                if isinstance(request, Ask) and request.has_id and self._chance(0.6):
                    at = burst.at + self._random.choice([0, 0, 0.1, 1])
                    repetitions.append(Burst(at, self._random.choice(REPLICAS), (request,)))
        return repetitions

    def _contention(self) -> list[Burst]:
        """Let all replicas write to one actor at the same moment."""
        at = self._time()
        actor = self._random.choice(self._actors)
        return [self._slow_write(at, replica, actor) for replica in REPLICAS]

    def _slow_write(self, at: float, replica: int, actor: str) -> Burst:
        job = self._job("write", self._step(actor, "write", _DEPTH), CallOutside(0.2))
        return Burst(at, replica, (Ask(actor, job, has_id=self._chance(0.5)),))

    def _race_with_timer(self) -> list[Burst]:
        """Cancel or replace a timer in a slow handler, during which the timer becomes due."""
        at = self._time()
        actor = self._random.choice(self._actors)
        name = self._random.choice(_TIMER_NAMES)
        setting = self._job("write", SetTimer(self._job("write"), 0.2, name))
        changes: list[Step] = [CancelTimer(name), SetTimer(self._job("write"), 0.1, name)]
        changing = self._job("write", CallOutside(0.3), self._random.choice(changes))
        return [
            Burst(at, self._random.choice(REPLICAS), (Ask(actor, setting),)),
            Burst(at + 0.1, self._random.choice(REPLICAS), (Ask(actor, changing),)),
        ]

    def _race_with_expiry(self) -> list[Burst]:
        """Let a timer delete an actor at the moment at which all replicas send it messages."""
        at = self._time()
        actor = self._random.choice(self._actors)
        expiry = SetTimer(self._job("write", DeleteState()), 0.2, None)
        setting = Ask(actor, self._job("write", expiry))
        bursts = [Burst(at, self._random.choice(REPLICAS), (setting,))]
        for replica in REPLICAS:
            requests = (self._ask(actor, 1), self._ask(actor, 1))
            bursts.append(Burst(at + 0.2, replica, requests))
        return bursts

    def _tells_across_deletions(self) -> list[Burst]:
        """Delete an actor several times, while its tells wait in the outbox for a slow receiver."""
        at = self._time()
        sender, receiver = self._random.sample(self._actors, 2)
        bursts: list[Burst] = []
        for number in range(4):
            tell = Tell(receiver, self._job("write", CallOutside(0.3)))
            ask = Ask(sender, self._job("write", tell, DeleteState()))
            bursts.append(Burst(at + number / 10, self._random.choice(REPLICAS), (ask,)))
        return bursts

    def _cycle(self) -> list[Burst]:
        """Let two or three actors, each busy on another replica, ask each other in a ring."""
        at = self._time()
        size = min(self._random.randint(2, 3), len(self._actors))
        ring = self._random.sample(self._actors, size)
        bursts: list[Burst] = []
        for replica, actor in enumerate(ring):
            job = self._job(
                "write", CallOutside(0.2), self._nested_ask(actor, ring[replica - 1], 0)
            )
            bursts.append(Burst(at, replica, (Ask(actor, job),)))
        return bursts

    # ------------------------------------------------------------ what handlers do

    def _ask(self, actor: str, depth: int) -> Ask:
        effects: list[Effect] = ["read", "write", "refuse"]
        [effect] = self._random.choices(effects, weights=[4, 6, 1])
        return Ask(actor, self._job_for(actor, effect, depth), has_id=self._chance(0.35))

    def _nested_ask(self, sender: str, receiver: str, depth: int) -> Ask:
        # Each cycle has an ask that goes against the alphabetical order of the actors. An actor
        # that asks itself needs no timeout, because it gets `Deadlock` at once.
        timeout = self._cycle_timeout if receiver < sender else None
        return replace(self._ask(receiver, depth), timeout=timeout, is_program=self._chance(0.5))

    def _job_for(self, actor: str, effect: Effect, depth: int) -> Job:
        count = self._random.choice([0, 0, 1, 1, 2, 3]) if depth else 0
        steps = [self._step(actor, effect, depth) for _ in range(count)]
        if self._has_deletions and effect != "read" and self._chance(0.15):
            steps.insert(self._random.randint(0, count), DeleteState())
        return self._job(effect, *steps)

    def _step(self, actor: str, effect: Effect, depth: int) -> Step:
        kinds = ["outside", "outside", "ask", "ask", "tell", "timer"]
        if effect != "read":  # the log does not show the order of reads, which names would need
            kinds += ["named timer", "named timer", "periodic timer", "cancel"]
        kind = self._random.choice(kinds)
        other = self._random.choice(self._actors)
        name = self._random.choice(_TIMER_NAMES)
        if kind == "ask" and (other > actor or (self._has_cycles and self._chance(0.4))):
            return self._nested_ask(actor, other, depth - 1)
        if kind == "tell":
            return Tell(other, self._job_for(other, "write", depth - 1))
        if kind in {"timer", "named timer"}:
            job = self._job_for(actor, "write", depth - 1)
            seconds = self._random.choice([0, 0.1, 0.3, 1])
            return SetTimer(job, seconds, name if kind == "named timer" else None)
        if kind == "periodic timer":
            ends_by_deletion = self._has_deletions and self._chance(0.2)
            end = DeleteState() if ends_by_deletion else CancelTimer(name, times=3)
            tick = self._job("write", CallOutside(0.01), end)
            return SetTimer(tick, self._random.choice([0.1, 0.3]), name, is_periodic=True)
        if kind == "cancel":
            return CancelTimer(name)
        return CallOutside(self._random.choice([0, 0.01, 0.1]))
