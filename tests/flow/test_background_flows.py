"""What runs beside a flow never changes its answer, is awaited, and fails into the log."""

import logging
import math
from typing import Any

import pytest
from flow.workers import Job, log, run
from worlds import World

from effactor.errors import Timeout
from effactor.flow import Continue, Done, Flow, agent, loop, pure, race

a = agent(Job("a"))
b = agent(Job("b", 1))
side = agent(Job("side", 3))
hangs = agent(Job("hangs", math.inf))
fails = agent(Job("fails", error=ValueError("boom")))


def test_a_side_runs_beside_the_rest_and_the_flow_ends_after_it(world: World) -> None:
    assert run(world, a.notify(side).flat_map(b).map(str.upper), least=3) == "B(A(X))"
    assert log == ["a begins", "a ends", *log[2:4], "b ends", "side ends"]
    assert sorted(log[2:4]) == ["b begins", "side begins"]


def test_some_outputs_are_diverted(world: World) -> None:
    async def is_long(text: str) -> bool:
        return len(text) > 4

    flow = a.divert_to(side, is_long)
    assert run(world, flow, "x") == "a(x)"
    assert log == ["a begins", "a ends"]
    assert run(world, flow, "xx", least=3) == "a(xx)"
    assert log[-1] == "side ends"


def test_its_failure_is_logged_and_touches_nobody(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    with caplog.at_level(logging.ERROR, logger="effactor"):
        assert run(world, a.notify(fails).flat_map(b), least=1) == "b(a(x))"
    [record] = caplog.records
    assert "failed in the background: ValueError('boom')" in record.getMessage()


def test_it_is_awaited_also_if_the_flow_fails(world: World) -> None:
    with pytest.raises(ValueError, match="boom"):
        run(world, a.notify(side).flat_map(fails), least=3)
    assert log[-1] == "side ends"


def test_the_winner_of_a_race_does_not_wait_for_it_and_a_loser_cannot_take_it_back(
    world: World,
) -> None:
    flow = race(a.notify(side), b).flat_map(agent(Job("next", 1)))
    assert run(world, flow, least=3) == "next(a(x))"
    assert log[-1] == "side ends"
    assert run(world, race(a.notify(side).flat_map(hangs), b), least=3) == "b(x)"
    assert log[-1] == "side ends"


@pytest.mark.parametrize(("inner", "outer"), [(2, 10), (10, 2)])
def test_the_shortest_timeout_around_it_is_for_it_too_from_its_start(
    world: World, caplog: pytest.LogCaptureFixture, inner: float, outer: float
) -> None:
    flow = b.notify(hangs).timeout(inner).flat_map(a).timeout(outer)
    with caplog.at_level(logging.ERROR, logger="effactor"):
        assert run(world, flow, least=3) == "a(b(x))"
    assert log[-1] == "hangs is interrupted"
    assert "failed in the background: Timeout(2, " in caplog.text


def test_an_interrupt_of_the_whole_flow_ends_it(world: World) -> None:
    def within_a_program(text: str) -> Any:
        return a.notify(hangs).to_program(text).timeout(2)

    with pytest.raises(Timeout):
        run(world, pure(within_a_program), least=2)
    assert log[-1] == "hangs is interrupted"


def test_a_flow_that_a_function_makes_may_send_something_too(world: World) -> None:
    def onward(_text: str) -> Flow[Any, Any]:
        return a.notify(side)

    assert run(world, a.flat_map(onward).flat_map(b), least=3) == "b(a(a(x)))"
    assert log.index("b ends") < log.index("side ends")


@pytest.mark.search
def test_a_side_may_have_sides_and_a_loop_many(world: World) -> None:
    assert run(world, a.notify(b.notify(b.notify(b))), least=3) == "a(x)"
    assert log.count("b ends") == 3

    def count(n: int) -> Continue[int] | Done[int]:
        return Continue(n + 1) if n < 99 else Done(n)

    assert run(world, loop(pure(count).notify(b), max_iter=100), 0, least=1) == 99
    assert log.count("b ends") == 100
