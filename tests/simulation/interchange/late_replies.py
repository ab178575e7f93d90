"""Scenarios with several timers, in which production's replies and sleeps are late.

The simulator gets a scenario without any delay. The live runtime gets the same scenario with delays
of arbitrary lengths, whose sum stays below `MAX_DELAY`.
"""

import asyncio
from dataclasses import dataclass
from random import Random
from typing import Final, override

from simulation.interchange import steps as s

from effactor import free_ask, free_call, free_sleep, pure
from effactor.actors import schedule_once

MAX_DELAY: Final = 1.0

# The longest durations are out of the reach of `MAX_DELAY`, until other timers have come close.
_DURATIONS: Final = (0.11, 0.23, 0.37, 0.53, 0.79, 1.31, 2.9)


@dataclass(frozen=True)
class LateAsk(s.Step):
    """An ask whose reply is late by *delay* seconds."""

    to: str
    timeout: float | None
    delay: float

    @override
    def program(self, stage: s.Stage, name: str) -> s.AnyProgram:
        job = s.LateJob(stage, name, (), self.delay)
        return free_ask(stage.refs[self.to], job, timeout=self.timeout)


@dataclass(frozen=True)
class AsyncioSleep(s.Step):
    seconds: float

    @override
    def program(self, stage: s.Stage, name: str) -> s.AnyProgram:
        return free_call(asyncio.sleep, self.seconds)

    @override
    async def coroutine(self, stage: s.Stage, name: str) -> object:
        return await asyncio.sleep(self.seconds)


@dataclass(frozen=True)
class FreeSleep(s.Step):
    seconds: float

    @override
    def program(self, stage: s.Stage, name: str) -> s.AnyProgram:
        return free_sleep(self.seconds)


@dataclass(frozen=True)
class CallLater(s.Step):
    seconds: float

    @override
    def call(self, stage: s.Stage, name: str) -> object:
        asyncio.get_running_loop().call_later(self.seconds, stage.note, name, "called back")

    @override
    async def coroutine(self, stage: s.Stage, name: str) -> object:
        return self.call(stage, name)


@dataclass(frozen=True)
class ScheduleOnce(s.Step):
    to: str
    seconds: float

    @override
    def program(self, stage: s.Stage, name: str) -> s.AnyProgram:
        job = s.PlainJob(stage, name, ())
        return schedule_once(self.seconds, job, stage.refs[self.to]).then(pure(None))


@dataclass(frozen=True)
class Within(s.Step):
    """Steps with a timeout: that of a program, or that of asyncio."""

    seconds: float
    steps: s.Steps

    @override
    def program(self, stage: s.Stage, name: str) -> s.AnyProgram:
        return s.as_program(self.steps, stage, name).timeout(self.seconds)

    @override
    async def coroutine(self, stage: s.Stage, name: str) -> object:
        async with asyncio.timeout(self.seconds):
            return await s.as_coroutine(self.steps, stage, name)


@dataclass(frozen=True)
class TakesLongerThan(s.Step):
    """Steps whose duration is read from the clock, as for a time to live."""

    seconds: float
    steps: s.Steps

    @override
    def program(self, stage: s.Stage, name: str) -> s.AnyProgram:
        ended = s.as_program(self.steps, stage, name).then(free_call(_loop_time))
        return free_call(_loop_time).bind(
            lambda began: ended.map(lambda now: now - began > self.seconds)
        )

    @override
    async def coroutine(self, stage: s.Stage, name: str) -> object:
        began = _loop_time()
        await s.as_coroutine(self.steps, stage, name)
        return _loop_time() - began > self.seconds


def _loop_time() -> float:
    return asyncio.get_running_loop().time()


class _Draw:
    """Draws one scenario. The delays have their own generator, so they change nothing else."""

    def __init__(self, seed: str, delay_seed: int | None) -> None:
        self._random = Random(seed)
        self._delays = Random(f"{seed} {delay_seed}")
        self._delay_left = 0.0 if delay_seed is None else 0.99 * MAX_DELAY

    def _delay(self) -> float:
        if self._delays.random() < 0.5:
            return 0
        delay = self._delays.uniform(0, self._delay_left)
        self._delay_left -= delay
        return delay

    def _duration(self) -> float:
        # Equal deadlines are the subject of the family "timers".
        return round(self._random.choice(_DURATIONS) * self._random.uniform(0.9, 1.1), 4)

    def _ask(self, actor: str) -> s.Step:
        timeout = self._random.choice((None, 30, self._duration()))
        return LateAsk(actor, timeout, self._delay())

    def _wait(self, actor: str) -> s.Step:
        match self._random.choice(("ask", "asyncio", "free", "free")):
            case "ask":
                return self._ask(actor)
            case "asyncio":
                return AsyncioSleep(self._duration() + self._delay())
            case _:
                return FreeSleep(self._duration())

    def _step(self, actor: str) -> s.Step:
        match self._random.randrange(12):
            case 0:
                return CallLater(self._duration())
            case 1:
                return ScheduleOnce(actor, self._duration())
            case 2:
                return s.Tell(actor, s.Work((ScheduleOnce(actor, self._duration()),), "program"))
            case 3:
                return Within(self._duration(), (self._wait(actor), self._wait(actor)))
            case 4:
                return TakesLongerThan(self._duration(), (self._wait(actor),))
            case _:
                return self._wait(actor)

    def _client(self, actor: str, *, asks_first: bool) -> s.Work:
        steps = [self._ask(actor)] if asks_first else []
        steps += [self._step(actor) for _ in range(self._random.choice((1, 2)))]
        return s.Work(tuple(steps), self._random.choice(("async", "program")))

    def scenario(self) -> s.Scenario:
        first = self._client("a", asks_first=self._random.random() < 0.7)
        return s.Scenario((first, self._client("b", asks_first=False)))


def scenario_with_timers(seed: str, delay_seed: int | None = None) -> s.Scenario:
    """Draw a scenario. Without a *delay_seed*, nothing in it is late."""
    return _Draw(seed, delay_seed).scenario()
