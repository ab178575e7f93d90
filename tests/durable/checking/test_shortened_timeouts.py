"""`check` names a run that new code would put past its deadline, and no other overdue run."""

import asyncio
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any, Final
from unittest.mock import patch

import pytest
from durable.every_engine import on_engines
from format_6 import starting_in_format_6
from lives import Engine, as_main, life, outsider, process, simulated, slow

from effactor import Program, free_call, free_sleep, free_wait_for_signal, gather, race
from effactor.errors import RunStuck
from effactor.programs import free_patched

type Body = Program[Any, Any, Any]

SHIPPED: Final = free_wait_for_signal("shipped")
MANY_WAITS: Final = gather([free_wait_for_signal(f"part {number}") for number in range(30)])


async def named_runs(body: Body) -> list[str]:
    async with outsider(as_main(body)) as web:
        return list(await web.check())


@on_engines("sqlite", "postgres", "temporal")
async def test_check_names_a_run_that_is_past_its_shortened_timeout(engine: Engine) -> None:
    await engine.suspend(as_main(SHIPPED.timeout(3600)), at="signal 'shipped'")
    async with engine.outsider(as_main(SHIPPED.timeout(1800))) as web:
        assert await web.check() == {}
    async with engine.outsider(as_main(SHIPPED.timeout(0))) as web:
        errors = await web.check()
    assert "would time out at once: this code gives it a timeout of 0 s" in str(errors[engine.id])
    assert "free_patched" in errors[engine.id].reason


DEADLINES: Final[dict[str, Callable[[float], Body]]] = {
    "wait": SHIPPED.timeout,
    "step": free_call(slow, "", 1000).timeout,
    "earlier step": free_call(slow, "", 1).then(SHIPPED).timeout,
    "inner": lambda seconds: SHIPPED.timeout(seconds).timeout(500),
    "outer": lambda seconds: SHIPPED.timeout(500).timeout(seconds),
    "race with a sleep": lambda seconds: race(SHIPPED, free_sleep(seconds)),
    "more waits than a status lists": MANY_WAITS.timeout,
    "many timers": gather([SHIPPED.timeout(500)] * 30).timeout,
}


@pytest.mark.parametrize("kind", DEADLINES)
@simulated
async def test_a_deadline_is_named_only_if_the_run_has_waited_longer(kind: str) -> None:
    with_deadline = DEADLINES[kind]
    await life(with_deadline(48), 30)
    assert await named_runs(with_deadline(24)) == ["r"]
    assert await named_runs(with_deadline(36)) == []


@pytest.mark.parametrize("kind", DEADLINES)
@simulated
async def test_a_deadline_that_has_passed_in_a_downtime_is_not_named(kind: str) -> None:
    with_deadline = DEADLINES[kind]
    await life(with_deadline(48), 30)
    await asyncio.sleep(600)
    assert await named_runs(with_deadline(48)) == []
    assert await named_runs(with_deadline(60)) == []


@pytest.mark.parametrize("kind", ["wait", "more waits than a status lists", "many timers"])
@simulated
async def test_another_overdue_timer_does_not_hide_a_shortened_timeout(kind: str) -> None:
    def beside_a_sleep(seconds: float) -> Body:
        return gather([DEADLINES[kind](seconds), free_sleep(2).then(free_sleep(10))])

    await life(beside_a_sleep(48), 5)
    await asyncio.sleep(25)
    assert await named_runs(beside_a_sleep(24)) == ["r"]
    await asyncio.sleep(600)
    assert await named_runs(beside_a_sleep(48)) == []


@simulated
async def test_a_run_of_format_6_with_many_waits_is_named_too() -> None:
    with starting_in_format_6():
        await life(MANY_WAITS.timeout(48), 30)
    assert await named_runs(MANY_WAITS.timeout(24)) == ["r"]


@on_engines("temporal")
async def test_an_earlier_timer_hides_no_shortened_timeout_on_temporal(engine: Engine) -> None:
    def beside_a_sleep(seconds: float) -> Any:
        return as_main(gather([free_sleep(600), SHIPPED.timeout(seconds)]))

    await engine.suspend(beside_a_sleep(3600), at="signal 'shipped'")
    for seconds, hours, named in (1800, 0.75, [engine.id]), (3600, 2, []):
        async with engine.outsider(beside_a_sleep(seconds)) as web:
            later = datetime.now(UTC) + timedelta(hours=hours)
            with patch.object(web._system.world, "now", return_value=later):
                assert list(await web.check()) == named


@simulated
async def test_an_added_timeout_is_named_unless_it_is_behind_a_patch() -> None:
    await life(SHIPPED, 30)
    assert await named_runs(SHIPPED.timeout(24)) == ["r"]
    patched = free_patched("deadline").bind(lambda new: SHIPPED.timeout(24) if new else SHIPPED)
    assert await named_runs(patched) == []


@simulated
async def test_a_shortened_sleep_that_cancels_nothing_is_not_named() -> None:
    await life(race(SHIPPED, free_sleep(48).then(free_sleep(48))), 30)
    assert await named_runs(race(SHIPPED, free_sleep(24).then(free_sleep(48)))) == []


@pytest.mark.parametrize(("sent_after", "named"), [(20, []), (28, ["r"])])
@simulated
async def test_a_signal_in_the_inbox_saves_the_run_only_if_it_came_in_time(
    sent_after: float, named: list[str]
) -> None:
    await life(SHIPPED.timeout(48), sent_after)
    async with outsider() as web:
        await web.signal("r", "shipped")
    await asyncio.sleep(10)
    assert await named_runs(SHIPPED.timeout(24)) == named


@simulated
async def test_a_run_that_no_worker_has_begun_is_not_named() -> None:
    main = as_main(SHIPPED.timeout(24))
    async with outsider(main) as web:
        await web.start(main(), id="r")
        await asyncio.sleep(30)
        assert await web.check() == {}


@simulated
async def test_a_stuck_run_is_not_named_because_its_timeouts_restart() -> None:
    await life(SHIPPED.timeout(48), 5)
    async with process(as_main(free_sleep(1))) as durable:
        await durable.signal("r", "other")
        with pytest.raises(RunStuck):
            await durable.result("r")
    await asyncio.sleep(30)
    assert await named_runs(SHIPPED.timeout(24)) == []
