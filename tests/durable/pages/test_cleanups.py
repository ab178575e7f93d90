"""What the page says about runs that are stuck in a cleanup, and about verbs that cannot act."""

from contextlib import suppress

import httpx
import pytest
from operator_situations import PROGRAMS, fill
from ui_clients import OWN_ORIGIN, hidden_fields, links, text_of, viewing

from effactor import ActorSystem, Do, free_call, program
from effactor.durable import Durable
from effactor.errors import RunStuck

pytestmark = pytest.mark.process


async def page_of_cause(web: httpx.AsyncClient) -> httpx.Response:
    [cause] = links(await web.get("./"), "cause?")
    return await web.get(cause)


async def test_the_confirmation_of_fail_says_what_it_skips(where: str) -> None:
    await fill(where, ["cleanup", "parent", "step"])
    async with viewing(where) as web:
        in_cleanup = text_of(await web.get("fail?id=cleanup-1"))
        of_child = text_of(await web.get("fail?id=child-of-parent-1"))
        plain = text_of(await web.get("fail?id=step-1"))
    assert "skips the rest of that cleanup: the step `call refund('cleanup-1')`" in in_cleanup
    assert "Its cleanup runs" not in in_cleanup
    assert "parent" not in in_cleanup
    assert "of the run 'parent-1', so the rest of that parent's cleanup is given up" in of_child
    assert "Its cleanup runs" in plain
    assert "skip" not in plain


async def test_the_confirmation_of_fail_for_all_names_each_step(where: str) -> None:
    await fill(where, ["cleanup"])
    async with viewing(where) as web:
        [path] = links(await page_of_cause(web), "fail-all?")
        shown = text_of(await web.get(path))
    assert "ConnectionError: the provider is down A cleanup is skipped in 2 runs" in shown
    assert "`call refund('cleanup-1')`" in shown
    assert "`call refund('cleanup-2')`" in shown


def charge() -> None:
    raise ConnectionError


def refund() -> None:
    raise PermissionError


@program
def compensated() -> Do[None]:
    try:
        yield from free_call(charge)
    except ConnectionError:
        with suppress(PermissionError):
            yield from free_call(refund)
        raise


async def test_a_failed_run_names_its_failed_step_and_not_a_failed_compensation(where: str) -> None:
    async with ActorSystem() as system, Durable(system, where, [compensated]) as durable:
        with pytest.raises(RunStuck):
            await durable.run(compensated(), id="a")
        await durable.fail("a")
        with pytest.raises(ConnectionError):
            await durable.result("a")
    async with viewing(where) as web:
        assert "An unexpected error in charge" in text_of(await web.get("run?id=a"))


async def test_a_run_and_its_cause_say_why_resume_is_missing(where: str) -> None:
    await fill(where, ["bug"])
    async with viewing(where) as web:
        cause = await page_of_cause(web)
        for page in (await web.get("run?id=bug-2"), cause):
            assert "Resume is not possible: the run 'bug-2' has no step to repeat" in text_of(page)
            assert "and stays stuck:" not in text_of(page)  # the page already shows the reason
            assert links(page, "resume") == []
        [path] = links(cause, "fail-all?")
        assert (await web.get(path.replace("fail", "resume"))).status_code == 409


@pytest.mark.parametrize("name", ["cleanup", "cancelled", "misfit"])
async def test_cancel_for_all_counts_the_cancellations_that_have_to_wait(
    where: str, name: str
) -> None:
    await fill(where, [name])
    async with viewing(where) as web:
        [path] = links(await page_of_cause(web), "cancel-all?")
        confirmation = await web.get(path)
        answer = await web.post(path, data=hidden_fields(confirmation), headers=OWN_ORIGIN)
    assert "but the run stays stuck" in text_of(confirmation)
    # In "cancelled", the runs are stuck in the cleanup of an earlier cancellation.
    result = "This was a repetition" if name == "cancelled" else "the request is stored for 2 runs"
    assert result in text_of(answer)
    assert "Waiting for a repair: 2 runs" in text_of(answer)
    assert "Not done" not in text_of(answer)


async def test_cancel_for_all_leaves_out_the_child_of_a_cleanup(where: str) -> None:
    await fill(where, ["parent"])
    async with ActorSystem() as system:
        await Durable(system, where, []).terminate("parent-2")  # its child is no longer awaited
    async with viewing(where) as web:
        [path] = links(await page_of_cause(web), "cancel-all?")
        confirmation = await web.get(path)
    assert list(hidden_fields(confirmation)) == ["child-of-parent-2"]
    assert "This leaves out 1 run. For example, the run 'child-of-parent-1'" in text_of(
        confirmation
    )


async def test_a_run_names_the_stuck_grandchild_for_which_it_waits(where: str) -> None:
    await fill(where, ["grandparent", "patient"])
    reason = "it waits for the run 'child-of-inner-grandparent-1', which is stuck"
    async with viewing(where) as web:
        assert reason in text_of(await web.get("run?id=grandparent-1"))
        assert "stuck" not in text_of(await web.get("run?id=patient-1"))
    async with ActorSystem() as system:
        history = repr(await Durable(system, where, []).history("grandparent-1"))
    assert f"\nrunning: {reason}" in history
    assert history.endswith("do that for the run 'child-of-inner-grandparent-1', not for this one")


@pytest.mark.parametrize(
    ("name", "words", "raised"),
    [
        ("timeout", "has passed, and was resumed", 0),
        ("rejected", "was rejected, and was resumed", 0),
        ("cleanup", "has raised, and was resumed", 2),
    ],
)
async def test_the_timeline_shows_what_resume_has_set_aside(
    where: str, name: str, words: str, raised: int
) -> None:
    await fill(where, [name])
    async with ActorSystem() as system, Durable(system, where, PROGRAMS) as durable:
        await durable.resume(f"{name}-1")
        with suppress(RunStuck):
            await durable.result(f"{name}-1")
        assert words in repr(await durable.history(f"{name}-1"))
    async with viewing(where) as web:
        page = await web.get(f"run?id={name}-1")
    assert words in text_of(page)
    assert "timeout timeout" not in text_of(page)
    assert "no outcome was stored" not in text_of(page)
    assert "began again" not in text_of(page)  # although it has waited for its first worker
    assert page.text.count("<dt>Raised</dt>") == raised
