"""Of several signals that have arrived, the oldest wins a durable run's race."""

import asyncio
from collections.abc import Iterable
from typing import Any

import pytest
from durable.every_engine import on_every_engine
from format_6 import starting_in_format_6
from lives import Engine, as_main, outsider, process, simulated
from signal_races import ACTIONS, RACES, RIVALS, Job, jobs_until_stop, named

from effactor import Do, Program, free_call, free_sleep, free_wait_for_signal, gather, program, race
from effactor.programs import Again
from effactor_interpreters.durable.sql.inbox import SIGNALS_PER_READ, UNREAD_LIMIT


async def result_after(signals: Iterable[str], body: Program[Any, Any, Any]) -> Any:
    """Run *body* once the *signals* have arrived. A replay then has to agree with its result."""
    waiting = free_sleep(60).then(body).tap(lambda _: free_sleep(60))
    main = as_main(waiting)
    async with process(main) as durable:
        await durable.start(main(), id="r")
        for number, name in enumerate(signals):
            await durable.signal("r", name, number)
        return await durable.result("r")


@program
def decide(*, is_again: bool = False) -> Do[object, Any]:
    if not is_again:
        yield from free_wait_for_signal("go")
        return Again(decide(is_again=True))
    yield from free_wait_for_signal("ready")
    first = yield from race(named("approve"), named("reject"), named("escalate"))
    second = yield from race(named("approve"), named("reject"), named("escalate"))
    return [first, second]


@on_every_engine
async def test_the_oldest_signal_wins_also_after_again(engine: Engine) -> None:
    async with engine.process(decide) as durable:
        await durable.start(decide(), id=engine.id)
        for name in "escalate", "reject", "go", "approve", "ready":
            await durable.signal(engine.id, name)
        assert await durable.result(engine.id) == ["escalate", "reject"]


@pytest.mark.thorough
@pytest.mark.parametrize("kind", RACES)
@simulated
async def test_the_oldest_signal_wins_whatever_the_branches_look_like(kind: str) -> None:
    both = RACES[kind].bind(lambda first: RACES[kind].map(lambda second: first + second))
    for number, signals in enumerate(["ab", "ba", "xab", "xba", "abx"]):
        main = as_main(free_sleep(60).then(both).tap(lambda _: free_sleep(60)))
        async with process(main, path=f"{number}.db") as durable:
            await durable.start(main(), id="r")
            for name in signals:
                await durable.signal("r", name)
            assert await durable.result("r") == signals.replace("x", "")


@pytest.mark.parametrize("kind", RIVALS)
@pytest.mark.parametrize("keeps_waiting", [False, True])
@simulated
async def test_an_older_signal_of_another_name_lets_no_later_branch_act(
    kind: str, keeps_waiting: bool
) -> None:
    ACTIONS.clear()
    wait = named("cancel").then(named("absent")) if keeps_waiting else named("cancel")
    winner = await result_after(["other", "cancel"], race(wait, RIVALS[kind]))
    assert winner == ("acted" if keeps_waiting else "cancel")
    assert keeps_waiting or ACTIONS == []


@simulated
async def test_a_loser_that_waits_for_the_same_name_leaves_the_next_signal() -> None:
    wait = free_wait_for_signal("a")
    assert await result_after("aa", race(gather([wait]), gather([wait])).then(wait)) == 1


@simulated
async def test_a_signal_of_the_wrong_type_gives_its_name_no_precedence() -> None:
    main = as_main(free_sleep(60).then(race(free_wait_for_signal("a", int), named("b"))))
    async with process(main) as durable:
        await durable.start(main(), id="r")
        await durable.signal("r", "a", "no number")
        await durable.signal("r", "b")
        await durable.signal("r", "a", 1)
        assert await durable.result("r") == "b"


@simulated
async def test_the_oldest_signal_wins_before_a_later_branch_starts() -> None:
    cleanups: list[str] = []
    charge = free_call(asyncio.sleep, 1).on_error(free_call(cleanups.append, "refund"))
    assert await result_after(["cancel", "other"], race(named("cancel"), charge)) == "cancel"
    assert cleanups == []


@pytest.mark.parametrize("jobs", [UNREAD_LIMIT + 1, 3 * SIGNALS_PER_READ])
@pytest.mark.parametrize("work", [None, free_call(int), free_sleep(60)], ids=repr)
@simulated
async def test_a_signal_does_not_overtake_a_backlog_in_the_inbox(jobs: int, work: Job) -> None:
    signals = [*["job"] * jobs, "stop", "job"]
    assert await result_after(signals, jobs_until_stop(work)) == list(range(jobs))


@on_every_engine
async def test_a_backlog_that_nobody_reads_does_not_hold_up_a_race(engine: Engine) -> None:
    main = as_main(named("go").then(race(named("a"), named("b"))))
    async with engine.process(main) as durable:
        await durable.start(main(), id=engine.id)
        for name in *["job"] * (UNREAD_LIMIT + 1), "b", "a", "go":
            await durable.signal(engine.id, name)
        assert await durable.result(engine.id) == "b"


@pytest.mark.parametrize("older", [1, UNREAD_LIMIT + 1])
@simulated
async def test_in_a_run_of_format_6_the_first_branch_wins(older: int) -> None:
    with starting_in_format_6():
        assert await result_after("b" * older + "a", race(named("a"), named("b"))) == "a"


@simulated
async def test_a_new_run_receives_the_signals_in_its_inbox_in_order() -> None:
    main = as_main(race(named("a"), named("b")))
    async with outsider(main) as web:
        await web.start(main(), id="r")
        await web.signal("r", "b")
        await web.signal("r", "a")
    async with process(main) as durable:
        assert await durable.result("r") == "b"
