"""Random races of signals, in a loop: each reads the oldest signal for which a branch waits."""

from typing import Any, Final, NamedTuple

import pytest
from effort import scaled
from hypothesis import given, settings
from hypothesis import strategies as st
from lives import as_main, process

from effactor import (
    ActorSystem,
    Do,
    Program,
    free_call,
    free_sleep,
    free_wait_for_signal,
    gather,
    program,
    race,
)
from effactor.interpreters import simulate
from effactor.programs import first_success
from effactor_interpreters.durable.sql.inbox import SIGNALS_PER_READ, UNREAD_LIMIT

pytestmark = pytest.mark.search

NAMES: Final = st.sampled_from("abcd")
NEVER: Final = 1e7  # seconds that no race takes


class Branch(NamedTuple):
    """A wait for the signal *kind*, or a combinator around *parts*."""

    kind: str
    parts: tuple[Branch, ...] = ()

    def names(self) -> set[str]:
        return {name for part in self.parts for name in part.names()} or {self.kind}

    def program(self) -> Program[int, Any]:
        parts = [part.program() for part in self.parts]
        match self.kind:
            case "race":
                return race(*parts)
            case "first_success":
                return first_success(*parts)
            case "timeout":
                return race(*parts).timeout(NEVER)
            case "gather":
                return gather([race(*parts)]).map(sum)
            case name:
                return free_wait_for_signal(name)


def _combined(branches: st.SearchStrategy[Branch]) -> st.SearchStrategy[Branch]:
    kinds = st.sampled_from(["race", "first_success", "timeout", "gather"])
    return st.builds(Branch, kinds, st.lists(branches, min_size=1, max_size=3).map(tuple))


WAITS: Final = NAMES.map(Branch)
RACES: Final = _combined(WAITS | _combined(WAITS | _combined(WAITS)))
BURSTS: Final = st.tuples(NAMES, st.sampled_from([1, 1, 2, UNREAD_LIMIT + 1, SIGNALS_PER_READ + 1]))
PAUSES: Final = st.sampled_from([free_call(int), free_sleep(60), gather([])])


@program
def in_turn(races: list[Branch], pause: Program[object, Any]) -> Do[list[int], Any]:
    yield from free_sleep(60)
    numbers: list[int] = []
    for branch in races:
        numbers.append((yield from branch.program()))
        yield from pause
    yield from free_sleep(60)
    return numbers


@settings(max_examples=scaled(10), deadline=None)
@given(st.lists(RACES, min_size=1, max_size=3), st.lists(BURSTS, min_size=2, max_size=5), PAUSES)
def test_each_race_reads_the_oldest_of_its_signals(
    races: list[Branch], bursts: list[tuple[str, int]], pause: Program[object, Any]
) -> None:
    signals = dict(enumerate(name for name, size in bursts for _ in range(size)))
    unread = dict(signals)
    served: list[Branch] = []
    expected: list[int] = []
    for branch in races * 12:
        numbers = [number for number, name in unread.items() if name in branch.names()]
        if numbers:
            del unread[numbers[0]]
            served.append(branch)
            expected.append(numbers[0])

    async def scenario() -> None:
        async with ActorSystem() as system:
            for number, name in signals.items():
                await system.signal(name, number)
            assert await system.run_free(in_turn(served, pause)) == expected
        main = as_main(in_turn(served, pause))
        async with process(main) as durable:
            await durable.start(main(), id="r")
            for number, name in signals.items():
                await durable.signal("r", name, number)
            assert await durable.result("r") == expected

    ended = simulate(scenario, jitter=0, max_delay=0)
    if ended.error is not None:
        raise ended.error
