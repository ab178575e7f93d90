"""Runs that a release has begun continue under this code, and end as they did under that release.

If this fails, a change would break running workflows of users: undo it, or read the old format too.
Never write a frozen file again.
"""

import asyncio
import json
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest
from releases.layouts import migrate
from releases.released_runs import JOURNALS, durable_of, load, second_life

from effactor import ActorSystem
from effactor.errors import RunStuck


async def stuck_runs(path: Path) -> dict[str, RunStuck]:
    async with ActorSystem("shop") as system:
        return await durable_of(system, path).check()


async def replayed_runs(path: Path) -> dict[str, RunStuck]:
    async with ActorSystem("shop") as system:
        durable = durable_of(system, path)
        runs = await durable.runs()
        assert "succeeded" in {run.state for run in runs}
        return await durable.check(ids=[run.id for run in runs])


@pytest.mark.thorough
@pytest.mark.parametrize("journal", sorted(JOURNALS.glob("*.sql")), ids=lambda path: path.stem)
def test_the_runs_of_a_release_continue(
    journal: Path, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    path = tmp_path / "shop.db"
    load(journal.read_text(encoding="utf-8"), path)
    with closing(sqlite3.connect(path)) as db:
        # A retry uses the key of a step that has failed again.
        returned = """kind = 'step' AND is_settled AND body LIKE '{"$ok"%'"""
        stored = set(db.execute(f"SELECT run, key FROM events WHERE {returned}"))  # noqa: S608
    assert asyncio.run(stuck_runs(path)) == {}
    assert asyncio.run(replayed_runs(path)) == {}
    migrate(path)  # the simulation copies the file into a store that it has opened already

    expected = json.loads(journal.with_suffix(".json").read_text(encoding="utf-8"))
    for seed in range(3):
        ends = second_life(path, seed)
        assert ends == expected
        performed = {(run, key.split("/", 2)[2]) for run in ends for key in ends[run]["performed"]}
        assert performed.isdisjoint(stored)
    assert not caplog.messages  # such as that a stored reply was for another message
