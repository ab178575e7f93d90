"""Marks: annotations on a run's timeline that show takeovers and repeated steps.

Marks are not events, because a program cannot see them, and a replay does not need them.
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

from effactor_interpreters.durable.records.damage import readable
from effactor_interpreters.storage.transactions import Transaction, as_text, execute, execute_many

if TYPE_CHECKING:
    from effactor_interpreters.durable.sql.run_ownership import Ownership

_MOST_READ: Final = 100
# Ignore duplicates, because a commit is retried if its response was lost.
_INSERT: Final = """
    INSERT INTO effactor_marks (run, epoch, n, at, kind, position, what)
    VALUES ($1, $2, $3, $4, $5, $6, $7) ON CONFLICT DO NOTHING
"""
_READ_LATEST: Final = """
    SELECT n, at, kind, position, what FROM effactor_marks WHERE run = $1 AND n > $2 AND n <= $3
    ORDER BY epoch DESC, position LIMIT $4
"""


class Mark(NamedTuple):
    """Records that a replica took over a run, or repeated a step, when it resumed the run.

    Attributes:
        number: The number of the next event after the mark.
        at: The time, in seconds since 1970.
        kind: "takeover" or "repeated".
        position: The step's position; empty for a takeover.
        what: The step's description, or the replica's name.
    """

    number: int
    at: float
    kind: Literal["takeover", "repeated"]
    position: str
    what: str

    @property
    def explanation(self) -> str:
        """A sentence that explains the mark to an operator."""
        if self.kind == "takeover":
            return "its last owner has crashed, or has lost its lease"
        return "no outcome was stored, so it runs again with the same key"


def store(ownership: Ownership, marks: Sequence[Mark]) -> Transaction[None]:
    """Store the marks of a run whose row is locked."""
    run, _owner, epoch = ownership
    rows = [(run, epoch, *mark._replace(what=as_text(mark.what))) for mark in marks]
    yield from execute_many(_INSERT, rows)


def read(run: str, first: int, last: int) -> Transaction[list[Mark]]:
    """Read the latest marks for the event range *first* to *last*, oldest first."""
    rows = yield from execute(_READ_LATEST, run, first, last + 1, _MOST_READ)
    marks = [readable(Mark(*row)) for row in rows]
    return sorted(marks, key=lambda mark: (mark.at, mark.position))


def delete_of_runs(runs: list[str]) -> Transaction[None]:
    yield from execute("DELETE FROM effactor_marks WHERE run {IN $1}", runs)
