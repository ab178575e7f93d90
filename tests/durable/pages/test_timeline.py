"""The rows and the axis of a run, and `Durable.history`."""

import asyncio
import math
import sys
from typing import Any

import pytest
from IPython.core.formatters import DisplayFormatter
from ui_clients import Ledger, bill, text_of

from effactor import (
    ActorSystem,
    Do,
    Program,
    free_call,
    free_sleep,
    free_wait_for_signal,
    gather,
    program,
)
from effactor.durable import Durable, RunHistory
from effactor.errors import RunStuck
from effactor.interpreters import simulate
from effactor.programs import free_cron
from effactor_interpreters.durable.interpreter import sql_engine_of
from effactor_interpreters.durable.pages import one_run
from effactor_interpreters.durable.pages.timeline import TimelineRow, fold, place
from effactor_interpreters.durable.pages.times import duration_text
from effactor_interpreters.durable.records.events import JournalEntry, Reaction

DAY = 86_400


@pytest.mark.parametrize(
    ("seconds", "text"),
    [
        (-1, "0 ms"),
        (0.0204, "20 ms"),
        (0.9996, "1 s"),
        (2.54, "2.5 s"),
        (59.4, "59 s"),
        (59.6, "1 min"),
        (107, "1 min 47 s"),
        (3_599, "1 h"),
        (13.4 * 3_600, "13 h"),
        (1.6 * DAY, "1 d 14 h"),
        (math.inf, "2932897 d"),
    ],
)
def test_a_duration_has_at_most_two_units(seconds: float, text: str) -> None:
    assert duration_text(seconds) == text


def test_a_duration_with_one_unit_drops_the_smaller_unit() -> None:
    assert duration_text(107, one_unit=True) == "1 min"


def test_a_gap_is_as_wide_as_its_logarithm_and_shaded_from_two_seconds() -> None:
    rows = [TimelineRow("call", "", 0, 1.9), TimelineRow("timer", "", 1.9, 1.9 + DAY)]
    [gap] = place(rows, 0)
    assert gap.seconds == DAY
    assert math.isclose(gap.x, rows[0].width)
    assert math.isclose(rows[1].width / rows[0].width, math.log1p(DAY / 0.02) / math.log1p(95))
    assert math.isclose(rows[1].x + rows[1].width, 100)


@pytest.mark.parametrize(
    ("names", "shown"),
    [
        ("ababab", "a b a b a b"),
        ("xababababy", "x a b 2 more repetitions a b y"),
        ("aaaaaaa", "a 5 more repetitions a"),
    ],
)
def test_of_four_repetitions_the_first_and_the_last_are_shown(names: str, shown: str) -> None:
    rows = [TimelineRow("call", name, n, n + 1) for n, name in enumerate(names)]
    folded = fold(rows)
    assert " ".join(row.name for row in folded) == shown
    assert [row for outer in folded for row in outer.folded or [outer]] == rows


async def work(seconds: float) -> float:
    await asyncio.sleep(seconds)
    return seconds


@program
def order() -> Do[None, Any]:
    yield from gather([free_call(work, 3), free_call(work, 0.25)])
    yield from free_call(work, 60).timeout(5).or_else(free_sleep(DAY))
    yield from free_wait_for_signal("paid")
    yield from free_wait_for_signal("shipped").timeout(30 * DAY)


def history_of(call: Program[Any, Any]) -> RunHistory:
    async def scenario() -> RunHistory:
        async with ActorSystem() as system, Durable(system, "shop.db", [order]) as durable:
            await durable.start(call, id="order-7")
            await asyncio.sleep(3 * DAY + 8)
            await durable.signal("order-7", "paid", 450)
            await asyncio.sleep(3_600)
            return await durable.history("order-7")

    run = simulate(scenario, jitter=0)
    assert run.value is not None, run.error
    return run.value


def test_a_repeated_step_lasts_from_the_resume() -> None:
    ledger = Ledger()

    async def scenario() -> RunHistory:
        async with (
            ActorSystem() as system,
            Durable(system, "shop.db", [bill], shared={"ledger": ledger}) as durable,
        ):
            with pytest.raises(RunStuck):
                await durable.run(bill(ledger, "a", refunds=False), id="a")
            await asyncio.sleep(3 * DAY)
            ledger.is_up = True
            await durable.resume("a")
            await durable.result("a")
            return await durable.history("a")

    history = str(simulate(scenario, jitter=0).value)
    assert "has raised, and was resumed" in history
    assert " 0 ms  call ledger.book -> 'booked'" in history


async def crash() -> None:
    raise ConnectionError


@program
def refunded() -> Do[None]:
    yield from free_call(crash).ensure(free_call(work, 2).then(free_call(work, 3)))


@pytest.mark.parametrize("verb", ["cancel", "fail"])
def test_the_cleanup_of_a_stuck_run_lasts_from_the_request_of_the_operator(verb: str) -> None:
    async def scenario() -> RunHistory:
        async with ActorSystem() as system, Durable(system, "shop.db", [refunded]) as durable:
            with pytest.raises(RunStuck):
                await durable.run(refunded(), id="a")
            await asyncio.sleep(600)
            await getattr(durable, verb)("a")
            await asyncio.sleep(60)
            return await durable.history("a")

    history = str(simulate(scenario, jitter=0).value)
    history = history.replace(" (cleanup)", "")
    assert " 2 s  call work -> 2" in history
    assert " 3 s  call work -> 3" in history
    assert " min " not in history


def test_each_step_and_wait_lasts_from_its_own_beginning() -> None:
    assert str(history_of(order())).splitlines() == [
        "order-7: order()",
        "    1     250 ms  call work -> 0.25",
        "    2        3 s  call work -> 3",
        "    3        5 s  timeout",
        "             5 s  call work -> cancelled before its end",
        "    5        1 d  timer",
        "    6        2 d  signal paid -> 450",
        "             1 h  signal shipped -> waiting",
        "             1 h  timer -> waiting",
        "running",
    ]


def test_a_row_has_its_beginning_also_if_that_is_on_an_earlier_page(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(one_run, "EVENTS_PER_PAGE", 5)
    assert str(history_of(order())).splitlines()[1:3] == [
        "2 earlier events are not shown",
        "    2        3 s  call work -> 3",
    ]


@pytest.mark.search
def test_a_notebook_gets_the_timeline() -> None:
    formatter: Any = DisplayFormatter()
    picture = formatter.format(history_of(order()))[0]["text/html"]
    assert "6 signal paid 450 2 d" in text_of(picture)


def test_without_jinja_a_notebook_gets_the_text(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "jinja2", None)
    assert history_of(order())._repr_html_() is None


@program
def hourly() -> Do[None]:
    yield from free_cron("0 * * * *")


def test_the_sleep_of_a_schedule_differs_from_others_only_in_what_a_replay_ignores() -> None:
    async def scenario() -> list[JournalEntry]:
        async with ActorSystem() as system, Durable(system, "shop.db", [hourly]) as durable:
            await durable.run(hourly(), id="a")
            start = (await sql_engine_of("", durable).events("a")).events[0]
            return list(Reaction.loads(start.reaction).begun.values())

    [entry] = simulate(scenario).value or []
    assert entry.arguments == {"cron": "0 * * * * UTC"}
    assert (entry.kind, entry.name, entry.digest) == ("sleep", "sleep", "")
