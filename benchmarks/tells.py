"""Tells, measured until the last one is handled."""

from collections.abc import Awaitable, Callable
from typing import Any

from benchmarks.actors import Get
from benchmarks.crowds import Crowd, classic_crowd, our_crowd
from benchmarks.measuring import Case, Effort, Row, compare, speedup
from effactor import ActorSystem

TOPIC = "tells"

BURST = 1000

_Ask = Callable[[Any], Awaitable[Any]]


async def bursts(tell: Callable[[Any], None], ask: _Ask, rounds: int) -> None:
    message = Get(1)
    for _ in range(rounds):
        for _ in range(BURST - 1):
            tell(message)
        await ask(message)  # handled after all of them


async def awaited_bursts(tell: _Ask, ask: _Ask, rounds: int) -> None:
    message = Get(1)
    for _ in range(rounds):
        for _ in range(BURST - 1):
            await tell(message)
        await ask(message)


async def rows(effort: Effort) -> list[Row]:
    async with ActorSystem("tells") as system:
        return [await to_one(effort, system), await to_many(effort, system)]


async def to_one(effort: Effort, system: ActorSystem) -> Row:
    rounds = effort.times(20)

    def case(name: str, crowd: Crowd) -> Case:
        to = crowd.to[0]
        n = rounds * BURST
        return Case(name, n, lambda: bursts(to.tell_nowait, to.ask, rounds), crowd.handled)

    ours = await our_crowd(system, 1)
    theirs = classic_crowd(1)
    measured = await compare(effort, case("ours", ours), case("classic", theirs))
    await ours.stop()
    await theirs.stop()
    return speedup(TOPIC, "tell_nowait, async", measured, "ours", "classic", 1.2)


async def to_many(effort: Effort, system: ActorSystem) -> Row:
    actors = effort.size(1000, tiny=10)
    each = 100
    message = Get(1)

    async def all_told(to: list[Any]) -> None:
        for actor in to:
            tell = actor.tell_nowait
            for _ in range(each - 1):
                tell(message)
        for actor in to:
            await actor.ask(message)

    def case(name: str, crowd: Crowd) -> Case:
        return Case(name, actors * each, lambda: all_told(crowd.to), crowd.handled)

    ours = await our_crowd(system, actors)
    theirs = classic_crowd(actors)
    measured = await compare(effort, case("ours", ours), case("classic", theirs))
    await ours.stop()
    await theirs.stop()
    what = f"{actors:,} actors, {each} messages each, async"
    return speedup(TOPIC, what, measured, "ours", "classic", 1.6)
