"""`Shareable`: marks a transaction that may share its round trips and its commit with others.

Under load, Postgres runs shareable transactions of one kind as the members of one transaction: see
postgres/batches.py. Locks do not keep those members apart, and each sees what the others have
written so far. So marking a transaction is a promise:

* It changes no row that a transaction of the same kind, but with another key, reads or changes.
* The only exception is the end of a child run, which sends its exit to its parent. It does so last,
  beginning with a statement that has `{AFTER_NEIGHBORS}`. That statement waits until the other
  members have finished with their own rows, so a parent in the same batch has already ended.
* Its first lock for writing is on the row that its key names. Members run in the order of their
  keys, so two batches seldom deadlock. If they do, a short timeout ends their wait.

A transaction that cannot keep this promise is not shared. That is so for all that touch permits,
because the runs of one limit meet in its rows.

tests/storage/test_serial_order.py checks each kind: random members must leave the same tables and
results as if they had run one after another. It fails for a kind that it does not know.
"""

from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum, auto
from typing import TYPE_CHECKING, final

if TYPE_CHECKING:
    from effactor_interpreters.storage.transactions import Transaction

type Key = str | tuple[str, str]
"""Names the rows of a transaction: a run's id, an actor's name, or a sender and its receiver."""


class Kind(Enum):
    """What a shareable transaction does. Only transactions of one kind run together."""

    READ_REQUESTS = auto()
    READ_ARRIVALS = auto()
    READ_JOURNAL = auto()
    START_RUN = auto()
    APPEND_TO_JOURNAL = auto()
    RELEASE_RUN = auto()
    END_RUN = auto()

    TAKE_ACTOR = auto()
    SAVE_ACTOR = auto()
    RELEASE_ACTOR = auto()
    FIND_TIMER = auto()
    # An actor's commit locks its timers before its other tracks. A batch with both sorts of
    # tracks would lock them in another order, and could deadlock with that commit.
    ADVANCE_TIMER = auto()
    ADVANCE_TRACK = auto()


@final
@dataclass(slots=True)
class Shareable[A]:
    """Creates a transaction, like *make* does. Pass it to a `Database` in place of *make*."""

    kind: Kind
    key: Key
    make: Callable[[], Transaction[A]]

    def __call__(self) -> Transaction[A]:
        return self.make()
