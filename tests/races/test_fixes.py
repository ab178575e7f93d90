"""The `fix:` line follows from the check that a race has fooled, or is left out."""

import sys
from dataclasses import replace
from types import SimpleNamespace
from typing import Final

import pytest
from fragments import DOCS

from effactor_interpreters.testing.races.capture import django_support
from effactor_interpreters.testing.races.comparing.outcomes import (
    Column,
    OperationResult,
    Outcome,
    Row,
    SerialRun,
    Table,
)
from effactor_interpreters.testing.races.racing import fixes
from effactor_interpreters.testing.races.racing.findings import Finding, Symptom
from effactor_interpreters.testing.races.racing.fixes import Evidence, Remedy, fix_for, remedy_for
from effactor_interpreters.testing.races.racing.stale_reads import StaleRead, Statement

COLUMNS: Final = [
    Column("id"),
    Column("n"),
    Column("name"),
    Column("team", "teams"),
    Column("a_id"),
]


def row(key: int, n: int | None = 0, name: str = "", team: int = 1) -> Row:
    return key, n, name, team, team


OLD: Final = [row(1), row(2, None, "other", 2)]
OTHER: Final = OLD[1]


def outcome(rows: list[Row], *order: int) -> Outcome:
    """Each request also adds a row to an audit log."""

    def tables(rows: list[Row], requests: int) -> dict[str, Table]:
        log = Table("log", COLUMNS, tuple(map(row, range(requests))), "id")
        return {"log": log, "t": Table("t", COLUMNS, tuple(rows), "id")}

    return Outcome(
        dict.fromkeys(order, OperationResult()), tables(OLD, 0), tables(rows, len(order))
    )


def serial(first: list[Row], both: list[Row], order: tuple[int, int] = (0, 1)) -> SerialRun:
    return SerialRun(outcome(OLD), outcome(first, order[0]), outcome(both, *order))


def evidence(read: str, write: str, wrong: str, rows: list[Row], *runs: SerialRun) -> Evidence:
    symptoms = frozenset(Symptom("POST /a", each) for each in wrong.split())
    finding = Finding("error" if "error" in wrong else "data", symptoms, reported=symptoms)
    stale = StaleRead(Statement(0, read, "", 1), Statement(1, write, "", 2), is_certain=True)
    return Evidence(finding, stale, runs, outcome(rows, 0, 1), (), is_on_sqlite=False)


def insertion(read: str, *, team: int = 3, second: str = "new", error: str = "") -> Evidence:
    one = [*OLD, row(3, 5, "new", team)]
    rows = one if error else [*one, row(4, 5, second, team)]
    found = evidence(read, "INSERT INTO t VALUES (1)", "count(t)", rows, serial(one, one))
    return found._replace(errors=[error])


def update(wrong: str, first: Row, both: Row, write: str = 'UPDATE "t" SET n = 1') -> Evidence:
    rows = [first, OTHER]
    return evidence("SELECT * FROM t", write, wrong, rows, serial(rows, [both, OTHER]))


def two_edits(wrong: str, reader: list[Row], other: list[Row], both: list[Row]) -> Evidence:
    runs = serial(other, both, (1, 0)), serial(reader, both)
    return evidence("SELECT * FROM t", "UPDATE t SET n = 1", wrong, reader, *runs)


LOST: Final = update("t.n", row(1, 1), row(1, 2))
assert LOST.stale is not None
SKEW: Final = two_edits("t.n", [row(1, 1), OTHER], [row(1), row(2, 1)], [row(1, 1), row(2, 1)])
WITH_NEW_ROW: Final = LOST._replace(
    serial_runs=[serial([row(1, 1), OTHER, row(3)], [row(1, 2), OTHER, row(3), row(4)])]
)
NEW_NAME: Final = insertion("SELECT * FROM t WHERE name = ?")
REPEATED_NAME: Final = NEW_NAME._replace(
    serial_runs=[*NEW_NAME.serial_runs, serial(OLD, [*OLD, row(3, name="other")], (1, 0))]
)
SAVED_AFTER_DELETION: Final = evidence(
    "SELECT * FROM t",
    "DELETE FROM t",
    "count(t)",
    [row(1, 1), OTHER],
    serial([row(1, 1), OTHER], [OTHER]),
    serial([OTHER], [OTHER], (1, 0)),
)
ROLLED_BACK: Final = replace(
    outcome([row(1, 1), OTHER], 0, 1),
    results={0: OperationResult(), 1: OperationResult(status=500)},
)
CREATED: Final = Outcome({0: OperationResult()}, {}, outcome(OLD, 0).after)
CASES: Final[dict[str, tuple[Evidence, Remedy | None]]] = {
    "a name": (insertion("SELECT * FROM t WHERE name = ? ORDER BY id"), fixes.UNIQUE),
    "a counted name": (insertion("SELECT count(*) FROM t WHERE name = ?"), fixes.UNIQUE),
    "a counted pair": (
        insertion("SELECT count(*) FROM t WHERE team = ? AND a_id = ?"),
        fixes.UNIQUE,
    ),
    "one for each team": (insertion("SELECT 1 FROM t WHERE team = ?"), fixes.UNIQUE),
    "a constraint": (insertion("SELECT 1 FROM t WHERE name = ?", error="UNIQUE"), fixes.UNIQUE),
    "other names": (insertion("SELECT 1 FROM t WHERE name LIKE ?", second="newer"), fixes.LOCK),
    "a limit of two": (insertion("SELECT * FROM t WHERE team = ?", team=1), fixes.LOCK),
    "a limit of one": (insertion("SELECT count(*) FROM t WHERE team = ?"), fixes.LOCK),
    "no foreign key": (insertion("SELECT count(*) FROM t WHERE a_id = ?"), fixes.LOCK),
    "a global limit": (insertion("SELECT count(*) FROM t"), fixes.LOCK),
    "a sum": (insertion("SELECT sum(n) FROM t WHERE name = ?"), fixes.LOCK),
    "a range": (insertion("SELECT 1 FROM t WHERE team = ? AND n < ?"), fixes.LOCK),
    "any row": (insertion("SELECT * FROM t"), None),
    "a single row": (insertion("SELECT * FROM t", error="UNIQUE"), fixes.UNIQUE),
    "a number": (LOST, fixes.CALCULATE),
    "an upsert": (update("t.n", row(1, 1), row(1, 2), "INSERT INTO t"), fixes.CALCULATE),
    "a text": (update("t.name", row(1, 0, "a"), row(1, 0, "aa")), fixes.LOCK_ROW),
    "a number and a text": (update("t.n t.name", row(1, 1, "a"), row(1, 2, "aa")), fixes.LOCK_ROW),
    "a reference": (update("t.team", row(1, team=2), row(1, team=3)), fixes.LOCK_ROW),
    "an id": (update("t.a_id", row(1, team=2), row(1, team=3)), fixes.LOCK_ROW),
    "a copied number": (update("log.n", row(1, 1), row(1, 2)), fixes.LOCK_ROW),
    "an unknown crash": (update("error(OSError)", row(1, 1), row(1, 2)), None),
    "two successes": (update("response t.n", row(1, 1), row(1, 2)), fixes.TAKE_LAST),
    "two successes with right rows": (update("response", row(1, 1), row(1, 1)), fixes.ONCE),
    "two successes with a text": (update("response t.name", row(1, 1), row(1, 1)), fixes.ONCE),
    "an audit row": (update("count(log)", row(1, 1), row(1, 1)), fixes.ONCE),
    "another column": (
        two_edits("t.n", [row(1, 0, "a"), OTHER], [row(1, 1), OTHER], [row(1, 1, "a"), OTHER]),
        fixes.OWN_COLUMNS,
    ),
    "a deleted row": (SAVED_AFTER_DELETION, fixes.NO_INSERT),
    "a count that deletes its row at zero": (
        evidence(
            "SELECT * FROM t",
            "UPDATE t SET n = 1",
            "count(t)",
            [row(1, 1), OTHER],
            serial([row(1, 1), OTHER], [OTHER]),
        ),
        fixes.LOCK_ROW,
    ),
    "a failed deletion": (SAVED_AFTER_DELETION._replace(concurrent=ROLLED_BACK), fixes.ONCE),
    "another row": (SKEW, fixes.LOCK_BOTH),
    "the same, reversed": (SKEW._replace(serial_runs=SKEW.serial_runs[::-1]), fixes.LOCK_BOTH),
    "no stale read": (LOST._replace(stale=None), None),
    "a guessed read": (LOST._replace(stale=LOST.stale._replace(is_certain=False)), None),
    "no outcome": (LOST._replace(concurrent=None), None),
    "a deadlock": (LOST._replace(errors=["deadlock detected"]), fixes.SAME_ORDER),
    "a locked file": (LOST._replace(errors=["database is locked"]), fixes.WRITE_FIRST),
    "Redis": (update("redis:visits.value", row(1), row(1)), fixes.ONE_COMMAND),
    "Redis and a row": (update("redis:visits.value t.n", row(1, 1), row(1, 2)), fixes.CALCULATE),
    "an update beside a new row": (WITH_NEW_ROW, fixes.CALCULATE),
    "a range with a constraint": (
        insertion("SELECT 1 FROM t WHERE n < ?", error="UNIQUE"),
        fixes.LOCK,
    ),
    "equal names in one order": (REPEATED_NAME, fixes.LOCK),
    "the reader runs second": (
        LOST._replace(serial_runs=[serial([row(1, 1), OTHER], [row(1, 2), OTHER], (1, 0))]),
        fixes.CALCULATE,
    ),
    "a column of numbers and texts": (
        LOST._replace(concurrent=outcome([row(1, 1), (2, "many", "", 2, 2)], 0, 1)),
        fixes.LOCK_ROW,
    ),
    "a table that the request creates": (
        LOST._replace(serial_runs=[SerialRun(outcome(OLD), CREATED, outcome(OLD, 0, 1))]),
        fixes.LOCK_BOTH,
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_the_remedy(name: str) -> None:
    found, remedy = CASES[name]
    assert remedy_for(found) == remedy
    assert (fix_for(found) is None) is (remedy is None)


@pytest.mark.parametrize(
    ("module", "is_configured", "code"),
    [
        ("django.db", True, "select_for_update()"),
        ("django.db", False, "FOR UPDATE"),
        ("sqlalchemy", True, "with_for_update()"),
    ],
)
def test_the_fix_is_in_the_words_of_the_orm(
    module: str, is_configured: bool, code: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    settings = SimpleNamespace(settings=SimpleNamespace(configured=is_configured))
    modules = {module: sys, "django.conf": settings}
    monkeypatch.setattr(fixes, "sys", SimpleNamespace(modules=modules))
    monkeypatch.setattr(django_support, "sys", SimpleNamespace(modules=modules))
    fix = fix_for(LOST)
    assert fix is not None
    assert fix.text.endswith(code)
    assert fix.link.endswith("#an-update-is-lost")


def test_the_advice_to_lock_says_how_sqlite_locks() -> None:
    on_sqlite = str(fix_for(LOST._replace(is_on_sqlite=True)))
    assert "calculate" in on_sqlite
    assert "BEGIN IMMEDIATE" in on_sqlite
    assert fix_for(NEW_NAME._replace(is_on_sqlite=True)) == fix_for(NEW_NAME)


def as_crash(found: Evidence) -> Evidence:
    return found._replace(finding=found.finding._replace(kind="error"))


def anchor_of(title: str) -> str:
    return "-".join("".join(c for c in title.lower() if c.isalnum() or c == " ").split())


DUPLICATE: Final = "A row is created twice, or an `IntegrityError` answers 500"
CRASH: Final = "A request crashes because its row has changed or is gone"
TITLES: Final[list[tuple[Evidence, str]]] = [
    (LOST, "An update is lost"),
    (CASES["a text"][0], "An update is lost that the database cannot calculate"),
    (CASES["a limit of two"][0], "The last item is sold twice"),
    (CASES["two successes"][0], "The last item is sold twice"),
    (SKEW, "Two changes of different rows break a rule"),
    (NEW_NAME, DUPLICATE),
    (as_crash(NEW_NAME), DUPLICATE),
    (as_crash(CASES["a range with a constraint"][0]), DUPLICATE),
    (CASES["two successes with right rows"][0], "A coupon or a token is accepted twice"),
    (CASES["another column"][0], "One edit undoes another"),
    (update("error(StaleDataError)", row(1, 1), row(1, 1)), CRASH),
    (SAVED_AFTER_DELETION, "A deleted row comes back"),
    (as_crash(SKEW), CRASH),
    (as_crash(CASES["a deadlock"][0]), "Two requests deadlock"),
    (as_crash(CASES["a locked file"][0]), "On SQLite: `database is locked`"),
    (CASES["Redis"][0], "A value in Redis is lost"),
]


@pytest.mark.parametrize(("found", "title"), TITLES)
def test_a_finding_links_the_section_on_its_own_kind(found: Evidence, title: str) -> None:
    fix = fix_for(found)
    assert fix is not None
    assert fix.link.endswith(f"#{anchor_of(title)}")


def test_each_fix_links_a_section_of_the_guide() -> None:
    lines = (DOCS / "races/fix.md").read_text(encoding="utf-8").splitlines()
    anchors = {anchor_of(line) for line in lines if line.startswith("##")}
    remedies = [each for each in vars(fixes).values() if isinstance(each, fixes.Remedy)]
    assert {each.section for each in remedies} <= anchors
