"""Every duration of the public API takes seconds or a `timedelta`, with the same meaning."""

import asyncio
import inspect
import typing
from collections.abc import Callable, Iterator
from contextlib import suppress
from datetime import timedelta
from typing import Any

import pytest
from api.test_introspection import PUBLIC_MODULES, public_definitions
from typing_extensions import is_typeddict

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    AfterIdle,
    AskTimeout,
    Do,
    MemoryMailbox,
    OneForOneStrategy,
    Program,
    SendOptions,
    Succeeded,
    ThreadedMailbox,
    Timeout,
    exponential,
    faults,
    free_ask,
    free_now,
    free_sleep,
    free_wait_for_signal,
    program,
    pure,
    spaced,
)
from effactor.actors import When, free_ask_stream, schedule_once
from effactor.durable import Durable
from effactor.interpreters import Simulation, dry_run, explore, simulate
from effactor.programs import every
from effactor.schedules import fixed
from effactor.stream_agents import hopping
from effactor.topics import Subscription, topic

# Parameters that are numbers, but no lengths of time.
OTHER_NUMBERS = {
    *("chance", "concurrency", "drift", "factor", "jitter", "percent", "priority", "rate"),
    *("clock", "began_at", "ended_at", "timestamp", "topic_config"),
}
# What the library creates or calls itself, and what takes the reading of a clock.
OWN_CALLS = {
    *("AgentRun", "Ask", "AskEphemeral", "AskStream", "Sleep", "Timer"),
    *("AskTimeout", "Timeout"),
    *("Fault", "Situation", "Verdict", "TraceRecord", "Group"),
    *(f"History.{method}" for method in ("invoke", "ok", "fail", "info", "end")),
}
OWN_MODULES = {"effactor.errors", "effactor.events"}
MINUTE = timedelta(minutes=1)
NOBODY: ActorRef[str] = ActorRef.at("/nobody")


def parts_of(hint: object) -> Iterator[object]:
    yield hint
    for argument in typing.get_args(hint):
        yield from parts_of(argument)


def parameters_of(function: Callable[..., object]) -> Iterator[tuple[str, object]]:
    """Yield the type of each parameter, also of those that `Unpack` gives its overloads."""
    for signature in (function, *typing.get_overloads(function)):
        with suppress(NameError):  # an overload may name what only type checkers import
            for name, hint in typing.get_type_hints(signature).items():
                keywords = next(filter(is_typeddict, typing.get_args(hint)), None)
                if keywords is not None:
                    yield from typing.get_type_hints(keywords).items()
                elif name != "return":
                    yield name, hint


def parameters_with_seconds_only(module_name: str) -> Iterator[str]:
    for name, definition in public_definitions(module_name):
        is_own = name in OWN_CALLS or name.partition(".")[0] in OWN_CALLS
        if is_own or inspect.isclass(definition) or definition.__module__ in OWN_MODULES:
            continue
        for parameter, hint in parameters_of(definition):
            parts = list(parts_of(hint))
            if float in parts and timedelta not in parts and parameter not in OTHER_NUMBERS:
                yield f"{name}({parameter}=)"


@pytest.mark.search
def test_no_public_parameter_takes_seconds_but_no_timedelta() -> None:
    modules = [name for name in PUBLIC_MODULES if name not in OWN_MODULES]
    found = {each for module in modules for each in parameters_with_seconds_only(module)}
    assert sorted(found) == []


VALUES: dict[str, Callable[[float | timedelta], object]] = {
    "free_sleep": free_sleep,
    "timeout": pure(1).timeout,
    "delayed": pure(1).delayed,
    "every": lambda length: every(length, pure(1)),
    "free_ask": lambda length: free_ask(NOBODY, "x", timeout=length),
    "free_ask_stream": lambda length: free_ask_stream(NOBODY, "x", timeout=length),
    "schedule_once": lambda length: schedule_once(length, "x", NOBODY),
    "spaced": lambda length: spaced(length).up_to(length),
    "fixed": lambda length: fixed(length).delays(2, durations=length),
    "exponential": lambda length: exponential(length, cap=length),
    "SendOptions": lambda length: SendOptions(time_to_live=length),
    "MemoryMailbox": lambda length: MemoryMailbox(time_to_live=length),
    "ThreadedMailbox": lambda length: ThreadedMailbox(time_to_live=length),
    "strategy": lambda length: OneForOneStrategy(within_seconds=length),
    "AfterIdle": AfterIdle,
    "When": lambda length: When(bool, poll=length),
    "Subscription": lambda length: Subscription(topic("t", int), lease=length),
    "hopping": lambda length: hopping(length, length, late=length, ahead=length),
    "pause": lambda length: faults.pause("/a", at=length, lasting=length),
    "clock": lambda length: faults.clock("/a", skew=length, at=length),
}


@pytest.mark.parametrize("name", VALUES)
def test_a_value_made_with_a_timedelta_equals_that_made_with_seconds(name: str) -> None:
    assert VALUES[name](MINUTE) == VALUES[name](60.0)


class Sleeper(Actor[str]):
    async def on_receive(self, message: str) -> None:
        await asyncio.sleep(3600)


def test_asks_and_the_shutdown_wait_for_a_timedelta() -> None:
    async def scenario() -> float:
        system = ActorSystem(ask_timeout=MINUTE)
        sleeper = await system.spawn(Sleeper)
        asks = (sleeper.ask, sleeper.ask_nowait)
        for ask in asks:
            with pytest.raises(AskTimeout):
                await ask("x", timeout=2 * MINUTE)
        with pytest.raises(AskTimeout):
            await sleeper.ask("x")
        await system.shutdown(timeout=MINUTE)
        return asyncio.get_running_loop().time()

    assert simulate(scenario, jitter=0).value == pytest.approx(6 * 60, abs=1)


def test_the_simulator_takes_a_timedelta() -> None:
    def scenario(sim: Simulation) -> None:
        sim.eventually(lambda: True, within=MINUTE)
        sim.signal("go", after=MINUTE)
        sim.settle(within=MINUTE)
        sim.advance(MINUTE)

    assert explore(scenario, schedules=2, max_delay=MINUTE, time_limit=MINUTE).ok


def waited_for(wait: Program[Any, Any]) -> Program[timedelta]:
    return free_now().bind(
        lambda before: wait.attempt().then(free_now()).map(lambda after: after - before)
    )


OVERDUE: dict[str, Program[Any, Timeout]] = {
    "free_sleep": free_sleep(-MINUTE),
    "delayed": pure(1).delayed(-1),
    "timeout": free_wait_for_signal("never").timeout(-MINUTE),
}


@program
def overdue(name: str) -> Do[timedelta]:
    return (yield from waited_for(OVERDUE[name]))


@pytest.mark.parametrize("name", OVERDUE)
def test_a_wait_until_a_time_that_has_passed_ends_at_once(name: str) -> None:
    async def durably() -> timedelta:
        async with ActorSystem() as system, Durable(system, "runs.db", [overdue]) as durable:
            return await durable.run(overdue(name), id="a")

    assert dry_run(overdue(name)).outcome == Succeeded(timedelta(0))
    assert simulate(overdue(name), jitter=0).value == timedelta(0)
    assert simulate(durably, jitter=0).value == timedelta(0)
