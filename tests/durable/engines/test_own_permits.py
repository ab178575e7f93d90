"""A run that may be waiting for its own permit logs one warning, and has a reason in its status."""

import asyncio
import logging
from collections.abc import Callable, Generator
from contextlib import contextmanager
from logging.handlers import BufferingHandler
from typing import Any

import pytest
from durable.every_engine import on_engines, on_every_engine
from lives import Engine, ticking, waits
from waiting import until

from effactor import (
    Do,
    Program,
    free_run_child,
    free_start,
    free_wait_for_signal,
    gather,
    program,
    pure,
    race,
)
from effactor.coordination import Limit
from effactor.durable import Durable
from effactor.interpreters import Simulation, simulate
from effactor.programs import Again
from effactor_interpreters.durable.machine import own_permits
from effactor_interpreters.durable.machine.own_permits import HeldTickets
from effactor_interpreters.durable.sql import children

DESK = Limit("desk", 1)
PAIR = Limit("pair", 2)
AT_DESK = "permit of Limit 'desk'"


@contextmanager
def logged() -> Generator[Callable[[], list[str]]]:
    """Yield a function that lists the warnings about permits so far."""
    handler = BufferingHandler(capacity=1000)
    logger = logging.getLogger("effactor.durable")
    logger.addHandler(handler)
    try:
        yield lambda: [text for each in handler.buffer if "permit" in (text := each.getMessage())]
    finally:
        logger.removeHandler(handler)


async def reason_of(durable: Durable, run: str) -> str:
    return (await durable.status(run)).reason


@program
def sit_down() -> Do[None]:
    yield from DESK.with_permit(pure(None))


@program
def sit_down_twice() -> Do[None]:
    inner = race(gather([sit_down(), sit_down()]), free_wait_for_signal("give up"))
    yield from DESK.with_permit(inner.then(free_wait_for_signal("leave")))


@on_every_engine
async def test_a_nested_wait_has_one_warning_and_a_reason_until_it_ends(engine: Engine) -> None:
    with logged() as warnings:
        async with engine.process(sit_down_twice) as durable:
            await durable.start(sit_down_twice(), id=engine.id)

            # If one branch had not queued yet, the next process would queue it and warn as well.
            async def have_both_queued() -> bool:
                return (await durable.status(engine.id)).waits.count(AT_DESK) == 2

            await until(have_both_queued)
        async with engine.process(sit_down_twice) as durable:
            status = await durable.status(engine.id)
            [listed] = await durable.runs()
            await durable.signal(engine.id, "give up")
            await waits(durable, engine.id, "signal 'leave'")
            assert await reason_of(durable, engine.id) == ""
    assert status.state == "running"
    assert "may wait for its own permit, because it enters the Limit 'desk'" in status.reason
    assert listed.reason == status.reason
    [warning] = warnings()
    assert status.reason in warning
    assert " at test_own_permits.py:" in warning


@program
def descend(run: str, levels: int, *, is_new: bool = True) -> Do[Again | None, Any]:
    if is_new:
        return Again(descend(run, levels, is_new=False))
    if levels:
        yield from free_run_child(descend(run, levels - 1), id=f"{run}-{levels - 1}")
    else:
        yield from race(gather([sit_down(), sit_down()]), free_wait_for_signal("give up"))
        yield from free_wait_for_signal("leave")
    return None


@program
def hold_and_descend(run: str, levels: int) -> Do[None, Any]:
    yield from DESK.with_permit(free_run_child(descend(run, levels), id=f"{run}-{levels}"))


async def check_descendant(engine: Engine, levels: int) -> None:
    last = f"{engine.id}-0"
    with logged() as warnings:
        async with engine.process(hold_and_descend, descend) as durable:
            await durable.start(hold_and_descend(engine.id, levels), id=engine.id)
            await waits(durable, last, AT_DESK)
            reason = await reason_of(durable, last)
            assert await reason_of(durable, engine.id) == ""
            await durable.signal(last, "give up")
            await waits(durable, last, "signal 'leave'")
            assert await reason_of(durable, last) == ""
    assert (
        f"all permits of the Limit 'desk' are held by runs that await it: '{engine.id}'" in reason
    )
    [warning] = warnings()
    assert reason in warning
    assert f"the run '{last}'" in warning
    if "store" not in engine.options:
        assert " at test_own_permits.py:" in warning


@on_every_engine
async def test_a_child_that_waits_for_the_permit_of_its_parent_says_so(engine: Engine) -> None:
    await check_descendant(engine, 0)


@on_every_engine
async def test_a_grandchild_that_waits_for_the_permit_of_an_ancestor_says_so(
    engine: Engine,
) -> None:
    await check_descendant(engine, 1)


@program
def hold_one_of_two(run: str, levels: int) -> Do[None, Any]:
    below: Program[Any, Any] = free_wait_for_signal("leave")
    if levels:
        below = free_run_child(hold_one_of_two(run, levels - 1), id=f"{run}-{levels - 1}")
    yield from PAIR.with_permit(below)


@on_every_engine
async def test_the_permits_of_all_ancestors_are_added_up(engine: Engine) -> None:
    with logged() as warnings:
        async with engine.process(hold_one_of_two) as durable:
            await durable.start(hold_one_of_two(engine.id, 2), id=engine.id)
            await waits(durable, f"{engine.id}-0", "permit of Limit 'pair'")
            reason = await reason_of(durable, f"{engine.id}-0")
    assert f"'{engine.id}', '{engine.id}-1'" in reason
    assert len(warnings()) == 1


@on_every_engine
async def test_a_child_that_also_waits_for_a_stranger_has_no_warning(engine: Engine) -> None:
    with logged() as warnings:
        async with engine.process(hold_one_of_two) as durable:
            await durable.start(hold_one_of_two("", 0), id="stranger")
            await waits(durable, "stranger", "signal 'leave'")
            await durable.start(hold_one_of_two(engine.id, 1), id=engine.id)
            await waits(durable, f"{engine.id}-0", "permit of Limit 'pair'")
            assert await reason_of(durable, f"{engine.id}-0") == ""
    assert warnings() == []


@program
def hold_and_start(run: str) -> Do[None, Any]:
    yield from DESK.with_permit(free_start(sit_down(), id=run).then(free_wait_for_signal("leave")))


@on_every_engine
async def test_a_run_that_nobody_awaits_has_no_warning(engine: Engine) -> None:
    with logged() as warnings:
        async with engine.process(hold_and_start, sit_down) as durable:
            await durable.start(hold_and_start("started"), id=engine.id)
            await waits(durable, "started", AT_DESK)
            assert await reason_of(durable, "started") == ""
    assert warnings() == []


@program
def take_turns() -> Do[None]:
    yield from sit_down()
    yield from PAIR.with_permit(sit_down())
    rate = Limit("rate", 5, per=1)
    yield from rate.with_permit(rate.with_permit(pure(None)))
    yield from gather([DESK.with_permit(free_wait_for_signal("leave")) for _ in range(2)])


@on_every_engine
async def test_branches_that_wait_for_each_other_have_no_warning(engine: Engine) -> None:
    with logged() as warnings:
        async with engine.process(take_turns) as durable:
            await durable.start(take_turns(), id=engine.id)
            await waits(durable, engine.id, "signal 'leave'")
            await waits(durable, engine.id, AT_DESK)
            assert await reason_of(durable, engine.id) == ""
    assert warnings() == []


@program
def take_both() -> Do[None]:
    for _ in range(2):
        yield from PAIR.with_permit(PAIR.with_permit(free_wait_for_signal("leave")))


@on_engines("simulated")
async def test_nesting_with_a_free_permit_has_a_warning_but_no_reason(engine: Engine) -> None:
    with logged() as warnings:
        async with engine.process(take_both) as durable:
            await durable.start(take_both(), id=engine.id)
            await waits(durable, engine.id, "signal 'leave'")
            assert await reason_of(durable, engine.id) == ""
            await asyncio.gather(*(durable.signal(engine.id, "leave") for _ in range(2)))
            await ticking(durable.result(engine.id))
    assert len(warnings()) == 1


@on_every_engine
async def test_each_run_has_its_own_warning(engine: Engine) -> None:
    @program
    def nest(desk: str) -> Do[None]:
        yield from Limit(desk, 1).with_permit(Limit(desk, 1).with_permit(pure(None)))

    with logged() as warnings:
        async with engine.process(nest) as durable:
            for run in ("a", "b"):
                await durable.start(nest(run), id=run)
                await waits(durable, run, f"permit of Limit '{run}'")
            await until(lambda: len(warnings()) == 2)
        assert (await durable.status("a")).state == "running"


def test_a_child_that_gets_its_permit_at_once_costs_no_query(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(children, "_READ_ANCESTORS", "no SQL")
    monkeypatch.setattr(own_permits, "_HELD", "no SQL")

    @program
    def main() -> Do[None, Any]:
        yield from PAIR.with_permit(free_run_child(sit_down()))

    async def scenario(sim: Simulation) -> None:
        async with Durable(sim.system, "runs.db", [main, sit_down]) as durable:
            await durable.run(main(), id="r")

    assert simulate(scenario).error is None


@pytest.mark.parametrize(
    ("held", "asked", "is_inside"),
    [
        ("r/s/2", "r/s/3", True),
        ("r/s/2", "r/s/10.1.0", True),
        ("r/s/2.1.0", "r/s/2.1.4.0.0", True),
        ("r/s/2", "r/s/2", False),
        ("r/s/2", "r/s/1.0.5", False),  # a fork from before the permit
        ("r/s/2.0.0", "r/s/2.1.1", False),  # a sibling
        ("r/s/2.0.0", "r/s/3", False),  # the permit is held by a fork
        ("r/s/2", "other/s/3", False),
        ("r/s/abc.0.1", "r/s/abc.0.2", True),  # a deep position begins with a hash
    ],
)
def test_positions_tell_whether_a_ticket_is_inside_of_another(
    held: str, asked: str, is_inside: bool
) -> None:
    tickets = HeldTickets()
    tickets.add("desk", held)
    assert tickets.encloses("desk", asked) is is_inside
    assert not tickets.encloses("door", asked)
    tickets.remove("desk", held)
    assert not tickets.encloses("desk", asked)
