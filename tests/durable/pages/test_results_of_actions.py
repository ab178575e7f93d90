"""What the dashboard says after an action, and which runs it offers to repair together."""

import re

import httpx
import pytest
from lives import outsider, process
from ui_clients import approval, hidden_fields, links, mounted, text_of, until_it_waits, viewing
from ui_troubles import (
    Customers,
    confirm,
    get_stuck,
    path_for_all,
    read,
    submit,
    welcome,
    welcome_in_vain,
)

from effactor import Do, fail, free_call, free_wait_for_signal, program
from effactor.durable import Durable
from effactor.programs import Again
from effactor_interpreters.durable.pages import run_forms

pytestmark = pytest.mark.process


def color_of_result(answer: httpx.Response) -> str:
    [color] = re.findall(r'<p class="box (\w+)" role="status">', answer.text)
    return str(color)


async def leave_stuck(where: str, count: int) -> list[str]:
    """Leave runs of `welcome` that are stuck, and no worker."""
    customers = Customers()
    async with process(welcome, path=where, shared={"customers": customers}) as durable:
        return await welcome_in_vain(durable, customers, count)


async def test_runs_whose_errors_differ_only_in_the_message_are_resumed_together(
    where: str,
) -> None:
    customers = Customers()
    async with process(welcome, path=where, shared={"customers": customers}) as durable:
        ids = await welcome_in_vain(durable, customers, 60)
        async with mounted(durable) as web:
            assert "customer 1059 (and 59 other messages)" in await read(web, "./")
            [cause] = links(await web.get("./"), "cause?")
            assert "LookupError: customer 1007" in await read(web, cause)
            customers.is_fixed = True
            answer = await confirm(web, await path_for_all(web, "resume"))
        assert "the request is stored for 60 runs" in text_of(answer)
        assert [await durable.result(run) for run in ids] == [str(n) for n in range(1000, 1060)]


ERRORS = {"lookup": LookupError, "value": ValueError}


async def first_step(error: str, text: str) -> None:
    raise ERRORS[error](text)


async def second_step(error: str, text: str) -> None:
    raise ERRORS[error](text)


@program
def raising(place: str, error: str, text: str) -> Do[None, Exception]:
    if place == "own code":
        raise ERRORS[error](text)
    step = free_call(second_step if place == "second" else first_step, error, text)
    yield from step.refine(ERRORS[error]) if place == "declared" else step


async def test_each_step_and_each_class_of_error_has_its_own_cause(where: str) -> None:
    places = ("first", "second", "own code", "declared")
    async with process(raising, path=where) as durable, mounted(durable) as web:
        for place in places:
            for error in ERRORS:
                for text in "", "it has raised X: (1)", "two":
                    with pytest.raises(Exception):  # noqa: B017, PT011 - stuck or failed
                        await durable.run(raising(place, error, text), id=f"{place}{error}{text}")
        causes = (await read(web, "./")).partition("By cause")[2].partition("All runs")[0]
    assert causes.count("3 stuck raising") == 6
    assert causes.count("3 failed raising") == 2


@program
def declining(place: str, text: str) -> Do[None, Exception]:
    if place == "own code":
        yield from free_call(first_step, "value", text).refine(ValueError).attempt()
        yield from fail(LookupError(text))
    step = free_call(second_step if place == "second" else first_step, "lookup", text)
    cleanup = free_call(second_step, "value", text).refine(ValueError).attempt()
    yield from step.refine(LookupError).ensure(cleanup)


async def test_failed_runs_are_grouped_by_the_step_whose_error_has_failed_them(where: str) -> None:
    async with process(declining, path=where) as durable, mounted(durable) as web:
        for place in "first", "second", "own code":
            for text in "one", "two":
                with pytest.raises(LookupError):
                    await durable.run(declining(place, text), id=f"{place} {text}")
        causes = (await read(web, "./")).partition("By cause")[2].partition("All runs")[0]
    assert causes.count("2 failed declining") == 3
    assert "declining first_step has failed with LookupError" in causes
    assert "declining second_step has failed with LookupError" in causes
    assert "declining LookupError" in causes


@pytest.mark.parametrize(
    ("verb", "is_fixed", "state", "color"),
    [
        ("resume", True, "The run has succeeded.", "succeeded"),
        ("resume", False, "The run is stuck again.", "stuck"),
        ("fail", False, "The run has failed.", "failed"),
        ("cancel", False, "The run is cancelled.", "cancelled"),
    ],
)
async def test_the_page_after_a_repair_has_the_state_to_which_it_has_led(
    where: str, monkeypatch: pytest.MonkeyPatch, verb: str, is_fixed: bool, state: str, color: str
) -> None:
    monkeypatch.setattr(run_forms, "_LOOKS_AT_CHANGED_RUNS", 1_000)  # the machine may be busy
    customers = Customers()
    async with process(welcome, path=where, shared={"customers": customers}) as durable:
        await get_stuck(durable, [("w", welcome(customers, "7"))])
        customers.is_fixed = is_fixed
        async with mounted(durable) as web:
            answer = await confirm(web, f"{verb}?id=w")
    assert f"Your request to {verb} the run was stored. {state}" in text_of(answer)
    assert color_of_result(answer) == color


async def test_runs_that_are_stuck_again_after_a_resume_of_all_are_counted(
    where: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(run_forms, "_LOOKS_AT_CHANGED_RUNS", 1_000)
    customers = Customers()
    async with process(welcome, path=where, shared={"customers": customers}) as durable:
        await welcome_in_vain(durable, customers, 2)
        async with mounted(durable) as web:
            answer = await confirm(web, await path_for_all(web, "resume"))
    assert "2 runs below are stuck again" in text_of(answer)


@program
def rating() -> Do[int]:
    return (yield from free_wait_for_signal("stars", int))


@pytest.mark.parametrize(
    ("name", "value", "outcome", "color"),
    [
        ("stars", "5", "The run has succeeded", "succeeded"),
        ("stars", '"many"', "The run has refused it, and it was set aside: ", "stuck"),
        ("starz", "5", "No wait has received it", "failed"),
    ],
)
async def test_the_page_after_a_signal_says_what_has_become_of_it(
    where: str, monkeypatch: pytest.MonkeyPatch, name: str, value: str, outcome: str, color: str
) -> None:
    monkeypatch.setattr(run_forms, "_LOOKS_AT_CHANGED_RUNS", 1_000)
    async with process(rating, path=where) as durable, mounted(durable) as web:
        await durable.start(rating(), id="r")
        await until_it_waits(durable, "r")
        answer = await confirm(web, "signal?id=r", name=name, value=value)
    assert f"Your signal was stored. {outcome}" in text_of(answer)
    assert color_of_result(answer) == color


@pytest.mark.parametrize("verb", ["resume", "fail"])
async def test_a_repair_that_no_worker_has_taken_is_not_called_refused(
    where: str, verb: str
) -> None:
    [run] = await leave_stuck(where, 1)
    async with outsider(path=where) as durable, mounted(durable) as web:
        text = text_of(await confirm(web, f"{verb}?id={run}"))
        history = str(await durable.history(run))
    assert "No worker has carried out the repair yet" in text
    assert "refused" not in text
    assert history.endswith("running: its repair is stored")


async def test_cancellations_without_a_worker_are_called_stored_and_mark_their_runs(
    where: str,
) -> None:
    await leave_stuck(where, 3)
    async with viewing(where) as web:
        answer = text_of(await confirm(web, await path_for_all(web, "cancel")))
        front_page = await read(web, "./")
    assert "Cancel: the request is stored for 3 runs" in answer
    assert "done" not in answer
    assert answer.count("cancellation stored") == 3
    assert "request stored for 3" in front_page
    assert front_page.count("cancellation stored") == 3


@pytest.mark.parametrize("is_for_all", [False, True])
@pytest.mark.parametrize("is_loaded_again", [False, True])
async def test_a_second_confirmation_is_called_a_repetition(
    where: str, is_for_all: bool, is_loaded_again: bool
) -> None:
    [run] = await leave_stuck(where, 1)
    async with viewing(where) as web:
        path = await path_for_all(web, "cancel") if is_for_all else f"cancel?id={run}"
        form = hidden_fields(await web.get(path))
        first = await submit(web, path, form)
        second = await (confirm(web, path) if is_loaded_again else submit(web, path, form))
        assert (await read(web, f"run?id={run}")).count("cancellation was stored") == 1
    assert "This was a repetition" not in text_of(first)
    assert "This was a repetition" in text_of(second)


async def test_a_repeated_form_that_has_done_nothing_gets_its_first_answer(where: str) -> None:
    await leave_stuck(where, 2)
    async with viewing(where) as web:
        path = await path_for_all(web, "resume")
        form = hidden_fields(await web.get(path))
        await confirm(web, await path_for_all(web, "terminate"))
        for _ in "first", "reloaded":
            answer = text_of(await submit(web, path, form))
            assert "Not done: 2 runs" in answer
            assert "stored" not in answer


async def test_the_way_back_from_a_repair_of_all_runs_has_no_error(where: str) -> None:
    await leave_stuck(where, 2)
    async with viewing(where) as web:
        [cause] = links(await web.get("./"), "cause?")
        path = await path_for_all(web, "terminate")
        assert "Terminate: done for 2 runs" in text_of(await confirm(web, path))
        for earlier_page in path, cause:
            assert "No run has this cause any more" in await read(web, earlier_page)


async def test_a_terminated_run_says_that_its_cleanup_was_skipped(durable: Durable) -> None:
    for run in "cancelled", "terminated":
        await durable.start(approval(), id=run)
    await durable.cancel("cancelled")
    await durable.terminate("terminated")
    with pytest.raises(Exception, match="cancelled"):
        await durable.result("cancelled")
    async with mounted(durable) as web:
        assert "Its cleanup was skipped" in await read(web, "run?id=terminated")
        assert "skipped" not in await read(web, "run?id=cancelled")
        assert (await read(web, "./")).count("without its cleanup") == 1


@program
def ticker() -> Do[object]:
    value = yield from free_wait_for_signal("tick")
    return Again(ticker()) if value is None else value


async def test_a_signal_is_sent_although_the_run_has_had_events_since_the_form(where: str) -> None:
    async with process(ticker, path=where) as durable, mounted(durable) as web:
        await durable.start(ticker(), id="t")
        form = hidden_fields(await web.get("signal?id=t")) | {
            "name": "tick",
            "value": "7",
        }
        for _ in range(3):
            await durable.signal("t", "tick")
        assert "Your signal was stored" in text_of(await submit(web, "signal?id=t", form))
        assert await durable.result("t") == 7


async def test_a_new_form_sends_the_same_signal_again(durable: Durable) -> None:
    await durable.start(approval(), id="a")
    async with mounted(durable) as web:
        forms = [hidden_fields(await web.get("signal?id=a")) for _ in range(2)]
        for form in forms:
            await submit(web, "signal?id=a", form | {"name": "approved", "value": "1"})
    assert await durable.result("a") == [1, 1]


@pytest.mark.parametrize(
    ("name", "value", "refusal"),
    [
        ("approved", '\r\n{"by": "ada",\r\n  oops}', "at line 3, column 3"),
        ("approved", "NaN", "finite numbers, got 'NaN'"),
        ("approved", '{"cents": [-Infinity]}', "finite numbers, got '-Infinity'"),
        ("approved", "1e999", "finite numbers, got '1e999'"),
        (" ", "1", "the signal needs a name"),
    ],
)
async def test_a_wrong_signal_is_refused_with_its_cause(
    durable: Durable, name: str, value: str, refusal: str
) -> None:
    await durable.start(approval(), id="a")
    async with mounted(durable) as web:
        answer = await confirm(web, "signal?id=a", name=name, value=value)
    assert answer.status_code == 409
    assert refusal in text_of(answer)


@pytest.mark.parametrize("awaited", ["approved", " approved "])
async def test_spaces_around_a_name_are_stripped_unless_the_run_waits_for_them(
    durable: Durable, awaited: str
) -> None:
    await durable.start(approval(name=awaited), id="a")
    await until_it_waits(durable, "a")
    async with mounted(durable) as web:
        await confirm(web, "signal?id=a", name=" approved ", value="1")
    await durable.signal("a", awaited, 2)
    assert await durable.result("a") == [1, 2]


async def test_spaces_around_an_id_are_stripped_in_a_search(durable: Durable) -> None:
    await durable.start(approval(), id="order-1")
    async with mounted(durable) as web:
        assert links(await web.get("./", params={"id": " order-1 "}), "run?") == ["run?id=order-1"]
