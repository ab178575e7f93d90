"""What an operator does with the requests that `admission.py` has set aside."""

from typing import Final, NamedTuple

from effactor_interpreters.durable.records.damage import readable
from effactor_interpreters.storage.transactions import Transaction, execute

_LIST: Final = """
    SELECT n, at, run, kind, name, call, error FROM effactor_requests WHERE error IS NOT NULL
    ORDER BY n
"""
# Only one start of a run may wait, so we leave a start alone while another one does.
_RETRY: Final = """
    UPDATE effactor_requests AS request SET error = NULL
    WHERE n = $1 AND error IS NOT NULL AND NOT EXISTS (
        SELECT 1 FROM effactor_requests AS other
        WHERE other.run = request.run AND other.error IS NULL
            AND other.kind = 'start' AND request.kind = 'start'
    )
    RETURNING 1
"""
_DISCARD: Final = "DELETE FROM effactor_requests WHERE n = $1 AND error IS NOT NULL RETURNING 1"


class ListedRequest(NamedTuple):
    """A start or a signal that was set aside.

    Attributes:
        at: The Unix time of the user's call.
        kind: "start" or "signal".
        name: The name of the signal, if it is one.
        call: The text of the call to start, if there is one.
        error: Why it was set aside.
    """

    number: int
    at: float
    run: str
    kind: str
    name: str | None
    call: str | None
    error: str


def list_all() -> Transaction[list[ListedRequest]]:
    """List the requests that were set aside, the oldest first."""
    return [readable(ListedRequest(*row)) for row in (yield from execute(_LIST))]


def retry(number: int) -> Transaction[bool]:
    """Let a request that was set aside wait for its admission again. Return whether we did."""
    return bool((yield from execute(_RETRY, number)))


def discard(number: int) -> Transaction[bool]:
    """Delete a request that was set aside. Return whether there was one."""
    return bool((yield from execute(_DISCARD, number)))
