"""The idempotency keys of signals. `old_signal_keys` prunes them.

Invariants:

* A key stands for one signal name. A signal of another name with that key is refused.
* The commit that sets a signal aside also frees its key, so the corrected value can use it.
"""

from collections.abc import Sequence
from typing import Final

from effactor.programs._runs import used_key_error
from effactor_interpreters.durable.records.events import JournalEvent
from effactor_interpreters.durable.records.signal_marks import key_in, signals_set_aside
from effactor_interpreters.storage.transactions import Transaction, as_key, execute

_INSERT: Final = """
    INSERT INTO effactor_signal_keys (run, key, name, n, at) VALUES ($1, $2, $3, $4, $5)
    ON CONFLICT DO NOTHING
"""
_READ_LINK: Final = "SELECT detail FROM effactor_events WHERE run = $1 AND n = $2"
_DELETE: Final = "DELETE FROM effactor_signal_keys WHERE run = $1 AND n = $2 AND key = $3"


def is_repetition(run: str, name: str, key: str | None) -> Transaction[bool]:
    """Return whether the run has had the signal *name* with *key*.

    Raises:
        ValueError: If a signal of another name has used the key.
    """
    if key is None:
        return False
    sql = "SELECT name FROM effactor_signal_keys WHERE run = $1 AND key = $2"
    for [first_name] in (yield from execute(sql, run, as_key(key))):
        if first_name != name:
            raise used_key_error(run, name, key)
        return True
    return False


def add(run: str, name: str, key: str | None, number: int, now: float) -> Transaction[None]:
    """Store the key, if any, of the signal that is the inbox item *number*."""
    if key is not None:
        yield from execute(_INSERT, run, as_key(key), name, number, now)


def free(run: str, new_events: Sequence[JournalEvent]) -> Transaction[None]:
    """Delete the keys of the signals that the reactions to *new_events* have set aside."""
    for event in new_events:
        for number in signals_set_aside(event):
            links = [each.detail for each in new_events if each.number == number]
            links = links or [link for [link] in (yield from execute(_READ_LINK, run, number))]
            for row in filter(None, map(key_in, links)):
                yield from execute(_DELETE, run, row.number, row.key)
