"""The previous release checks today's stores, and we rehearse the next release.

For the rehearsal, the next release is built from today's code: with the mistakes that the check
must notice, and without them. The correct one is also rolled out, rolled back and rolled out again.
"""

import asyncio
import re
import shutil
from collections.abc import AsyncGenerator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from subprocess import PIPE
from typing import Final, NamedTuple

import pytest
from durable.upgrades import upgraded_shop
from durable.upgrades.upgraded_shop import durable_of, order
from lives import waits
from postgres_node import PostgresNode
from releases.cross_release import (
    TOO_NEW,
    complaints_in,
    verdicts_of,
)
from releases.frozen import JOURNALS, MIGRATIONS
from releases.versions import PREVIOUS, ROOT, code_of, environment_for
from run_module import command_for
from waiting import eventually

from effactor import ActorSystem
from effactor.errors import RunTooNew
from effactor_interpreters.durable.records.formats import FORMAT

pytestmark = pytest.mark.process

NEXT: Final = FORMAT + 1


class Edit(NamedTuple):
    """Replaces a text that occurs once in a file."""

    file: str
    old: str
    new: str


DURABLE: Final = "interpreters/effactor_interpreters/durable"
EVENTS: Final = f"{DURABLE}/records/events.py"
FEATURES: Final = "tests/support/releases/released_features.py"
FEED: Final = "        event = JournalEvent(self.next_number, at, kind,"
LAST_SIGNAL: Final = '            await durable.signal("patched", "begin")\n'
NEW_EVENT: Final = [
    # A new kind of event, which comes before each signal with the value "gift".
    Edit(EVENTS, '    "stopped",\n', '    "stopped",\n    "gift",\n'),
    Edit(
        f"{DURABLE}/machine/state_machine.py",
        'case "set aside" | "continued":',
        'case "set aside" | "continued" | "gift":',
    ),
    Edit(
        f"{DURABLE}/machine/state_machine.py",
        FEED,
        f"""        if body == '"gift"': self._feed_new(at, "gift")\n{FEED}""",
    ),
    # An old program gets that event, and so does a new one.
    Edit(
        FEATURES,
        "PROGRAMS: Final[list[Any]] = [",
        '@program\ndef wrapped():\n    yield from free_wait_for_signal("wrapping")\n'
        '    yield from free_wait_for_signal("go")\nPROGRAMS: Final[list[Any]] = [wrapped,',
    ),
    Edit(
        FEATURES,
        LAST_SIGNAL,
        f"""{LAST_SIGNAL}
            await durable.start(waiting(), id="old program")
            await durable.signal("old program", "go", "gift")
            await durable.result("old program")
            await durable.start(wrapped(), id="new program")
            await durable.signal("new program", "wrapping", "gift")
            await _until(durable, "new program", "'go'")
            await durable.signal("patched", "wrapping", "gift")
""",
    ),
]
ITS_FORMAT: Final = [
    Edit(
        f"{DURABLE}/records/formats.py", f"\nFORMAT: Final = {FORMAT}", f"\nFORMAT: Final = {NEXT}"
    ),
    Edit(f"{DURABLE}/records/formats.py", "int]] = {", f'int]] = {{"gift": {NEXT}, '),
]
NEW_FIELDS: Final = [
    # A new field in a record with names, and in a record with an order. All runs get both.
    Edit(
        EVENTS,
        "    rejected_results: int = 0\n",
        '    rejected_results: int = 0\n    release: str = "0.2"\n',
    ),
    Edit(EVENTS, '    child: str = ""\n', '    child: str = ""\n    release: str = "0.2"\n'),
]


def copy_code(folder: Path) -> Path:
    for part in "effactor", "interpreters", "tests/support", JOURNALS:
        shutil.copytree(ROOT / part, folder / part)
    shutil.copy(ROOT / "pyproject.toml", folder)
    return folder


def apply(code: Path, edits: list[Edit]) -> None:
    for edit in edits:
        file = code / edit.file
        text = file.read_text(encoding="utf-8")
        assert text.count(edit.old) == 1, f"adapt this edit to {edit.file}: {edit.old!r}"
        file.write_text(text.replace(edit.old, edit.new), encoding="utf-8")


def add_migration(code: Path, sql: str) -> None:
    number = len(list((code / MIGRATIONS).glob("*.sql"))) + 1
    (code / MIGRATIONS / f"{number:04}_next.sql").write_text(sql, encoding="utf-8")


def rename_column(code: Path, table: str, old: str, new: str) -> None:
    for file in (code / "interpreters").rglob("*.py"):
        text = file.read_text(encoding="utf-8")
        if old in text:
            file.write_text(re.sub(rf"\b{old}\b", new, text), encoding="utf-8")
    add_migration(code, f"ALTER TABLE {table} RENAME COLUMN {old} TO {new};")


def rename_field_of_reactions(code: Path, old: str, new: str) -> None:
    """Store a field under a new name, and still read the old name, as a careful author would."""
    parse = "            parts = from_json(text)\n"
    fall_back = f'            if "{new}" in parts: parts["{old}"] = parts.pop("{new}")\n'
    write = Edit(EVENTS, f'            "{old}": ', f'            "{new}": ')
    apply(code, [write, Edit(EVENTS, parse, parse + fall_back)])


def build_next_release(folder: Path) -> Path:
    code = copy_code(folder)
    new_column = Edit(
        f"{DURABLE}/sql/journal.py", "SET state = $2,", "SET ended_by = '0.2', state = $2,"
    )
    apply(code, [*NEW_EVENT, *ITS_FORMAT, *NEW_FIELDS, new_column])
    add_migration(code, "ALTER TABLE effactor_runs ADD COLUMN ended_by text;")
    return code


# ---------------------------------------------------------------- the previous release checks


def test_each_run_fits_the_previous_release_or_is_too_new_for_it(
    tmp_path: Path, tmp_path_factory: pytest.TempPathFactory
) -> None:
    """If this fails, see "Change a stored record" in CONTRIBUTING.md."""
    previous = code_of(PREVIOUS, tmp_path_factory.getbasetemp())
    verdicts = verdicts_of(previous, ROOT, tmp_path / "stores")
    assert complaints_in(verdicts) == {}
    assert {"shop: branches", "service: parent"} <= verdicts.keys()


def test_the_previous_release_accepts_a_correct_change(tmp_path: Path) -> None:
    verdicts = verdicts_of(ROOT, build_next_release(tmp_path), tmp_path / "stores")
    assert complaints_in(verdicts) == {}
    too_new = {run for run, verdict in verdicts.items() if verdict == TOO_NEW}
    assert too_new == {"service: patched", "service: old program", "service: new program"}


def test_the_previous_release_notices_an_event_without_a_format(tmp_path: Path) -> None:
    apply(copy_code(tmp_path), NEW_EVENT)
    complaints = complaints_in(verdicts_of(ROOT, tmp_path, tmp_path / "stores"))
    assert complaints.keys() == {"service: patched", "service: old program", "service: new program"}
    assert all("damaged" in complaint for complaint in complaints.values())


def test_the_previous_release_notices_a_renamed_column(tmp_path: Path) -> None:
    rename_column(copy_code(tmp_path), "effactor_events", "is_settled", "is_complete")
    # `check` does not read this column.
    rename_column(tmp_path, "effactor_limits", "rests_until", "resting_until")
    complaints = complaints_in(verdicts_of(ROOT, tmp_path, tmp_path / "stores"))
    assert complaints["service"].startswith("check raises StoreFailed")
    assert complaints["limits.rests_until in columns"] == "is no longer stored"


def test_the_previous_release_notices_a_renamed_field(tmp_path: Path) -> None:
    rename_field_of_reactions(copy_code(tmp_path), "received", "taken")
    # A replay does not compare this field.
    rename_field_of_reactions(tmp_path, "attempts", "attempt_numbers")
    complaints = complaints_in(verdicts_of(ROOT, tmp_path, tmp_path / "stores"))
    assert "is stuck" in complaints["service: patched"]
    assert complaints["attempts in Reaction"] == "is no longer stored"


# ---------------------------------------------------------------- both releases work


@asynccontextmanager
async def worker(url: str, release: Path | None = None) -> AsyncGenerator[None]:
    """Run a worker of today's code or of another *release*. It must log no warning."""
    variables = None if release is None else environment_for(release)
    command = *command_for(upgraded_shop.__name__), url
    process = await asyncio.create_subprocess_exec(
        *command, stdin=PIPE, stdout=PIPE, stderr=PIPE, env=variables
    )
    assert process.stdin is not None
    assert process.stdout is not None
    try:
        assert await process.stdout.readline() == b"ready\n"
        yield
    finally:
        process.stdin.close()
        _, log = await process.communicate()
        assert log.decode() == ""


async def test_orders_survive_a_rolling_upgrade_and_its_rollback(
    postgres_server: PostgresNode, postgres_url: str, tmp_path: Path
) -> None:
    url = postgres_url
    release = build_next_release(tmp_path)
    postgres_server.sql("CREATE TABLE public.ledger (key text UNIQUE, run text, what text)", url)
    wrappings = {f"{each}-{number:02}": each for number in range(18) for each in ("plain", "gift")}
    runs = list(wrappings)
    plain = runs[0::2]
    cancelled, side_by_side, *held_up = runs[1::2]

    def ended_by() -> set[str]:
        sql = (
            "SELECT id, ended_by FROM effactor_runs WHERE program = 'order' AND state <> 'running'"
        )
        return set(postgres_server.sql(sql, url))

    async with ActorSystem() as system, AsyncExitStack() as old, AsyncExitStack() as new:
        web = durable_of(system, url)  # it keeps the old release throughout

        async def place(some: list[str]) -> None:
            for run in some:
                await web.start(order(run), id=run)
                await waits(web, run, "signal 'wrapping'")

        async def count_packing() -> int:
            return sum(each.waits == ("signal 'packed'",) for each in await web.runs())

        # The upgrade, while orders arrive.
        await old.enter_async_context(worker(url))
        await place(runs[:10])
        await asyncio.gather(place(runs[10:26]), new.enter_async_context(worker(url, release)))
        await asyncio.gather(place(runs[26:]), old.aclose())
        for run, wrapping in wrappings.items():
            await web.signal(run, "wrapping", wrapping)
        await eventually(count_packing, len(runs))

        # The rollback. For a while, both releases work.
        await old.enter_async_context(worker(url))
        await web.signal(side_by_side, "packed")
        await eventually(ended_by, {f"{side_by_side}|0.2"})
        await new.aclose()
        assert await web.cancel(cancelled)
        for run in [*held_up, *plain]:
            await web.signal(run, "packed")
        assert [await web.result(run) for run in plain] == ["ship"] * len(plain)
        assert {each.id for each in await web.runs("running")} == {cancelled, *held_up}
        with pytest.raises(RunTooNew, match=f"has format {NEXT}, and effactor"):
            await web.result(held_up[0])

        # The next upgrade.
        await new.enter_async_context(worker(url, release))
        expected = {f"{run}|" if run in plain else f"{run}|0.2" for run in runs}
        await eventually(ended_by, expected)
    ledger = [
        f"{run}|{what}"
        for run, wrapping in wrappings.items()
        for what in ("charge", wrapping, "refund" if run == cancelled else "ship")
    ]
    assert sorted(postgres_server.sql("SELECT run, what FROM public.ledger", url)) == sorted(ledger)
