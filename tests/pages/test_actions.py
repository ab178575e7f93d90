"""Signal, cancel and restart from the page of runs, on both databases."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

import pytest
from ui_clients import (
    OWN_ORIGIN,
    Ledger,
    approval,
    bill,
    echo,
    failing,
    hidden_fields,
    links,
    mounted,
    text_of,
    until_it_waits,
)

from effactor import ActorSystem, Do, free_call, free_run, program
from effactor.errors import RunCancelled, RunStuck, StoreFailed
from effactor.interpreters import Durable
from effactor.programs import checkpoint
from effactor_interpreters.durable.pages import app

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable
    from pathlib import Path

    import httpx

    from effactor import Program

pytestmark = pytest.mark.process


@pytest.fixture
async def web(durable: Durable) -> AsyncIterator[httpx.AsyncClient]:
    async with mounted(durable) as client:
        yield client


async def post(web: httpx.AsyncClient, path: str, form: dict[str, str]) -> httpx.Response:
    return await web.post(path, data=form, headers=OWN_ORIGIN)


async def fail(durable: Durable, ledger: Ledger, order: str, *, refunds: bool = False) -> None:
    with pytest.raises(ConnectionError):
        await durable.run(bill(ledger, order, refunds), id=order)


async def signal_form(durable: Durable, web: httpx.AsyncClient) -> dict[str, str]:
    await durable.start(approval(), id="a")
    await until_it_waits(durable, "a")
    page = await web.get("signal?id=a")
    assert "The run waits for approved" in text_of(page)
    return hidden_fields(page) | {"name": "approved", "value": '{"by": "ada"}'}


async def test_a_double_click_sends_one_signal_and_both_lead_to_the_run(
    durable: Durable, web: httpx.AsyncClient
) -> None:
    form = await signal_form(durable, web)
    answers = await asyncio.gather(post(web, "signal?id=a", form), post(web, "signal?id=a", form))
    assert [answer.headers.get("location") for answer in answers] == ["run?id=a", "run?id=a"]
    await durable.signal("a", "approved", "second")
    assert await durable.result("a") == [{"by": "ada"}, "second"]


async def test_a_form_that_two_processes_get_at_once_sends_one_signal(
    durable: Durable, web: httpx.AsyncClient
) -> None:
    form = await signal_form(durable, web)
    async with mounted(durable) as other:
        await asyncio.gather(post(web, "signal?id=a", form), post(other, "signal?id=a", form))
    await durable.signal("a", "approved", "second")
    assert await durable.result("a") == [{"by": "ada"}, "second"]


async def test_a_form_is_refused_if_the_run_has_changed(
    durable: Durable, web: httpx.AsyncClient
) -> None:
    form = await signal_form(durable, web)
    await durable.signal("a", "approved", "first")
    answer = await post(web, "signal?id=a", form)
    assert answer.status_code == 409
    assert "the run has changed since this page was opened" in text_of(answer)
    await durable.signal("a", "approved", "second")
    assert await durable.result("a") == ["first", "second"]


async def test_a_value_that_is_no_json_is_refused_and_stays_in_the_form(
    durable: Durable, web: httpx.AsyncClient
) -> None:
    form = await signal_form(durable, web)
    answer = await post(web, "signal?id=a", form | {"value": "{oops"})
    assert "the value must be JSON" in text_of(answer)
    assert ">{oops</textarea>" in answer.text


async def test_a_run_is_cancelled_once_although_it_has_continued_since_the_confirmation(
    durable: Durable, web: httpx.AsyncClient
) -> None:
    await durable.start(approval(), id="a")
    page = await web.get("cancel?id=a")
    assert "its finalizers run" in text_of(page)
    await durable.signal("a", "approved")
    assert (await post(web, "cancel?id=a", hidden_fields(page))).status_code == 303
    async with mounted(durable) as other:
        again = await post(other, "cancel?id=a", hidden_fields(page))
    assert "the run has changed" in text_of(again)
    with pytest.raises(RunCancelled):
        await durable.result("a")


async def test_a_stuck_run_is_ended_by_force(where: str) -> None:
    async with ActorSystem() as system:
        await Durable(system, where, [approval]).start(approval(), id="a")
        async with Durable(system, where, []) as durable, mounted(durable) as web:
            with pytest.raises(RunStuck):
                await durable.result("a")
            page = await web.get("cancel?id=a")
            assert "without its finalizers" in text_of(page)
            await post(web, "cancel?id=a", hidden_fields(page) | {"force": "yes"})
            assert (await durable.status("a")).state == "cancelled"


async def test_a_restart_does_what_its_confirmation_says(
    durable: Durable, ledger: Ledger, web: httpx.AsyncClient
) -> None:
    await fail(durable, ledger, "a")
    page = await web.get("restart?id=a")
    assert "performs call Ledger.book('a') again, with a new idempotency key" in text_of(page)
    ledger.is_up = True
    await post(web, "restart?id=a", hidden_fields(page))
    assert await durable.result("a") == "booked"
    assert ledger.calls == ["charge a", "book a", "book a"]
    assert len(set(ledger.keys)) == 2
    assert "restart after ConnectionError" in text_of(await web.get("run?id=a"))


async def test_a_repeated_form_does_not_restart_a_run_that_has_failed_again(
    durable: Durable, ledger: Ledger, web: httpx.AsyncClient
) -> None:
    await fail(durable, ledger, "a")
    form = hidden_fields(await web.get("restart?id=a"))
    await post(web, "restart?id=a", form)
    await fail(durable, ledger, "a")
    async with mounted(durable) as other:
        assert (await post(other, "restart?id=a", form)).status_code == 409


async def test_a_form_does_not_restart_a_new_run_with_the_id_of_a_pruned_one(
    durable: Durable, ledger: Ledger, web: httpx.AsyncClient
) -> None:
    await fail(durable, ledger, "a")
    form = hidden_fields(await web.get("restart?id=a"))
    assert await durable.prune(0) == 1
    assert (await post(web, "restart?id=a", form)).status_code == 404
    await fail(durable, ledger, "a")
    assert (await post(web, "restart?id=a", form)).status_code == 409


async def test_a_stuck_run_keeps_its_finalizers_unless_the_form_says_force(where: str) -> None:
    async with ActorSystem() as system:
        await Durable(system, where, [approval]).start(approval(), id="a")
        async with Durable(system, where, []) as durable, mounted(durable) as web:
            with pytest.raises(RunStuck):
                await durable.result("a")
            await post(web, "cancel?id=a", hidden_fields(await web.get("cancel?id=a")))
            assert (await durable.status("a")).state == "stuck"


async def test_a_form_is_refused_if_a_signal_has_come_into_the_inbox(where: str) -> None:
    async with ActorSystem() as system:
        durable = Durable(system, where, [approval])  # not entered, so nothing takes the signal
        await durable.start(approval(), id="a")
        async with mounted(durable) as web:
            form = hidden_fields(await web.get("signal?id=a")) | {"name": "approved"}
            await durable.signal("a", "approved")
            assert (await post(web, "signal?id=a", form)).status_code == 409


async def test_a_form_for_another_run_is_no_double_click(
    durable: Durable, web: httpx.AsyncClient
) -> None:
    form = await signal_form(durable, web)
    assert (await post(web, "signal?id=a", form)).status_code == 303
    assert (await post(web, "signal?id=unknown", form)).status_code == 404


async def test_a_huge_form_is_refused(web: httpx.AsyncClient) -> None:
    assert (await post(web, "signal?id=a", {"value": "x" * (5 << 20)})).status_code == 413


async def test_after_a_refund_the_operator_must_choose_the_event(
    durable: Durable, ledger: Ledger, web: httpx.AsyncClient
) -> None:
    await fail(durable, ledger, "a", refunds=True)
    page = await web.get("restart?id=a")
    assert "has then performed: call Ledger.note('refund a')" in text_of(page)
    assert (await post(web, "restart?id=a", hidden_fields(page))).status_code == 409
    ledger.is_up = True
    await post(web, "restart?id=a", hidden_fields(page) | {"at": "1"})
    await durable.result("a")
    assert ledger.calls == ["charge a", "book a", "refund a", "charge a", "book a"]


async def test_all_runs_of_a_cause_are_restarted_but_only_those_that_were_confirmed(
    durable: Durable, ledger: Ledger, web: httpx.AsyncClient
) -> None:
    for order in ("a", "b", "refunded"):
        await fail(durable, ledger, order, refunds=order == "refunded")
    path, confirmation = await confirmation_for_all(web)
    assert "Restart 2 runs of bill?" in text_of(confirmation)
    assert "refunded has then performed call Ledger.note('refund refunded')" in text_of(
        confirmation
    )
    await fail(durable, ledger, "later")
    ledger.is_up = True
    form = hidden_fields(confirmation)
    for answer in await asyncio.gather(post(web, path, form), post(web, path, form)):
        assert "Restarted 2 runs All runs" in text_of(answer)
    assert [await durable.result(order) for order in "ab"] == ["booked", "booked"]
    assert [run.id for run in await durable.runs("failed")] == ["refunded", "later"]


async def confirmation_for_all(web: httpx.AsyncClient) -> tuple[str, httpx.Response]:
    [cause] = links(await web.get("./"), "cause?")
    [path] = links(await web.get(cause), "restart-all?")
    return path, await web.get(path)


async def test_an_older_run_with_a_refund_is_named_after_the_restart_of_all(
    durable: Durable, ledger: Ledger, web: httpx.AsyncClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(app, "_PREVIEWED_OF_CAUSE", 1)
    await fail(durable, ledger, "refunded", refunds=True)
    await fail(durable, ledger, "a")
    path, confirmation = await confirmation_for_all(web)
    assert "Only the newest 1 runs were searched" in text_of(confirmation)
    answer = text_of(await post(web, path, hidden_fields(confirmation)))
    assert "Restarted 1 run Not restarted: 1 run refunded" in answer
    assert "Ledger.note('refund refunded')" in answer


async def test_a_restart_of_all_that_loses_the_database_says_so_and_can_be_sent_again(
    durable: Durable, ledger: Ledger, web: httpx.AsyncClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    for order in "ab":
        await fail(durable, ledger, order)
    path, confirmation = await confirmation_for_all(web)
    ledger.is_up = True
    restart = Durable.restart

    async def restart_only_b(self: Durable, run: str, at: int | None) -> None:
        if run != "b":
            raise StoreFailed("shop.db", "it is away")
        await restart(self, run, at)

    with monkeypatch.context() as patch:
        patch.setattr(Durable, "restart", restart_only_b)
        answer = await post(web, path, hidden_fields(confirmation))
    assert answer.status_code == 503
    assert "at least 1 of 2 runs were restarted" in text_of(answer)
    assert "Restarted 1 run" in text_of(await post(web, path, hidden_fields(confirmation)))
    assert [await durable.result(order) for order in "ab"] == ["booked", "booked"]


async def never() -> None:
    await asyncio.Event().wait()


async def half_done() -> None:
    await checkpoint("first", echo, 1)
    raise ConnectionError


@program
def times_out() -> Do[None, Any]:
    yield from free_call(never).timeout(0.01)


@program
def has_checkpoints() -> Do[None]:
    yield from free_call(half_done)


@program
def has_a_child() -> Do[None]:
    yield from free_run(failing("no"), id="child")


@program
def has_a_bug() -> Do[None]:
    yield from free_call(echo, 1)
    raise KeyError


@pytest.mark.parametrize(
    ("function", "row", "confirmation"),
    [
        (times_out, "cancelled before its end", "performed again, with the same idempotency key"),
        (has_checkpoints, "Checkpoints first 1", "again, with the same idempotency key"),
        (has_a_child, "child child ✗ ValueError('no')", "The child child begins anew"),
        (has_a_bug, "Error KeyError()", "has failed in its own code, and runs that code again"),
    ],
    ids=["timeout", "checkpoints", "child", "bug"],
)
async def test_a_confirmation_says_what_the_restart_of_each_kind_of_failure_does(
    tmp_path: Path, function: Callable[[], Program[Any, Any]], row: str, confirmation: str
) -> None:
    file = tmp_path / "shop.db"
    async with ActorSystem() as system, Durable(system, file, [function, failing]) as durable:
        await asyncio.gather(durable.run(function(), id="a"), return_exceptions=True)
        async with mounted(durable) as web:
            assert row in text_of(await web.get("run?id=a"))
            assert confirmation in text_of(await web.get("restart?id=a"))
