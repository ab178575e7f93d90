"""Random calls of a service: runs in memory answer each of them as durable runs do.

After each call, the runs get the time to react. Without that, a signal could arrive just before
the end of its run in one interpreter, and just after it in the other.

Other calls arrive without a pause, while the service shuts down. Their answers depend on the order,
but each must come, and must be true of what the store has afterwards.
"""

import asyncio
import re
from collections.abc import Awaitable, Callable
from dataclasses import asdict
from datetime import UTC, datetime
from random import Random
from typing import Any, Final, NamedTuple

import pytest
from effort import seeds
from lives import SERVICE, outsider, process
from rides import (
    WORKFLOWS,
    dispatcher,
    first_of_two,
    metered_ride,
    paid_ride,
    refused_ride,
    ride,
    shuttle,
    tour,
    tracked_ride,
)

from effactor import ActorSystem, Durable, Runs
from effactor.durable import RunStatus
from effactor.errors import ActorStopped, RunCancelled, RunSuspended
from effactor.interpreters import simulate
from effactor_interpreters.runtime.system.actor_system import system_of

pytestmark = pytest.mark.search

IDS: Final = ["a", "b", "c", "orders/7"]
NAMES: Final = ["stop", "stop", "stop", "paid", "go"]
KEYS: Final = [None, None, "k1", "k2"]
BAD_IDS: Final = [7, None, "", "a\nb", "é" * 501]
BAD_NAMES: Final = [7, "\texit", "a\0b", "é" * 501]
BAD_KEYS: Final = [7, "", "a\0b", "é" * 5000]
POSITIONS: Final = [0, 0, 0, 1, 2, 5, 99]
BAD_POSITIONS: Final = [-1, "1", None]
VERBS: Final = {
    "start": 4,
    "run": 1,
    "signal": 10,
    "cancel": 2,
    "result": 2,
    "status": 5,
    "read_progress": 4,
}
# Only a durable run keeps the signals that it has set aside, and makes up an id for each child.
DURABLE_DETAILS: Final = re.compile(r" \(\d+ set aside.*|(?<=child run) '.*/(?!7').*|, due .*")
SETTLED: Final = 5  # the virtual seconds after which no run has anything left to do


class Call(NamedTuple):
    verb: str
    args: tuple[Any, ...]
    kwargs: dict[str, Any]


def draw_call(random: Random, number: int) -> Call:
    def one_of(good: list[Any], bad: list[Any]) -> Any:
        return random.choice(bad if random.random() < 0.04 else good)

    run = one_of(IDS, BAD_IDS)
    (verb,) = random.choices(list(VERBS), list(VERBS.values()))
    if verb == "signal":
        value = number if random.random() < 0.6 else f"no number {number}"
        return Call(verb, (run, one_of(NAMES, BAD_NAMES), value), {"key": one_of(KEYS, BAD_KEYS)})
    if verb == "read_progress":
        return Call(verb, (run,), {"after": one_of(POSITIONS, BAD_POSITIONS)})
    if verb in {"cancel", "result", "status"}:
        return Call(verb, (run,), {})
    other = random.choice(IDS)
    programs = [
        *(ride("ada"), ride(rider="ada", stops=1), ride("ada", 3), ride("bob", 0), ride("leg")),
        *(refused_ride(), paid_ride(), first_of_two(), shuttle()),
        *[tour(other)] * 5,
        *[metered_ride()] * 5,
        *(tracked_ride(0), tracked_ride(1), tracked_ride(2), tracked_ride(3)),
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


def compared(status: RunStatus, began: float) -> dict[str, object]:
    """Return the fields of a status, without what differs between two engines in any case."""
    fields = asdict(status)
    for name in "started", "changed":
        fields[name] = round(fields[name].timestamp() - began)
    fields["waits"] = [DURABLE_DETAILS.sub("", wait) for wait in status.waits]
    fields["traceback"] = "NoDriver" in status.traceback
    return fields


async def make(runs: Runs, call: Call, entries: list[object]) -> object:
    """Make a call. If it reads progress, put each entry into *entries* as it comes."""
    answer = getattr(runs, call.verb)(*call.args, **call.kwargs)
    if call.verb != "read_progress":
        return await answer
    keys = [""]  # keys are random, so we number them
    async for entry in answer:
        if entry.key not in keys:
            keys.append(entry.key)
        entries.append(entry._replace(key=keys.index(entry.key)))
    return None


async def answers(runs: Runs, calls: list[Call]) -> list[object]:
    """Make a call every few seconds. A reader of progress continues during the later calls."""
    began = datetime.now(UTC).timestamp()
    seen: list[list[object]] = []

    async def answer(call: Call, events: list[object]) -> None:
        seconds = None if call.verb == "read_progress" else SETTLED - 1
        try:
            found = await asyncio.wait_for(make(runs, call, events), seconds)
            events.append(compared(found, began) if isinstance(found, RunStatus) else found)
        except Exception as error:
            events.append(shown(error))

    async with asyncio.TaskGroup() as group:
        tasks = []
        for call in calls:
            seen.append([])
            tasks.append(group.create_task(answer(call, seen[-1])))
            await asyncio.sleep(SETTLED)
        for task in tasks:
            task.cancel()
    return list(seen)


@pytest.mark.parametrize("seed", seeds(25))
def test_runs_in_memory_answer_as_durable_runs_do(seed: int) -> None:
    random = Random(seed)
    calls = [draw_call(random, number) for number in range(50)]
    calls += [
        Call(verb, (run,), {}) for verb in ("result", "status", "read_progress") for run in IDS
    ]

    async def in_memory() -> list[object]:
        async with ActorSystem() as system:
            return await answers(system.runs, calls)

    async def durably() -> list[object]:
        async with process(*WORKFLOWS) as durable:
            return await answers(durable, calls)

    expected = simulate(durably, seed, jitter=0).value
    found = simulate(in_memory, seed, jitter=0).value
    for call, in_memory_answer, durable_answer in zip(calls, found, expected, strict=True):
        assert (call, in_memory_answer) == (call, durable_answer)


class Arrivals:
    """Random calls, which begin one after another without waiting for their answers."""

    def __init__(self, seed: int) -> None:
        self._random = Random(seed)
        self._tasks: list[tuple[Call, asyncio.Task[object]]] = []
        self._arriving: asyncio.Task[None] | None = None

    async def begin(self, runs: Runs, system: ActorSystem) -> None:
        """Let calls arrive until *system* has shut down. Return after some of them."""
        self._arriving = asyncio.create_task(self._arrive(runs, system))
        for _ in range(self._random.randrange(1, 40)):
            await asyncio.sleep(0)

    async def _arrive(self, runs: Runs, system: ActorSystem) -> None:
        for number in range(60):
            call = draw_call(self._random, number)
            if self._random.random() < 0.4:
                verb = self._random.choice(["start", "run"])
                call = Call(verb, (ride("ada"),), {"id": f"new {number}"})
            self._tasks.append((call, asyncio.create_task(self._answer(runs, system, call))))
            await asyncio.sleep(0)

    async def _answer(self, runs: Runs, system: ActorSystem, call: Call) -> object:
        if system_of(system).is_closed and call.verb in {"result", "read_progress"}:
            return None  # a `Durable` would wait for the next worker, as a client does
        try:
            return await make(runs, call, [])
        except Exception as error:
            return error

    async def check(self, exists: Callable[[str], Awaitable[bool]], *, ended: type) -> None:
        """Check that each call ends, and that exactly the accepted new runs exist."""
        assert self._arriving is not None
        await self._arriving
        await asyncio.sleep(SETTLED)
        assert [call for call, task in self._tasks if not task.done()] == []
        for call, task in self._tasks:
            run = call.kwargs.get("id")
            if isinstance(run, str) and run.startswith("new"):
                answer = task.result()
                is_refused = type(answer) in {ActorStopped, RuntimeError}
                assert is_refused or type(answer) is (ended if call.verb == "run" else type(None))
                assert await exists(run) != is_refused


@pytest.mark.parametrize("seed", seeds(15))
def test_each_call_ends_if_a_system_shuts_down_while_calls_arrive(seed: int) -> None:
    async def scenario() -> bool:
        arrivals = Arrivals(seed)
        async with ActorSystem() as system:
            await arrivals.begin(system.runs, system)
            await system.shutdown("now" if seed % 3 == 0 else "graceful", timeout=SETTLED)

        async def exists(run: str) -> bool:
            try:
                return not await system.runs.cancel(run)
            except LookupError:
                return False

        await arrivals.check(exists, ended=RunCancelled)
        return True

    assert simulate(scenario, seed, jitter=0).value


@pytest.mark.parametrize("seed", seeds(15))
def test_each_call_ends_if_a_worker_stops_while_calls_arrive(seed: int) -> None:
    async def scenario() -> bool:
        arrivals = Arrivals(seed)
        async with (
            ActorSystem() as system,
            Durable(system, "shop.db", WORKFLOWS, service=SERVICE) as durable,
        ):
            await arrivals.begin(durable, system)
            if seed % 3 == 0:
                await system.shutdown()
        async with outsider(*WORKFLOWS) as client:

            async def exists(run: str) -> bool:
                return run in [status.id for status in await client.runs()]

            await arrivals.check(exists, ended=RunSuspended)
        return True

    assert simulate(scenario, seed, jitter=0).value
