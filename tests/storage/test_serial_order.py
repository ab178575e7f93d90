"""The members of a batch leave the same tables and results as if they had run one after another.

Locks do not keep the members of one batch apart, so each kind of `Shareable` must be here.
random_members.py draws the cases. They run on Postgres, in a transaction that is rolled back.
"""

import json
import re
import time
from collections import Counter
from collections.abc import AsyncIterator
from functools import partial
from pathlib import Path
from random import Random
from typing import Any, Final, NamedTuple

import pytest
from effort import seeds
from postgres_node import PostgresNode
from storage.random_members import DRAWINGS, LONG, NOW, Members

import effactor_interpreters
from effactor_interpreters.durable.sql import inbox
from effactor_interpreters.durable.sql.inbox import UnknownRun
from effactor_interpreters.durable.sql.run_ownership import LostRun
from effactor_interpreters.storage.postgres.batches import MAX_MEMBERS
from effactor_interpreters.storage.postgres.database import PostgresDatabase
from effactor_interpreters.storage.postgres.lockstep import in_lockstep
from effactor_interpreters.storage.schema import table_names
from effactor_interpreters.storage.shareable import Kind
from effactor_interpreters.storage.store import LeaseLost
from effactor_interpreters.storage.transactions import Transaction, execute

SIZES: Final = (2, 3, 3, 4, 4, 5, 6, 8, 12, MAX_MEMBERS)
USES: Final = [
    "actor_record Kind.FIND_TIMER",
    "admitter Kind.READ_ARRIVALS",
    "admitter Kind.READ_REQUESTS",
    "driver Kind.APPEND_TO_JOURNAL",
    "driver Kind.END_RUN",
    "engine Kind.START_RUN",
    "leases Kind.RELEASE_ACTOR",
    "replica Kind.READ_JOURNAL",
    "replica Kind.RELEASE_RUN",
    "replica Kind.START_RUN",
    "store Kind.SAVE_ACTOR",
    "store Kind.TAKE_ACTOR",
    "track_delivery self._kind_of_writes",
]
"""Each place that makes a `Shareable`: its module, and its kind."""
# The tables are named in the first column without their prefix, which would get a schema.
READ_ALL_ROWS: Final = " UNION ALL ".join(
    f"SELECT '{table.removeprefix('effactor_')}', row_to_json(each)::text FROM {table} AS each"  # noqa: S608 - of our schema
    for table in table_names()
)


class Outcome(NamedTuple):
    results: dict[object, object]
    rows: list[str]


class Comparison(NamedTuple):
    """Both outcomes of one case. An outcome is None if a member has raised."""

    in_lockstep: Outcome | None
    one_by_one: Outcome | None

    def differences(self) -> list[str]:
        """Describe what differs. pytest would need minutes to compare the texts of large tables."""
        together, serial = self
        if together is None or serial is None:
            return [f"a member has raised only {'in lockstep' if serial else 'in serial order'}"]
        results = [
            f"{key}: {together.results[key]!r} instead of {result!r}"
            for key, result in serial.results.items()
            if together.results[key] != result
        ]
        added = Counter(together.rows) - Counter(serial.rows)
        missing = Counter(serial.rows) - Counter(together.rows)
        return [*results, *(f"added: {row}" for row in added), *(f"lost: {row}" for row in missing)]


@pytest.fixture
async def database(postgres_server: PostgresNode) -> AsyncIterator[PostgresDatabase]:
    database = PostgresDatabase("test", postgres_server.new_schema())
    database.idle_timeout = 100
    yield database
    await database.close()


def without_clock(value: object) -> object:
    """Replace a time from the server's clock by its distance from now, in multiples of `LONG`."""
    if isinstance(value, int | float) and 1.5 * NOW < value < 10 * NOW:
        return f"in {round((value - time.time()) / LONG)}"
    return value


def read_rows() -> Transaction[list[str]]:
    rows: list[str] = []
    for table, text in (yield from execute(READ_ALL_ROWS)):
        columns = {name: without_clock(value) for name, value in json.loads(text).items()}
        rows.append(f"{table} {columns}")
    return sorted(rows)


def one_by_one(members: Members) -> Transaction[list[Any]]:
    results: list[Any] = []
    for member in members:
        results.append((yield from member()))  # noqa: PERF401 - a comprehension cannot yield
    return results


def outcome_of(members: Members, run: Transaction[list[Any]]) -> Transaction[Outcome | None]:
    yield from execute("SAVEPOINT filled")
    try:
        results = yield from run
    except LostRun, LeaseLost, UnknownRun:
        outcome = None
    else:
        keys = [member.key for member in members]
        outcome = Outcome(dict(zip(keys, results, strict=True)), (yield from read_rows()))
    yield from execute("ROLLBACK TO filled")
    return outcome


def compare(kind: Kind, seed: int) -> Transaction[Comparison]:
    yield from execute("SAVEPOINT empty")
    members = yield from DRAWINGS[kind](Random(seed), SIZES[seed % len(SIZES)])
    assert {member.kind for member in members} <= {kind}
    as_in_a_batch = sorted(members, key=lambda member: member.key)
    together = yield from outcome_of(as_in_a_batch, in_lockstep([each() for each in as_in_a_batch]))
    serial = yield from outcome_of(members, one_by_one(members))
    yield from execute("ROLLBACK TO empty")
    return Comparison(together, serial)


async def check(database: PostgresDatabase, kind: Kind, cases: range) -> None:
    committed = 0
    for seed in cases:
        comparison = await database.write(partial(compare, kind, seed))
        are_equal = comparison.in_lockstep == comparison.one_by_one
        assert are_equal, f"seed {seed}: {comparison.differences()}"
        committed += comparison.one_by_one is not None
    assert committed >= len(cases) / 2


def test_each_kind_of_shareable_transaction_has_random_members() -> None:
    assert [kind for kind in Kind if kind not in DRAWINGS] == []


@pytest.mark.thorough
def test_no_further_transaction_is_shared_under_the_name_of_a_tested_kind() -> None:
    """If this fails, add the new transaction to random_members.py, and then to `USES`."""
    found: list[str] = []
    for path in Path(effactor_interpreters.__file__).parent.rglob("*.py"):
        uses = re.findall(r"\bShareable\(\s*([\w.]+),", path.read_text(encoding="utf-8"))
        found += [f"{path.stem} {kind}" for kind in uses]
    assert sorted(found) == USES


@pytest.mark.parametrize("kind", Kind, ids=lambda kind: kind.name)
async def test_members_in_lockstep_have_the_outcome_of_a_serial_order(
    database: PostgresDatabase, kind: Kind
) -> None:
    await check(database, kind, range(2 * len(SIZES)))


@pytest.mark.campaign
@pytest.mark.parametrize("kind", Kind, ids=lambda kind: kind.name)
async def test_members_of_further_seeds_have_the_outcome_of_a_serial_order(
    database: PostgresDatabase, kind: Kind
) -> None:
    await check(database, kind, seeds(5 * len(SIZES)))


async def test_the_oracle_notices_a_child_that_does_not_wait_for_the_end_of_its_parent(
    database: PostgresDatabase, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(inbox, "_COUNT_ITEM", inbox._COUNT_ITEM.replace("{AFTER_NEIGHBORS}", ""))
    with pytest.raises(AssertionError, match="seed"):
        await check(database, Kind.END_RUN, range(2 * len(SIZES)))
