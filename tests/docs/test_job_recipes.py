"""The recipes for jobs keep their promises under bursts, backlogs, failures and kills.

Each test reads the workflows from their page, and replaces only the step that does the work.
"""

import asyncio
import re
import time
from collections.abc import AsyncGenerator, Callable, Coroutine
from contextlib import asynccontextmanager
from datetime import datetime
from itertools import pairwise
from types import SimpleNamespace
from typing import Any, Final, NamedTuple

import pytest
from fragments import blocks, define
from lives import DAY, SERVICE, outsider, process

from effactor import ActorSystem, Timeout
from effactor.durable import Durable
from effactor.errors import RunStuck
from effactor.interpreters import Simulation, simulate
from effactor.programs import step_key

URL: Final = "postgresql://db/documents"
HOUR: Final = 3600
TENANTS: Final = "durable/rounds.md"
PRIORITY: Final = "durable/rates-and-priority.md"


class Job(NamedTuple):
    subject: Any
    began: float


class Work:
    """A step that takes a minute, and notes its last argument once for each idempotency key."""

    def __init__(self) -> None:
        self.jobs: dict[str, Job] = {}
        self.attempts = 0
        self.corrupt: list[object] = []

    async def step(self, *arguments: object) -> None:
        subject = arguments[-1]
        self.attempts += 1
        if subject in self.corrupt:
            raise ValueError("corrupt")
        job = self.jobs.setdefault(step_key(), Job(subject, time.time()))
        assert job.subject == subject
        await asyncio.sleep(60)

    def subjects(self) -> list[Any]:
        return [job.subject for job in self.jobs.values()]


def recipes(page: str, work: Work, change: tuple[str, str] = ("", "")) -> SimpleNamespace:
    """Define the workflows of a page, with a *change* of their code that its text suggests."""
    code = "\n".join(block for block in blocks(page, "python") if "@program" in block)
    code = re.sub(r"(?m)^assert simulate.*", "", code)  # the page's own test runs its example
    assert change[0] in code
    names = define(code.replace(*change))
    names.update(dict.fromkeys(["load", "update_index", "send_report", "read_text"], work.step))
    return SimpleNamespace(**names)


def play(scenario: Callable[..., Coroutine[Any, Any, None]]) -> None:
    outcome = simulate(scenario, jitter=0, max_steps=1_000_000)
    if outcome.error is not None:
        raise outcome.error


@asynccontextmanager
async def killed_after_block(sim: Simulation, *workflows: Any) -> AsyncGenerator[Durable]:
    async with (
        ActorSystem("killed") as system,
        Durable(system, URL, workflows, service=SERVICE) as durable,
    ):
        yield durable
        sim.kill_replica(system)


# ---------------------------------------------------------------- one at a time


@pytest.mark.thorough
def test_a_burst_is_imported_in_order_despite_corrupt_files_and_a_kill() -> None:
    work = Work()
    work.corrupt = [0, 7, 8]
    guide = recipes(TENANTS, work)

    async def scenario(sim: Simulation) -> None:
        async with killed_after_block(sim, guide.import_file) as durable:
            for file in range(30):
                await guide.on_upload(durable, "ada", file)
            await asyncio.sleep(150)
        async with process(guide.import_file, path=URL) as durable:
            await durable.result("import/ada")
            assert (await durable.status("import/ada")).failed_rounds == 3

    play(scenario)
    assert work.subjects() == [file for file in range(30) if file not in work.corrupt]
    assert work.attempts == 31
    assert all(second.began - first.began >= 60 for first, second in pairwise(work.jobs.values()))


@pytest.mark.parametrize("name", ["misspelled", "file"])
def test_an_id_is_pruned_once_its_signals_are_discarded(name: str) -> None:
    work = Work()
    guide = recipes(TENANTS, work)

    async def scenario() -> None:
        async with process(guide.import_file, guide.discard) as durable:
            await guide.on_upload(durable, "ada", "first")
            for file in range(40):
                await durable.signal("import/ada", name, file, start=guide.import_file("ada"))
            await asyncio.sleep(90)
            assert name in (await durable.status("import/ada")).unread_signals
            await guide.discard_signals(durable, "import/ada", name)
            assert await durable.prune(0) == 1

    play(scenario)
    assert work.subjects() == (["first", 0] if name == "file" else ["first"])


# ---------------------------------------------------------------- debounce and batches


async def change_files(durable: Durable, guide: Any, files: range, pause: float = 0) -> None:
    for file in files:
        await durable.signal("sync/ada", "changed", file, start=guide.sync("ada"))
        await asyncio.sleep(pause)


@pytest.mark.thorough
@pytest.mark.parametrize("kill_after", [10, 130], ids=["in the step", "while it collects"])
def test_a_burst_becomes_full_batches_despite_a_kill(kill_after: int) -> None:
    work = Work()
    guide = recipes(TENANTS, work)

    async def scenario(sim: Simulation) -> None:
        async with killed_after_block(sim, guide.sync) as durable:
            await change_files(durable, guide, range(230))
            await asyncio.sleep(kill_after)
        async with process(guide.sync, path=URL) as durable:
            await durable.result("sync/ada")

    play(scenario)
    assert work.subjects() == [[*range(100)], [*range(100, 200)], [*range(200, 230)]]


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("pause", "quiet", "first_sizes"),
    [(20, ".timeout(30)", {15, 16}), (30, ".timeout(30)", set(range(1, 12))), (70, "", {5})],
    ids=["never quiet", "just at the timeout", "plain batches"],
)
def test_steady_changes_are_all_synced(pause: int, quiet: str, first_sizes: set[int]) -> None:
    work = Work()
    guide = recipes(TENANTS, work, (".timeout(30)", quiet))

    async def scenario() -> None:
        async with process(guide.sync) as durable:
            await change_files(durable, guide, range(35), pause)
            await durable.result("sync/ada")

    play(scenario)
    assert [file for batch in work.subjects() for file in batch] == list(range(35))
    assert len(work.subjects()[0]) in first_sizes


@pytest.mark.thorough
def test_a_stuck_sync_keeps_its_batch_and_the_later_changes() -> None:
    work = Work()
    work.corrupt = [[0, 1]]
    guide = recipes(TENANTS, work)

    async def scenario() -> None:
        async with process(guide.sync) as durable:
            await change_files(durable, guide, range(2))
            with pytest.raises(RunStuck):
                await durable.result("sync/ada")
            await change_files(durable, guide, range(2, 40), HOUR)
            work.corrupt.clear()
            await durable.resume("sync/ada")
            await durable.result("sync/ada")

    play(scenario)
    assert work.subjects() == [[0, 1], [*range(2, 40)]]


# ---------------------------------------------------------------- schedules

HOURLY: Final = "0 * * * *"
HALF_PAST: Final = "30 * * * *"


def report_times(work: Work) -> list[str]:
    times: list[datetime] = work.subjects()
    return [f"{due:%H:%M}" for due in times]


@pytest.mark.parametrize("offset", [-0.001, 0, 0.001])
@pytest.mark.parametrize(
    ("edits", "later"),
    [
        ([None, None, HALF_PAST], ["01:30", "02:30"]),
        ([HALF_PAST, None] * 10, []),
        ([None, HOURLY], ["02:00"]),
    ],
    ids=["created again", "deleted", "unchanged"],
)
def test_the_last_edit_wins_just_when_a_report_is_due(
    edits: list[str | None], later: list[str], offset: float
) -> None:
    work = Work()
    guide = recipes(TENANTS, work)

    async def scenario() -> None:
        async with process(guide.schedule, guide.report) as durable:
            await guide.set_schedule(durable, "ada", HOURLY)
            await asyncio.sleep(HOUR + offset)
            for cron in edits:
                await guide.set_schedule(durable, "ada", cron)
            with pytest.raises(ValueError, match="cron expression"):
                await guide.set_schedule(durable, "ada", "61 * * * *")
            await asyncio.sleep(1.75 * HOUR)
            assert await durable.runs("stuck") == []

    play(scenario)
    assert report_times(work) in (later, ["01:00", *later])


@pytest.mark.parametrize(
    ("edits", "expected"),
    [([], ["01:00", "06:00"]), ([None], []), ([None, HALF_PAST], ["05:30"])],
    ids=["unchanged", "deleted", "created again"],
)
def test_a_schedule_outlasts_a_kill_and_takes_edits_during_the_downtime(
    edits: list[str | None], expected: list[str]
) -> None:
    work = Work()
    guide = recipes(TENANTS, work)

    async def scenario(sim: Simulation) -> None:
        async with killed_after_block(sim, guide.schedule, guide.report) as durable:
            await guide.set_schedule(durable, "ada", HOURLY)
            await asyncio.sleep(600)
        async with outsider(guide.schedule, path=URL) as web:
            for cron in edits:
                await guide.set_schedule(web, "ada", cron)
        await asyncio.sleep(5 * HOUR)
        async with process(guide.schedule, guide.report, path=URL):
            await asyncio.sleep(HOUR)

    play(scenario)
    assert report_times(work) == expected


# ---------------------------------------------------------------- priority and fairness


async def seconds_for(durable: Durable, job: Any, run: str) -> float:
    began = time.time()
    await durable.run(job, id=run)
    return time.time() - began


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("change", "backlog", "longest_wait"),
    [
        (("", ""), 300, 60),
        (('"bulk ocr", 4', '"bulk ocr", 3'), 40, 0),
        (('"ocr", 4', '"ocr", 4, per=100'), 40, 200),
    ],
    ids=["as shown", "a place is kept", "under a rate"],
)
def test_urgent_jobs_pass_a_backlog_with_corrupt_files_also_after_a_kill(
    change: tuple[str, str], backlog: int, longest_wait: int
) -> None:
    work = Work()
    work.corrupt = [*range(5)]
    guide = recipes(PRIORITY, work, change)
    urgent = guide.scan("receipt", is_urgent=True)

    async def scenario(sim: Simulation) -> None:
        async with killed_after_block(sim, guide.scan) as durable:
            for file in range(backlog):
                await durable.start(guide.scan(file, is_urgent=False), id=str(file))
            assert await seconds_for(durable, urgent, "first") < longest_wait + 62
            await asyncio.sleep(10)
        async with process(guide.scan, path=URL) as durable:
            await asyncio.sleep(15)
            assert await seconds_for(durable, urgent, "second") < longest_wait + 62
            assert len(await durable.runs("failed")) == 5

    play(scenario)


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("limits", "backlog"),
    [("OCR.with_permit(ocr(file))", 150), ("BULK.with_permit(OCR.with_permit(ocr(file)))", 30)],
    ids=["as shown", "with priority"],
)
def test_tenants_with_backlogs_take_turns(limits: str, backlog: int) -> None:
    work = Work()
    guide = recipes(PRIORITY, work, ("(OCR.with_permit(ocr(file)))", f"({limits})"))

    async def scenario() -> None:
        async with process(guide.scan_fairly, guide.scan) as durable:
            for tenant in "ada", "bob":
                for file in range(backlog):
                    await durable.start(guide.scan_fairly(tenant, tenant), id=f"{tenant}/{file}")
            assert await seconds_for(durable, guide.scan_fairly("eve", "eve"), "eve") < 182
            await asyncio.sleep(310)
            if "BULK" in limits:
                assert await seconds_for(durable, guide.scan("", is_urgent=True), "urgent") < 122

    play(scenario)
    assert work.subjects().count("ada") >= 16
    assert abs(work.subjects().count("ada") - work.subjects().count("bob")) <= 4


# ---------------------------------------------------------------- other machines


@pytest.mark.thorough
def test_only_another_ocr_worker_takes_over_from_a_killed_one() -> None:
    work = Work()
    work.corrupt = [5]
    guide = recipes(PRIORITY, work)

    async def scenario(sim: Simulation) -> None:
        async with ActorSystem("general") as system, guide.general_worker(system) as durable:
            async with ActorSystem("killed") as killed, guide.ocr_worker(killed):
                for file in range(10):
                    await durable.start(guide.add_document(file), id=str(file))
                await asyncio.sleep(30)
                sim.kill_replica(killed)
            await asyncio.sleep(HOUR)
            assert work.attempts == 4
            reasons = [run.reason for run in await durable.runs(program=guide.ocr)]
            assert reasons == ["no worker for ocr is alive; start one"] * 4
            async with ActorSystem("gpu") as gpu, guide.ocr_worker(gpu):
                await asyncio.sleep(HOUR)
            states = [run.state for run in await durable.runs(program=guide.add_document)]
            assert sorted(states) == ["failed"] + ["succeeded"] * 9

    play(scenario)
    assert len(work.jobs) == 9


def test_a_timeout_in_the_parent_ends_the_wait_for_a_worker() -> None:
    work = Work()
    guide = recipes(
        PRIORITY, work, ("free_run_child(ocr(file))", "free_run_child(ocr(file)).timeout(600)")
    )

    async def scenario() -> None:
        async with ActorSystem("general") as system, guide.general_worker(system) as durable:
            with pytest.raises(Timeout):
                await durable.run(guide.add_document("receipt"), id="receipt")
            async with ActorSystem("gpu") as gpu, guide.ocr_worker(gpu):
                await asyncio.sleep(DAY)

    play(scenario)
    assert work.attempts == 0
