"""`restart` and `result` on SQL, in virtual time. `test_engines.py` repeats the main cases."""

from __future__ import annotations

import asyncio
import traceback
from typing import Any

import pytest
from lives import DAY, Book, Note, Read, as_main, events_of, life, outsider, process, simulated

from effactor import (
    AskTimeout,
    Do,
    Program,
    SendOptions,
    Succeeded,
    Timeout,
    fail,
    free_ask,
    free_call,
    free_signal,
    free_sleep,
    free_uuid,
    gather,
    program,
    pure,
    virtual,
)
from effactor.errors import AskLost, RunStuck
from effactor.programs import step_key


class Provider:
    """Acts once for each key, and repeats its first answer, also if that was an error."""

    def __init__(self, *down: str) -> None:
        self.down = set(down)
        self.calls: list[str] = []
        self.effects: list[str] = []
        self._has_failed: dict[str, bool] = {}

    async def act(self, what: str, seconds: float = 0) -> str:
        self.calls.append(what)
        key = step_key()
        if key not in self._has_failed:
            self._has_failed[key] = what in self.down
            if what not in self.down:
                self.effects.append(what)
        await asyncio.sleep(seconds)
        if self._has_failed[key]:
            raise ConnectionError(what)
        return what

    def step(self, what: str, seconds: float = 0) -> Program[str]:
        return free_call(self.act, what, seconds)


async def failed(body: Program[Any, Any, Any], error: type[Exception] = ConnectionError) -> None:
    with pytest.raises(error):
        await life(body)


async def restarted(body: Program[Any, Any, Any], at: int | None = None) -> Any:
    """Restart the run from another process, and return its result under this code."""
    async with outsider() as other:
        await other.restart("r", at)
    return await life(body)


@simulated
async def test_a_restart_repeats_only_the_failed_step_and_gives_it_a_new_key() -> None:
    provider = Provider("book")
    body = provider.step("charge").then(provider.step("book")).then(provider.step("ship"))
    await failed(body)
    with pytest.raises(ConnectionError):
        await restarted(body)  # too early
    provider.down.clear()
    assert await restarted(body) == "ship"
    assert provider.calls == ["charge", "book", "book", "book", "ship"]


@simulated
async def test_a_run_can_be_replayed_after_its_restart() -> None:
    provider = Provider("book")
    body = provider.step("book", 5).then(free_sleep(DAY))
    await failed(body)
    provider.down.clear()
    async with outsider() as other:
        await other.restart("r")
    for seconds in 1, 60, None:
        await life(body, seconds)
    assert provider.effects == ["book"]


@simulated
async def test_mended_code_may_change_the_failed_step_but_no_earlier_one() -> None:
    provider = Provider("wrong")
    await failed(provider.step("charge").then(provider.step("wrong")))
    with pytest.raises(RunStuck, match="its journal has"):
        await restarted(provider.step("other").then(provider.step("right")))
    await life(provider.step("charge").then(gather([provider.step("a"), provider.step("b")])))
    assert sorted(provider.effects) == ["a", "b", "charge"]


@simulated
async def test_a_restart_keeps_earlier_draws() -> None:
    provider = Provider("book")
    drawn: list[object] = []
    draw = free_uuid().map(drawn.append)
    body = draw.then(provider.step("book"))
    await failed(body)
    provider.down.clear()
    await restarted(body)
    assert drawn[0] == drawn[1]


def saga(provider: Provider, style: str) -> Program[Any, Any]:
    ship = provider.step("ship").refine(ConnectionError)
    refund = provider.step("refund")

    @program
    def by_except() -> Do[Any, Any]:
        try:
            if style == "typo" and provider.down:
                raise ConnectionError("in the body")
            return (yield from ship)
        except ConnectionError:
            yield from provider.step("refund")
            raise

    def by_lash(_: object) -> Program[Any, Any]:
        return refund.then(fail(ConnectionError("a new error")))

    rest = ship.lash(by_lash) if style == "lash" else by_except()
    return provider.step("charge").then(rest)


@pytest.mark.parametrize("style", ["except", "lash", "typo"])
@simulated
async def test_a_restart_refuses_to_pass_a_compensation_unless_at_says_so(style: str) -> None:
    provider = Provider("ship")
    await failed(saga(provider, style))
    provider.down.clear()
    with pytest.raises(ValueError, match=r"at event 2, and has then performed `call .*'refund'"):
        await restarted(saga(provider, style))
    assert await restarted(saga(provider, style), at=1) == "ship"
    assert provider.effects == ["charge", "refund", "charge", "ship"]
    async with outsider() as other:
        assert "'refund'" in (await events_of(other))[1].what


@simulated
async def test_at_repeats_each_later_step_of_a_gather() -> None:
    provider = Provider("car")
    booking = gather([provider.step("hotel", 1), provider.step("flight", 2)])
    body = booking.then(provider.step("car").ensure(provider.step("undo")))
    await failed(body)
    provider.down.clear()
    await restarted(body, at=1)
    assert sorted(provider.effects) == ["car", *["flight"] * 2, *["hotel"] * 2, *["undo"] * 2]


@pytest.mark.parametrize(("at", "notes"), [(None, ["charge"]), (1, ["charge", "charge"])])
@simulated
async def test_a_step_that_at_repeats_gets_a_new_id_from_the_draw_before_it(
    at: int | None, notes: list[str]
) -> None:
    provider = Provider("ship")
    book = virtual(Book, "b")

    def charge(once: object) -> Program[int, Any]:
        return free_ask(book, Note("charge"), options=SendOptions(id=str(once)))

    body = free_uuid().bind(charge).then(provider.step("ship")).then(free_sleep(DAY))
    await failed(body)
    provider.down.clear()
    async with outsider() as other:
        await other.restart("r", at)
    await life(body, 60)
    assert await life(body.then(free_ask(book, Read()))) == notes


@simulated
async def test_the_end_as_at_repeats_no_step() -> None:
    provider = Provider("coupon")
    before = provider.step("coupon").exit().then(provider.step("charge"))
    await failed(before.then(fail(KeyError("address"))), KeyError)
    with pytest.raises(ValueError, match=r"at=3 repeats none.*succeeded `.*'charge'.*\(at=2\)"):
        await restarted(before)
    assert await restarted(before, at=3) == "charge"
    assert provider.calls == ["coupon", "charge"]


@simulated
async def test_the_failure_is_the_timeout_whose_error_has_ended_the_run() -> None:
    provider = Provider()
    cleanup = free_signal("never").timeout(1).attempt()
    await failed(provider.step("charge", 9).timeout(5).ensure(cleanup), Timeout)
    assert await restarted(provider.step("charge", 9).timeout(10).then(pure("ok"))) == "ok"


@simulated
async def test_a_sibling_that_has_failed_too_gets_a_new_key() -> None:
    provider = Provider("a", "b")
    body = gather([provider.step("a", 1).ensure(free_sleep(5)), provider.step("b", 2).exit()])
    await failed(body)
    provider.down.clear()
    assert await restarted(body) == ["a", Succeeded("b")]


@simulated
async def test_a_call_that_has_lost_its_ask_keeps_its_key() -> None:
    keys: list[str] = []

    def forward() -> None:
        keys.append(step_key())
        if len(keys) == 1:
            raise AskLost("/card", "charge")

    await failed(free_call(forward), AskLost)
    await restarted(free_call(forward))
    assert keys[0] == keys[1]


@simulated
async def test_a_restart_gives_later_draws_a_new_seed() -> None:
    provider = Provider("ship")
    drawn: list[object] = []
    body = provider.step("charge").then(free_uuid().map(drawn.append)).then(provider.step("ship"))
    await failed(body)
    provider.down.clear()
    await restarted(body, at=1)
    assert drawn[0] != drawn[1]


@pytest.mark.parametrize("style", ["except", "typo"])
@simulated
async def test_the_event_of_a_refusal_continues_from_the_failure(style: str) -> None:
    provider = Provider("ship")
    await failed(saga(provider, style))
    provider.down.clear()
    assert await restarted(saga(provider, style), at=2) == "ship"
    assert provider.effects == ["charge", "refund", "ship"]


@simulated
async def test_a_restart_continues_a_compensation_that_has_failed() -> None:
    provider = Provider("ship", "refund")
    await failed(saga(provider, "except"))
    provider.down.clear()
    with pytest.raises(ConnectionError, match="ship"):
        await restarted(saga(provider, "except"))
    assert provider.effects == ["charge", "refund"]


@simulated
async def test_a_defect_of_the_body_repeats_no_step_although_an_earlier_one_has_failed() -> None:
    provider = Provider("optional")
    before = provider.step("optional").exit().then(provider.step("charge"))
    await failed(before.map(int), ValueError)
    assert await restarted(before.then(provider.step("ship"))) == "ship"
    assert provider.calls == ["optional", "charge", "ship"]


@simulated
async def test_a_sibling_in_flight_keeps_its_key_and_one_that_has_succeeded_its_outcome() -> None:
    provider = Provider("book")
    late = provider.step("book", 2).ensure(free_sleep(2))
    body = gather([late, provider.step("done", 3), provider.step("in flight", 9)])
    await failed(body)
    provider.down.clear()
    assert await restarted(body) == ["book", "done", "in flight"]
    assert sorted(provider.effects) == ["book", "done", "in flight"]
    assert provider.calls.count("done") == 1


@simulated
async def test_a_step_that_has_timed_out_keeps_its_key_and_its_timeout_begins_anew() -> None:
    provider = Provider()
    await failed(provider.step("charge", 9).timeout(5), Timeout)
    await asyncio.sleep(DAY)
    assert await restarted(provider.step("charge", 9).timeout(10)) == "charge"
    assert provider.effects == ["charge"]


@simulated
async def test_an_ask_that_has_timed_out_changes_its_actor_once() -> None:
    book = virtual(Book, "b")
    read = free_sleep(20).then(free_ask(book, Read()))
    main = as_main(free_ask(book, Note("a", 9), timeout=5))
    async with process(main) as durable:
        with pytest.raises(AskTimeout):
            await durable.run(main(), id="r")
        await asyncio.sleep(20)  # the handler ends
    assert await restarted(free_ask(book, Note("a", 9), timeout=10).then(read)) == ["a"]


@simulated
async def test_signals_that_came_after_the_failure_are_delivered_again() -> None:
    provider = Provider("book")
    body = provider.step("book", 1).ensure(free_sleep(5)).then(free_signal("go"))
    main = as_main(body)
    async with process(main) as durable:
        await durable.start(main(), id="r")
        await asyncio.sleep(2)
        await durable.signal("r", "go", 7)
        with pytest.raises(ConnectionError):
            await durable.result("r")
        provider.down.clear()
        await durable.restart("r")
        assert await durable.result("r") == 7


@simulated
async def test_of_two_restarts_at_once_one_is_refused() -> None:
    await failed(Provider("book").step("book"))
    async with outsider() as other:
        both = await asyncio.gather(other.restart("r"), other.restart("r"), return_exceptions=True)
    assert sorted(type(outcome).__name__ for outcome in both) == ["NoneType", "ValueError"]


@pytest.mark.parametrize(
    ("body", "words"),
    [(pure(1), "it is succeeded; start a run with another id"), (free_sleep(DAY), "is running")],
)
@simulated
async def test_only_a_failed_run_can_be_restarted(body: Program[Any], words: str) -> None:
    await life(body, 1)
    with pytest.raises(ValueError, match=words):
        await restarted(body)


@simulated
async def test_prune_keeps_the_replies_that_a_failed_run_may_need() -> None:
    note = free_ask(virtual(Book, "b"), Note("a", 9), timeout=5)
    main = as_main(note.ensure(free_sleep(2 * DAY)))
    async with process(main) as durable:
        with pytest.raises(AskTimeout):
            await durable.run(main(), id="r")
        await durable.prune(DAY)
    read = free_ask(virtual(Book, "b"), Read())
    assert await restarted(note.then(read)) == ["a"]


def test_the_start_of_a_failed_id_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    @simulated
    async def run() -> None:
        body = Provider("book").step("book")
        await failed(body)
        main = as_main(body)
        async with process(main) as durable:
            await durable.start(main(), id="r")

    run()
    assert "start: the run 'r' has failed before" in caplog.text


@simulated
async def test_result_waits_for_another_process_and_needs_no_program() -> None:
    main = as_main(free_sleep(5).then(pure(7)))
    async with process(main) as durable:
        await durable.start(main(), id="r")
        async with outsider() as other:
            assert await other.result("r") == 7


@simulated
async def test_result_says_that_a_run_is_stuck_also_without_entering() -> None:
    await life(free_sleep(DAY), 1)
    await failed(free_signal("go"), RunStuck)
    async with outsider() as other:
        with pytest.raises(RunStuck, match="its journal has"):
            await other.result("r")


def raises_deep() -> None:
    raise KeyError("setting")


def test_a_defect_is_logged_with_the_frames_of_its_step(caplog: pytest.LogCaptureFixture) -> None:
    @simulated
    async def run() -> None:
        await failed(free_call(raises_deep).ensure(free_call(abs, 1)), KeyError)

    run()
    exc_info = caplog.records[-1].exc_info
    assert exc_info is not None
    assert "raises_deep" in [frame.name for frame in traceback.extract_tb(exc_info[2])]
