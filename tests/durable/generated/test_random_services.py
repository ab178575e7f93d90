"""Random calls of a service: runs in memory answer each of them as durable runs do.

After each call, the runs get the time to react. Without that, a signal could arrive just before
the end of its run in one interpreter, and just after it in the other.
"""

import asyncio
from random import Random
from typing import Any, Final, NamedTuple

import pytest
from effort import seeds
from lives import process
from rides import (
    WORKFLOWS,
    dispatcher,
    first_of_two,
    paid_ride,
    refused_ride,
    ride,
    shuttle,
    tour,
)

from effactor import ActorSystem, Runs
from effactor.interpreters import simulate

pytestmark = pytest.mark.search

IDS: Final = ["a", "b", "c", "orders/7"]
NAMES: Final = ["stop", "stop", "stop", "paid", "go"]
KEYS: Final = [None, None, None, "k1", "k2"]
BAD_IDS: Final = [7, None, "", "a\nb", "é" * 501]
BAD_NAMES: Final = [7, "\texit", "a\0b", "é" * 501]
BAD_KEYS: Final = [7, "", "a\0b", "é" * 5000]
SETTLED: Final = 5  # the virtual seconds after which no run has anything left to do


class Call(NamedTuple):
    verb: str
    args: tuple[Any, ...]
    kwargs: dict[str, Any]


def draw_call(random: Random, number: int) -> Call:
    def one_of(good: list[Any], bad: list[Any]) -> Any:
        return random.choice(bad if random.random() < 0.04 else good)

    run = one_of(IDS, BAD_IDS)
    (verb,) = random.choices(["start", "run", "signal", "cancel", "result"], [4, 1, 10, 2, 2])
    if verb == "signal":
        return Call(verb, (run, one_of(NAMES, BAD_NAMES), number), {"key": one_of(KEYS, BAD_KEYS)})
    if verb in {"cancel", "result"}:
        return Call(verb, (run,), {})
    other = random.choice(IDS)
    programs = [
        *(ride("ada"), ride(rider="ada", stops=1), ride("ada", 3), ride("bob", 0), ride("leg")),
        *(refused_ride(), paid_ride(), first_of_two(), shuttle()),
        *[tour(other)] * 5,
        *(tour(None), dispatcher(other)),
    ]
    return Call(verb, (random.choice(programs),), {"id": run})


def shown(error: Exception) -> tuple[type, str]:
    """Return the class and the text of an error, without the parts that describe the engine."""
    text = str(error)
    if "has no run with the id" in text:
        text = text.partition(";")[0].partition("has no run")[2]
    if " belongs to " in text:  # only a durable run keeps a description of its arguments
        text = text.partition(" belongs to ")[0]
    return type(error), text


async def answers(runs: Runs, calls: list[Call]) -> list[object]:
    seen: list[object] = []
    for verb, args, kwargs in calls:
        try:
            seen.append(await asyncio.wait_for(getattr(runs, verb)(*args, **kwargs), SETTLED))
        except Exception as error:
            seen.append(shown(error))
        await asyncio.sleep(SETTLED)
    return seen


@pytest.mark.parametrize("seed", seeds(25))
def test_runs_in_memory_answer_as_durable_runs_do(seed: int) -> None:
    random = Random(seed)
    calls = [draw_call(random, number) for number in range(40)]
    calls += [Call("result", (run,), {}) for run in IDS]

    async def in_memory() -> list[object]:
        async with ActorSystem() as system:
            return await answers(system.runs, calls)

    async def durably() -> list[object]:
        async with process(*WORKFLOWS) as durable:
            return await answers(durable, calls)

    expected = simulate(durably, seed, jitter=0).value
    found = simulate(in_memory, seed, jitter=0).value
    assert list(zip(calls, found, strict=True)) == list(zip(calls, expected, strict=True))
