"""Signals and the four verbs, from the page of runs, on both databases."""

import asyncio
from collections.abc import AsyncIterator

import httpx
import pytest
from lives import engine_of
from ui_clients import (
    OWN_ORIGIN,
    Ledger,
    approval,
    bill,
    hidden_fields,
    links,
    mounted,
    text_of,
    until_it_waits,
)

from effactor import ActorSystem
from effactor.durable import Durable
from effactor.errors import RunCancelled, RunStuck, StoreFailed
from effactor_interpreters.durable.pages import actions
from effactor_interpreters.durable.pages.one_run import read_record

pytestmark = pytest.mark.process


@pytest.fixture
async def web(durable: Durable) -> AsyncIterator[httpx.AsyncClient]:
    async with mounted(durable) as client:
        yield client


async def post(web: httpx.AsyncClient, path: str, form: dict[str, str]) -> httpx.Response:
    return await web.post(path, data=form, headers=OWN_ORIGIN)


async def get_stuck(durable: Durable, ledger: Ledger, order: str) -> None:
    with pytest.raises(RunStuck):
        await durable.run(bill(ledger, order), id=order)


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
    assert sorted(answer.headers["location"] for answer in answers) == [
        "run?id=a&sent=signal",
        "run?id=a&sent=signal&again=1",
    ]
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


async def test_a_form_does_not_signal_a_new_run_with_the_id_of_a_pruned_one(
    durable: Durable, web: httpx.AsyncClient
) -> None:
    form = await signal_form(durable, web)
    await durable.terminate("a")
    assert await durable.prune(0) == 1
    await durable.start(approval(), id="a")
    answer = await post(web, "signal?id=a", form)
    assert answer.status_code == 409
    assert "the run has changed since it was shown" in text_of(answer)
    await durable.signal("a", "approved", "first")
    await durable.signal("a", "approved", "second")
    assert await durable.result("a") == ["first", "second"]


async def test_a_value_that_is_no_json_is_refused_and_stays_in_the_form(
    durable: Durable, web: httpx.AsyncClient
) -> None:
    form = await signal_form(durable, web)
    answer = await post(web, "signal?id=a", form | {"value": "{oops"})
    assert "the value must be JSON" in text_of(answer)
    assert ">\n{oops</textarea>" in answer.text


async def test_a_run_is_cancelled_once_although_it_has_continued_since_the_confirmation(
    durable: Durable, web: httpx.AsyncClient
) -> None:
    await durable.start(approval(), id="a")
    page = await web.get("cancel?id=a")
    assert "its cleanup runs" in text_of(page)
    await durable.signal("a", "approved")
    assert (await post(web, "cancel?id=a", hidden_fields(page))).status_code == 303
    async with mounted(durable) as other:
        again = await post(other, "cancel?id=a", hidden_fields(page))
    assert "the run has changed" in text_of(again)
    with pytest.raises(RunCancelled):
        await durable.result("a")


async def test_a_run_that_the_code_does_not_fit_is_terminated(where: str) -> None:
    async with ActorSystem() as system:
        await Durable(system, where, [approval]).start(approval(), id="a")
        async with Durable(system, where, []) as durable, mounted(durable) as web:
            with pytest.raises(RunStuck):
                await durable.result("a")
            page = await web.get("terminate?id=a")
            assert "without its cleanup" in text_of(page)
            await post(web, "terminate?id=a", hidden_fields(page))
            assert (await durable.status("a")).state == "cancelled"


async def test_a_stuck_run_shows_its_exception_and_a_double_click_resumes_it_once(
    durable: Durable, ledger: Ledger, web: httpx.AsyncClient
) -> None:
    await get_stuck(durable, ledger, "a")
    shown = text_of(await web.get("run?id=a"))
    assert f"Step call Ledger.book('a') Key {ledger.keys[0]} Traceback" in shown
    assert "Resume… Fail… Cancel… Terminate…" in shown
    page = await web.get("resume?id=a")
    assert "again, with the same idempotency key" in text_of(page)
    ledger.is_up = True
    form = hidden_fields(page)
    answers = await asyncio.gather(post(web, "resume?id=a", form), post(web, "resume?id=a", form))
    assert [answer.status_code for answer in answers] == [303, 303]
    assert await durable.result("a") == "booked"
    assert ledger.calls == ["charge a", "book a", "book a"]
    assert len(set(ledger.keys)) == 1


async def test_a_repeated_form_does_not_resume_a_run_that_is_stuck_again(
    durable: Durable, ledger: Ledger, web: httpx.AsyncClient
) -> None:
    await get_stuck(durable, ledger, "a")
    form = hidden_fields(await web.get("resume?id=a"))
    await post(web, "resume?id=a", form)
    await get_stuck(durable, ledger, "a")
    async with mounted(durable) as other:
        assert (await post(other, "resume?id=a", form)).status_code == 409


async def test_a_form_does_not_fail_a_new_run_with_the_id_of_a_pruned_one(
    durable: Durable, ledger: Ledger, web: httpx.AsyncClient
) -> None:
    await get_stuck(durable, ledger, "a")
    form = hidden_fields(await web.get("fail?id=a"))
    await durable.terminate("a")
    assert await durable.prune(0) == 1
    assert (await post(web, "fail?id=a", form)).status_code == 404
    await get_stuck(durable, ledger, "a")
    assert (await post(web, "fail?id=a", form)).status_code == 409


async def test_a_stuck_run_keeps_its_finalizers_if_it_is_only_cancelled(where: str) -> None:
    async with ActorSystem() as system:
        await Durable(system, where, [approval]).start(approval(), id="a")
        async with Durable(system, where, []) as durable, mounted(durable) as web:
            with pytest.raises(RunStuck):
                await durable.result("a")
            answer = await post(web, "cancel?id=a", hidden_fields(await web.get("cancel?id=a")))
            assert "its cancellation is stored, but has to wait" in text_of(answer)
            assert (await durable.status("a")).state == "stuck"


async def test_the_form_for_a_signal_lists_the_signals_that_no_worker_has_taken(where: str) -> None:
    async with ActorSystem() as system:
        durable = Durable(system, where, [approval])  # not entered, so nothing takes the signal
        await durable.start(approval(), id="a")
        async with mounted(durable) as web:
            await durable.signal("a", "approved")
            assert "not taken yet: signal 'approved'" in text_of(await web.get("signal?id=a"))


async def test_a_form_for_another_run_is_no_double_click(
    durable: Durable, web: httpx.AsyncClient
) -> None:
    form = await signal_form(durable, web)
    assert (await post(web, "signal?id=a", form)).status_code == 303
    assert (await post(web, "signal?id=unknown", form)).status_code == 404


async def test_a_refusal_does_not_begin_with_the_name_of_a_method(durable: Durable) -> None:
    database = engine_of(durable).database
    await durable.start(approval(), id="a")
    with pytest.raises(actions.ActionRefused, match=r"^the run 'a' is running, and not stuck"):
        await actions.apply(durable, database, "resume", "a")
    await durable.terminate("a")
    form = {"position": actions.position_for_signal(await read_record(database, "a"))}
    with pytest.raises(actions.ActionRefused, match=r"^name must not contain NUL"):
        await actions.perform(durable, database, "signal", "a", form | {"name": "go\0"})
    with pytest.raises(actions.ActionRefused, match=r"^the run 'a' has ended, and receives no"):
        await actions.perform(durable, database, "signal", "a", form | {"name": "go"})


async def test_a_huge_form_is_refused(web: httpx.AsyncClient) -> None:
    assert (await post(web, "signal?id=a", {"value": "x" * (5 << 20)})).status_code == 413


async def confirmation_for_all(web: httpx.AsyncClient, verb: str) -> tuple[str, httpx.Response]:
    [cause] = links(await web.get("./"), "cause?")
    [path] = links(await web.get(cause), f"{verb}-all?")
    return path, await web.get(path)


@pytest.mark.parametrize(
    ("verb", "state"),
    [
        ("resume", "succeeded"),
        ("fail", "failed"),
        ("cancel", "cancelled"),
        ("terminate", "cancelled"),
    ],
)
async def test_a_verb_is_applied_once_to_all_runs_of_a_cause_that_were_confirmed(
    durable: Durable, ledger: Ledger, web: httpx.AsyncClient, verb: str, state: str
) -> None:
    for order in ("o1", "o2"):
        await get_stuck(durable, ledger, order)
    path, confirmation = await confirmation_for_all(web, verb)
    assert f"{verb.capitalize()} 2 runs of bill?" in text_of(confirmation)
    await get_stuck(durable, ledger, "later")
    ledger.is_up = True
    form = hidden_fields(confirmation)
    answers = await asyncio.gather(post(web, path, form), post(web, path, form))
    assert all("for 2 runs All runs" in text_of(answer) for answer in answers)
    assert sum("This was a repetition" in text_of(answer) for answer in answers) == 1
    await asyncio.gather(durable.result("o1"), durable.result("o2"), return_exceptions=True)
    assert [run.state for run in await durable.runs()] == [state, state, "stuck"]


async def test_a_resume_of_all_that_loses_the_database_says_so_and_can_be_sent_again(
    durable: Durable, ledger: Ledger, web: httpx.AsyncClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    for order in ("o1", "o2"):
        await get_stuck(durable, ledger, order)
    path, confirmation = await confirmation_for_all(web, "resume")
    ledger.is_up = True
    resume = Durable.resume

    async def resume_only_the_newer(self: Durable, run: str) -> None:
        if run != "o2":
            raise StoreFailed("shop.db", "it is away")
        await resume(self, run)

    with monkeypatch.context() as patch:
        patch.setattr(Durable, "resume", resume_only_the_newer)
        answer = await post(web, path, hidden_fields(confirmation))
    assert answer.status_code == 503
    assert "at least 1 of 2 runs" in text_of(answer)
    assert "stored for 1 run" in text_of(await post(web, path, hidden_fields(confirmation)))
    assert [await durable.result(order) for order in ("o1", "o2")] == ["booked", "booked"]
