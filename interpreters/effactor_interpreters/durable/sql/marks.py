"""Marks: the takeovers of a run and its repeated steps, for the readers of its timeline.

They are no events, because a program cannot see them, and a replay does not need them.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Literal, NamedTuple

from effactor_interpreters.durable.damage import readable
from effactor_interpreters.storage.transactions import as_text, execute, execute_many

if TYPE_CHECKING:
    from collections.abc import Sequence

    from effactor_interpreters.durable.sql.run_ownership import Ownership
    from effactor_interpreters.storage.transactions import Transaction

_MOST_READ: Final = 100
# The commit of an owner may be repeated, if its answer was lost.
_INSERT: Final = """
    INSERT INTO effactor_marks (run, epoch, n, at, kind, position, what)
    VALUES ($1, $2, $3, $4, $5, $6, $7) ON CONFLICT DO NOTHING
"""
_READ_LATEST: Final = """
    SELECT n, at, kind, position, what FROM effactor_marks WHERE run = $1 AND n > $2 AND n <= $3
    ORDER BY epoch DESC, position LIMIT $4
"""


class Mark(NamedTuple):
    """Something that an owner has done when it resumed a run.

    Attributes:
        number: That of the next event.
        at: In seconds since 1970.
        kind: Whether it has taken the run over, or has repeated a step.
        position: Of the step; empty for a takeover.
        what: The text of the step, or the name of the replica.
    """

    number: int
    at: float
    kind: Literal["takeover", "repeated"]
    position: str
    what: str

    @property
    def explanation(self) -> str:
        """What it means, for readers."""
        if self.kind == "takeover":
            return "its last owner has crashed, or has lost its lease"
        return "no outcome was stored, so it runs again with the same key"


def store(ownership: Ownership, marks: Sequence[Mark]) -> Transaction[None]:
    """Store the marks of a run whose row is locked."""
    run, _owner, epoch = ownership
    rows = [(run, epoch, *mark._replace(what=as_text(mark.what))) for mark in marks]
    yield from execute_many(_INSERT, rows)


def read(run: str, first: int, last: int) -> Transaction[list[Mark]]:
    """Read the latest marks that follow the events from *first* to *last*; the oldest first."""
    rows = yield from execute(_READ_LATEST, run, first, last + 1, _MOST_READ)
    marks = [readable(Mark(*row)) for row in rows]
    return sorted(marks, key=lambda mark: (mark.at, mark.position))


def delete_of_runs(runs: list[str]) -> Transaction[None]:
    """Delete the marks of runs whose events are deleted."""
    yield from execute("DELETE FROM effactor_marks WHERE run {IN $1}", runs)
