"""The dashboard counts all attempts, and has a way to each part of a long value and each child."""

from typing import Any

import pytest
from lives import process
from ui_clients import approval, echo, failing, links, mounted, text_of, until_it_waits
from ui_troubles import get_stuck, read
from waiting import until

from effactor import Do, fail, free_call, free_run_child, gather, program
from effactor.errors import RunStuck
from effactor.schedules import recurs, spaced
from effactor_interpreters.durable.pages import one_run

pytestmark = pytest.mark.process

THE_END = "the end"


def long_text() -> str:
    return f"{'x' * 9_000} {THE_END}"


async def poll(is_up: bool, is_long: bool = False) -> None:  # noqa: FBT002
    if not is_up:
        raise ConnectionError(long_text() if is_long else "no answer")


async def poll_other() -> None:
    raise ConnectionError


@program
def polling(failures: int, is_long: bool = False) -> Do[None, Any]:  # noqa: FBT002
    yield from free_call(poll, is_up=False).refine(ConnectionError).attempt()
    yield from free_call(poll, is_up=True)
    yield from free_call(poll_other).refine(ConnectionError).attempt()
    schedule = recurs(failures - 1).then(spaced(86_400))
    yield from free_call(poll, is_up=False, is_long=is_long).retry(schedule, on=ConnectionError)


async def page_while_it_pauses(where: str, call: Any) -> str:
    async with process(polling, path=where) as durable, mounted(durable) as web:
        await durable.start(call, id="p")

        async def pauses() -> bool:
            return any("86400" in wait for wait in (await durable.status("p")).waits)

        await until(pauses)
        return await read(web, "run?id=p")


@pytest.mark.parametrize("failures", [31, pytest.param(691, marks=pytest.mark.campaign)])
async def test_the_failures_of_a_step_are_counted_on_all_pages(
    where: str, monkeypatch: pytest.MonkeyPatch, failures: int
) -> None:
    monkeypatch.setattr(one_run, "EVENTS_PER_PAGE", 20)
    text = await page_while_it_pauses(where, polling(failures))
    assert f"poll has failed {failures} times" in text
    assert "round" not in text


async def test_a_retried_step_with_a_long_error_is_named(where: str) -> None:
    assert "poll has failed 2 times" in await page_while_it_pauses(where, polling(2, is_long=True))


async def raise_long_error() -> None:
    raise ValueError(long_text())


async def return_many() -> list[object]:
    return [*range(150), THE_END]


@program
def with_long(what: str) -> Do[object, Any]:
    match what:
        case "error of a step":
            yield from free_call(raise_long_error)
        case "error of the workflow":
            raise ValueError(long_text())
        case "failure":
            yield from fail(ValueError(long_text()))
        case "many items":
            yield from free_call(return_many)
            return None
        case _:
            pass
    return {"text": long_text()}


@pytest.mark.parametrize(
    "what", ["error of a step", "error of the workflow", "failure", "result", "many items"]
)
async def test_a_link_leads_to_all_of_a_long_value(where: str, what: str) -> None:
    async with process(with_long, path=where) as durable, mounted(durable) as web:
        await durable.start(with_long(what), id="a")

        async def has_stopped() -> bool:
            return (await durable.status("a")).state != "running"

        await until(has_stopped)
        page = await web.get("run?id=a")
        assert "Show all" in text_of(page)
        whole = await read(web, next(link for link in links(page, "run?") if "open=0" in link))
    expected = f"148, 149, '{THE_END}']" if what == "many items" else long_text()
    assert expected in whole


async def test_a_whole_value_hides_what_its_beginning_would_hide(where: str) -> None:
    value = f"{long_text()} postgresql://ada:sesame@db/shop 4242424242424242 <script>"
    async with process(approval, path=where) as durable:
        await durable.start(approval(value), id="a")
        await until_it_waits(durable, "a")
        async with mounted(durable, redact=r"\d{16}") as web:
            page = await web.get("run?id=a&open=1")
    assert f"{THE_END} postgresql://" in page.text
    assert [secret for secret in ("sesame", "4242", "<script") if secret in page.text] == []


@program
def child(is_stuck: bool) -> Do[object]:
    if is_stuck:
        yield from failing(1)
    return (yield from free_call(echo, 1))


@program
def parent() -> Do[object, Any]:
    return (yield from gather([free_run_child(child(n >= 20), id=f"c-{n:02}") for n in range(50)]))


async def test_a_parent_links_its_stuck_children_and_has_a_way_to_all(where: str) -> None:
    async with process(parent, child, path=where) as durable, mounted(durable) as web:
        with pytest.raises(RunStuck):
            await durable.run(parent(), id="p")
        await get_stuck(durable, [("stranger", child(is_stuck=True))])
        page = await web.get("run?id=p")

        async def listed(path: str) -> list[str]:
            assert path in links(page, "children?")
            ids: list[str] = []
            paths = [path]
            while paths:
                part = await web.get(paths[0])
                ids += [link.removeprefix("run?id=") for link in links(part, "run?")[1:]]
                paths = [link for link in links(part, "children?") if "after=" in link]
            return ids

        children = [f"c-{n:02}" for n in range(50)]
        assert await listed("children?id=p") == children
        assert await listed("children?id=p&state=stuck") == children[20:]
    box = page.text.partition("waits only for runs that are stuck")[2].partition("</div>")[0]
    assert box.count('href="run?id=c-') == 20
