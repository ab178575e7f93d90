"""What the pages say of rounds, and of workers that run only some workflows."""

import re

import pytest
from lives import process, waits
from sample_rounds import onboard, run_rounds, sync
from ui_clients import HOSTILE, OWN_ORIGIN, hidden_fields, links, mounted, text_of
from waiting import until

from effactor.errors import RunStuck
from effactor_interpreters.durable.pages import app

NO_WORKER = "No worker for sync is alive."
ONE_ROUND = "This ends only the current round."


@pytest.mark.thorough
async def test_the_page_of_a_run_has_its_round_signals_and_failures(where: str) -> None:
    async with process(sync, path=where) as durable, mounted(durable) as web:
        await run_rounds(durable, "r", "offline", "expired")
        for _ in range(21):  # some move to the journal, and the others stay in the inbox
            await durable.signal("r", "wanted", "wait", start=sync())
        await waits(durable, "r", "signal 'go'")
        text = text_of(await web.get("run?id=r"))
        assert "· round 3 ·" in text
        assert re.search(r"Failed rounds 2 of 3, the last [\w. ]+ ago with .{0,20}expired", text)
        assert "Waiting signals 20 · for this round or the next" in text
        assert "began again" not in text
        await durable.terminate("r")
        text = text_of(await web.get("run?id=r"))
        assert "· round 3 ·" in text
        assert "Waiting signals 20 · until a signal with start=" in text


async def test_failed_rounds_are_found_after_a_success(
    where: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def listed(query: str) -> list[str]:
        return re.findall(r"\d of \d failed \w+|More ids", text_of(await web.get(f"./?{query}")))

    async with process(sync, path=where) as durable, mounted(durable, redact="s3cr3t") as web:
        await run_rounds(durable, "ada", "offline", f"s3cr3t {HOSTILE}", "ok")
        await run_rounds(durable, "bob", "offline", "ok")
        await run_rounds(durable, "eve", "ok")
        assert await listed("") == ["1 of 2 failed bob", "2 of 3 failed ada"]
        assert await listed("id=a&program=sync") == ["2 of 3 failed ada"]
        assert await listed("program=other") == []
        monkeypatch.setattr(app, "_LISTED_FAILED_ROUNDS", 1)
        assert await listed("state=failed") == ["1 of 2 failed bob", "More ids"]
        for path in "./", "run?id=ada":
            assert not re.search("s3cr3t|<script", (await web.get(path)).text)


@pytest.mark.parametrize("verb", ["cancel", "terminate"])
async def test_the_form_for_one_round_does_not_end_a_later_round(where: str, verb: str) -> None:
    async with process(sync, path=where) as durable, mounted(durable) as web:
        for value in "wait", "wait", "ok":
            await durable.signal("r", "wanted", value, start=sync())
        form = await web.get(f"{verb}?id=r")
        assert ONE_ROUND in text_of(form)
        await durable.signal("r", "go")

        async def is_in_second_round() -> bool:
            return (await durable.status("r")).rounds == 2

        await until(is_in_second_round)
        form = await web.post(f"{verb}?id=r", data=hidden_fields(form), headers=OWN_ORIGIN)
        assert form.status_code == 409
        await durable.signal("r", "go")
        await durable.result("r")
        await durable.signal("r", "wanted", "wait", start=sync())
        form = await web.post(f"{verb}?id=r", data=hidden_fields(form), headers=OWN_ORIGIN)
        assert form.status_code == 409
        done = await web.post(f"{verb}?id=r", data=hidden_fields(form), headers=OWN_ORIGIN)
        assert done.status_code == 303


async def test_the_confirmations_for_a_stuck_round_say_what_follows(where: str) -> None:
    async with process(sync, path=where) as durable, mounted(durable) as web:
        await durable.signal("r", "wanted", "bug", start=sync())
        with pytest.raises(RunStuck):
            await durable.result("r")
        [cause] = links(await web.get("./"), "cause?")
        for path in "fail?id=r", cause.replace("cause", "fail-all", 1):
            assert "They begin the next round at once" in text_of(await web.get(path))


async def test_a_workflow_without_a_worker_is_named_until_one_starts(postgres_url: str) -> None:
    warnings = {
        "./": "2 runs cannot continue",
        "replicas": "2 runs cannot continue",
        "run?id=own": "This run cannot continue",
        "run?id=parent": "A child of this run cannot continue",
        "cancel?id=own": "Your request is stored",
        "signal?id=own": "The signal is stored",
    }
    async with (
        process(sync, onboard, path=postgres_url, only=[onboard]) as durable,
        mounted(durable) as web,
    ):
        await durable.start(sync(), id="own")
        await durable.start(onboard(), id="parent")
        await waits(durable, "parent", "child run 'child', which has no worker")
        for path, warning in warnings.items():
            assert f"{NO_WORKER} {warning}" in text_of(await web.get(path))
        for path in "terminate?id=own", "cancel?id=child", "cancel?id=parent":
            text = text_of(await web.get(path))
            assert "No worker" not in text
            assert ONE_ROUND not in text
        async with process(sync, onboard, path=postgres_url):
            for path in warnings:
                assert "No worker" not in text_of(await web.get(path))
            replicas = text_of(await web.get("replicas"))
    assert "only onboard" in replicas
    assert "all: sync, onboard" in replicas
