"""Each feature of each release continues under this code, and no stored name has changed.

If a test of frozen samples fails, undo the change, or read the old form too. If you have added
a kind of record, use it in `released_features.py`, and run `write_journal.py`.
"""

import asyncio
import json
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path
from typing import Any, Final
from unittest.mock import Mock

import pytest
from postgres_node import PostgresNode
from releases.frozen import NEWEST
from releases.layouts import UNUSED_COLUMN, postgres_layout, sqlite_layout
from releases.released_features import (
    LAST,
    Account,
    Add,
    Deployed,
    Stores,
    begin,
    durable_of,
    finish,
    new_system,
    waiting,
)
from releases.released_runs import JOURNALS, dump, load
from releases.released_stores import RELEASES, histories_of, states_of
from releases.stored_names import (
    declared_records,
    declared_words,
    found_in_sqlite,
    found_on_temporal,
)
from releases.versions import FORMAT_6, FORMAT_7, FORMAT_8, OLDEST, code_of, environment_for
from temporal_node import TemporalNode
from temporal_servers import replay_histories

from effactor import ActorSystem, SendOptions, free_ask, handle, virtual
from effactor.durable import Durable
from effactor.errors import EffactorError, RunStuck
from effactor.programs import Signal
from effactor_interpreters.durable.interpreter import observe
from effactor_interpreters.durable.machine.state_machine import Machine
from effactor_interpreters.durable.step_codec import StepCodec

THIS_RELEASE: Final = JOURNALS / NEWEST
UNFINISHED: Final = ("running", "stuck")
NOT_IN_JOURNALS: Final[dict[str, set[str]]] = {
    "tags of values": {"$frozendict", "$sentinel"},  # the samples must open on Python 3.14 too
    "kinds of needs": {"address"},  # it needs Redis
    "Need": {"failures"},  # only a track has it, until its next success
    # The journal of Postgres has requests, but we look for columns only in those of SQLite.
    "columns": {name for name in declared_words()["columns"] if name.startswith("requests.")},
    # On Temporal, these need a worker that dies, or whose code does not fit.
    "Heartbeat": {"phase", "blocked_for", "has_progress"},
    "Refusal": {"reason", "is_misfit", "verbs"},
    "fates of steps": {"lost", "refused", "unstorable"},
    "labels": {"only_wakes"},
    "_Line": set(declared_records()["_Line"]),  # a broker on Postgres only sends it
}
"""What no journal has. `test_no_stored_name_has_changed` covers these names, too."""

each_release = pytest.mark.parametrize("release", RELEASES, ids=lambda path: path.name)


def text_of(path: Path) -> str:
    return path.read_text(encoding="utf-8")


def json_of(path: Path) -> Any:
    return json.loads(text_of(path))


def reports_of_ended_runs(stores: Stores) -> dict[str, RunStuck]:
    """Replay each ended run with the code that has ended it."""

    async def check() -> dict[str, RunStuck]:
        async with new_system() as system:
            durable = durable_of(system, stores)
            ended = {run.id for run in await durable.runs()}
            ended -= {run.id for state in UNFINISHED for run in await durable.runs(state)}
            assert "other steps" in ended
            reports = await durable.check(ids=sorted(ended - {"plain answer"}))
        async with new_system() as system:
            handlers: Any = handle(Signal)(lambda _: "plain")
            durable = Durable(system, stores.runs, [waiting], handlers=handlers)
            return reports | await durable.check(ids=ended & {"plain answer"})

    Deployed.number = LAST
    return asyncio.run(check())


@pytest.mark.thorough
@each_release
def test_the_ended_runs_of_a_release_get_no_report(release: Path, tmp_path: Path) -> None:
    path = tmp_path / "service.db"
    load(text_of(release / "sqlite.sql"), path)
    assert reports_of_ended_runs(Stores(str(path), str(path))) == {}


@each_release
def test_a_service_continues_on_sqlite(release: Path, tmp_path: Path) -> None:
    path = tmp_path / "service.db"
    load(text_of(release / "sqlite.sql"), path)
    assert asyncio.run(finish(Stores(str(path), str(path)))) == json_of(release / "sqlite.json")
    assert reports_of_ended_runs(Stores(str(path), str(path))) == {}
    assert sqlite_layout(path) == sqlite_layout(tmp_path / "new.db")


@each_release
def test_a_service_continues_on_postgres(
    release: Path, postgres_server: PostgresNode, postgres_url: str
) -> None:
    import psycopg  # `make test` collects this file without the driver

    with psycopg.connect(postgres_url) as connection:
        connection.execute((release / "postgres.sql").read_bytes())
    assert reports_of_ended_runs(Stores(postgres_url, postgres_url)) == {}
    ends = asyncio.run(finish(Stores(postgres_url, postgres_url)))
    assert ends == json_of(release / "postgres.json")
    new_layout = postgres_layout(postgres_server, postgres_server.new_database())
    assert postgres_layout(postgres_server, postgres_url) == new_layout


BEGIN: Final = """
import asyncio, logging, sys
from releases.released_features import Stores, begin

logging.disable()
asyncio.run(begin(Stores(*sys.argv[1:])))
"""


@pytest.mark.parametrize(
    ("commit", "samples"),
    [(OLDEST, OLDEST), (FORMAT_6, "0.1.0"), (FORMAT_7, "inboxes"), (FORMAT_8, "format-8")],
)
def test_a_service_continues_on_temporal(
    commit: str,
    samples: str,
    temporal_server: TemporalNode,
    tmp_path: Path,
    tmp_path_factory: pytest.TempPathFactory,
) -> None:
    """No server can import a history, so the code that wrote the samples begins the runs again."""
    path = tmp_path / "data.db"
    stores = Stores(temporal_server.url_in_new_namespace(), str(path))
    variables = environment_for(code_of(commit, tmp_path_factory.getbasetemp()))
    subprocess.run([sys.executable, "-c", BEGIN, *stores], env=variables, cwd=tmp_path, check=True)
    ends = asyncio.run(finish(stores))
    assert reports_of_ended_runs(stores) == {}
    on_sqlite = json_of(JOURNALS / samples / "sqlite.json")
    only_on_sql = {"edited", "filling", "rounds", "not begun", "terminated", "progress"}
    # The id of that child has a random part.
    names = [name for name in on_sqlite.keys() - only_on_sql if not name.startswith("parent/")]
    assert {name: ends.get(name) for name in names} == {name: on_sqlite[name] for name in names}
    assert sqlite_layout(path) == sqlite_layout(tmp_path / "new.db")


@pytest.mark.thorough
@each_release
def test_the_workflow_fits_the_histories_of_temporal(release: Path) -> None:
    asyncio.run(replay_histories(histories_of(release)))


@each_release
def test_the_programs_end_as_in_the_histories_of_temporal(release: Path, tmp_path: Path) -> None:
    async def scenario() -> None:
        async with new_system() as system:
            stores = Stores("temporal://127.0.0.1:1/default/unused", str(tmp_path / "data.db"))
            environment = observe(durable_of(system, stores), Mock()).environment
            codec = StepCodec(environment.programs)
            for history in histories_of(release):
                for event in history.events:
                    task = event.activity_task_scheduled_event_attributes
                    if task.activity_type.name == "step":
                        codec.loads(task.input.payloads[1].data.decode())
                *_, state = [state async for state in states_of(history)]
                assert state.last is not None
                if state.last.again is not None:
                    continue
                machine = Machine(history.workflow_id, environment, state.journal, is_silent=True)
                with closing(machine):
                    list(machine.replay())
                assert machine.ending is not None
                assert state.last.ending is not None
                assert machine.ending.state == state.last.ending.state
                if machine.ending.state == "succeeded":  # the others have tracebacks
                    assert machine.ending == state.last.ending

    Deployed.number = LAST
    asyncio.run(scenario())


@each_release
def test_no_stored_name_has_changed(release: Path) -> None:
    stored = json_of(release / "names.json")
    for record, fields in stored["records"].items():
        assert declared_records()[record][: len(fields)] == fields, f"add to the end of {record}"
    for group, words in stored["words"].items():
        assert set(words) - set(declared_words()[group]) <= {UNUSED_COLUMN}, group


def test_this_release_has_saved_its_names() -> None:
    names = {"records": declared_records(), "words": declared_words()}
    assert json_of(THIS_RELEASE / "names.json") == names, (
        "run python tests/support/run_module.py releases.write_journal NAME"
    )


def test_the_service_still_writes_the_saved_names(tmp_path: Path) -> None:
    """This notices the names that are only in a statement of SQL, or in the code of a writer."""
    path = tmp_path / "service.db"
    asyncio.run(begin(Stores(str(path), str(path))))
    with closing(sqlite3.connect(path)) as db:
        assert found_in_sqlite(dump(db)) == found_in_sqlite(text_of(THIS_RELEASE / "sqlite.sql"))


def test_each_kind_of_record_is_in_a_journal() -> None:
    journals = [found_in_sqlite(text_of(path)) for path in JOURNALS.glob("*.sql")]
    for release in RELEASES:
        journals += [found_in_sqlite(text_of(release / "sqlite.sql")), found_on_temporal(release)]
    missing = {
        group: set(names).difference(*(found[group] for found in journals))
        for group, names in (declared_records() | declared_words()).items()
    }
    assert {group: names for group, names in missing.items() if names} == NOT_IN_JOURNALS


@each_release
def test_an_outbox_of_a_later_release_is_delivered_or_kept(release: Path, tmp_path: Path) -> None:
    path = tmp_path / "service.db"
    load(text_of(release / "sqlite.sql"), path)
    later = "SELECT * FROM outbox WHERE sender = 'later'"
    with closing(sqlite3.connect(path)) as db:
        db.executescript("""
            UPDATE channels SET needs = json_insert(needs, '$[#]', 'new');
            UPDATE outbox SET body = json_insert(body, '$[#]', 'new');
            UPDATE outbox SET body = json_insert(body, '$[2].new', 1) WHERE receiver LIKE '/%';
            UPDATE outbox SET body = json_insert(body, '$[1][#]', 6, '$[1][#]', 'new')
                WHERE receiver LIKE 'program %';
            INSERT INTO channels (sender, receiver, needs, holder, expires, length)
                VALUES ('later', 'hook', '["a new kind", "hook"]', '', 0, 1);
            INSERT INTO outbox (sender, receiver, version, n, id, at, needs, body)
                VALUES ('later', 'hook', 1, 0, 'id', 0, '["a new kind", "hook"]', '[]');
        """)
        before = db.execute(later).fetchall()
    assert asyncio.run(finish(Stores(str(path), str(path)))) == json_of(release / "sqlite.json")
    with closing(sqlite3.connect(path)) as db:
        assert db.execute(later).fetchall() == before


@pytest.mark.parametrize(
    ("change", "message_id"),
    [("UPDATE actors SET state = ?", "second"), ("UPDATE replies SET body = ?", "first")],
)
def test_an_actor_keeps_what_it_cannot_read(change: str, message_id: str, tmp_path: Path) -> None:
    path = tmp_path / "service.db"
    load(text_of(THIS_RELEASE / "sqlite.sql"), path)

    async def ask() -> None:
        async with ActorSystem("service", store=path) as system:
            options = SendOptions(id=message_id)
            await system.run_free(free_ask(virtual(Account, "ada"), Add(5), options=options))

    with closing(sqlite3.connect(path)) as db, db:
        db.execute(change, ['{"$ok":{"$later":1}}'])
        before = db.execute("SELECT state, replies.* FROM actors, replies").fetchall()
    with pytest.raises(EffactorError, match="a later release of effactor has written it"):
        asyncio.run(ask())
    with closing(sqlite3.connect(path)) as db:
        assert db.execute("SELECT state, replies.* FROM actors, replies").fetchall() == before
