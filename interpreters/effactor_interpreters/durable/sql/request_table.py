"""Transactions that leave a start or a signal as a *request*, inside a user's transaction.

A user's transaction may stay open for hours. So with `connection=`, `start` and `signal` read
without locking, and insert a row into `effactor_requests`. After the commit, a short transaction of
ours performs that request: see `admission.py`.

Invariants:

* A user's transaction holds no row that a worker waits for. The only wait is that of a second
  transaction which starts the same id, because it must learn whether it has the same call.
* A request turns into a run at any moment, so an answer that depends on both tables comes from one
  statement. A requested run or round counts as begun, unless its request was set aside.
* The usual start and the usual signal do not make unrelated SERIALIZABLE transactions fail.

Rejected: changing the run's rows in the user's transaction, while workers skip locked rows. A
permit that is due to a locked run would still stop its `Limit`, and two signals could deadlock.
Advisory locks for ids would let an import exhaust the server's lock table.
"""

import json
from typing import Final

from effactor.programs._runs import used_key_error
from effactor_interpreters.durable.engine import StartedRun
from effactor_interpreters.durable.records.programs import ProgramCall
from effactor_interpreters.durable.sql import rounds, waiting_calls
from effactor_interpreters.durable.sql.inbox import NewItem, UnknownRun
from effactor_interpreters.storage.transactions import Transaction, as_key, as_text, execute

# If two SERIALIZABLE transactions both read a small table and insert into it, Postgres fails one of
# them, even if they name different ids:
# https://www.postgresql.org/docs/current/transaction-iso.html#XACT-SERIALIZABLE
# So at that level, a start looks for requested rounds only if its own transaction has requested
# one, and vice versa. These two transaction-local flags record that. If we miss the request of
# another transaction in this way, admission finds the conflict, and sets the later request aside.
_HAS_REQUESTED_START: Final = "effactor.has_requested_start"
_HAS_REQUESTED_ROUND: Final = "effactor.has_requested_round"

_REQUESTS_OF_RUN: Final = "FROM effactor_requests WHERE run = $1 AND error IS NULL"
# The requests that will begin a run or a round. If the id has a run, only a round can follow it.
_BEGINNINGS: Final = f"""
    {_REQUESTS_OF_RUN} AND (kind = 'start' OR program IS NOT NULL) AND NOT EXISTS (
        SELECT 1 FROM effactor_runs WHERE id = $1 AND (next_round IS NULL OR kind = 'start')
    )
"""  # noqa: S608 - of constants
# The usual start needs only the next two statements. We keep them simple, because Django prepares
# no statement, so Postgres plans them again in each view.
_INSERT_START: Final = """
    INSERT INTO effactor_requests (run, at, kind, program, call, digest, call_body)
    VALUES ($1, $2, 'start', $3, $4, $5, $6)
    ON CONFLICT DO NOTHING
    RETURNING n, {IS_SERIALIZABLE}, {SET_FLAG $7}
"""
_FIND_OTHER_CALL: Final = f"""
    SELECT 1 FROM effactor_runs WHERE id = $1
    UNION ALL
    SELECT 1 {_REQUESTS_OF_RUN} AND program IS NOT NULL AND n <> $2
        AND (NOT {{IS_SERIALIZABLE}} OR {{HAS_FLAG $3}})
"""  # noqa: S608 - of constants
# A SERIALIZABLE start does not read the requests. So it would miss one that was committed before
# its snapshot and admitted after it: the row no longer conflicts, and the run is not visible. This
# block raises a serialization failure then, as ON CONFLICT does for a row outside of the snapshot.
# It undoes its insert at once, and uses a table that no request reads. A DO block takes no
# parameters, so it gets the id from a transaction-local setting.
_SET_PROBED_ID: Final = "SELECT set_config('effactor.probed_id', $1, true)"
_FAIL_IF_STARTED_SINCE_SNAPSHOT: Final = """
    DO $$ BEGIN
        INSERT INTO effactor_events (run, n) VALUES (current_setting('effactor.probed_id'), 0)
        ON CONFLICT DO NOTHING;
        RAISE 'undo the insert';
    EXCEPTION WHEN raise_exception THEN NULL;
    END $$
"""
# Reads the call that has an id. That is the call of its run, unless the run is a round that has
# ended and the next round is requested.
_READ_CALL: Final = f"""
    SELECT call, digest, state,
        CASE WHEN state IN ('running', 'stuck') THEN 0 END AS n
    FROM effactor_runs WHERE id = $1
    UNION ALL
    SELECT call, digest, 'running', n {_BEGINNINGS}
    ORDER BY n NULLS LAST LIMIT 1
"""  # noqa: S608 - of constants

# The latest requested signals of a run, which a new one must not contradict. We read only a few, so
# that an import does not take quadratic time, and none if that could fail another transaction.
# Admission finds the conflicts that we miss. `inbox.py` explains the form of the limit.
_LATEST_SIGNALS: Final = f"""(
    SELECT * {_REQUESTS_OF_RUN} AND NOT {{IS_SERIALIZABLE}} ORDER BY n DESC LIMIT (SELECT 100)
) AS latest"""


def _uses_of_key(stored: str, requested: str) -> str:
    """Return a query for the signals with a key, given the parameters that have its two forms."""
    return f"""
        SELECT name, 0 AS n FROM effactor_signal_keys WHERE run = $1 AND key = {stored}
        UNION ALL
        SELECT name, n FROM {_LATEST_SIGNALS} WHERE key = {requested}
    """  # noqa: S608 - of constants


_READ_FIRST_USE_OF_KEY: Final = f"{_uses_of_key('$2', '$3')} ORDER BY n LIMIT 1"
_INSERT_SIGNAL: Final = """
    INSERT INTO effactor_requests (run, at, kind, name, body, link, key, seed)
    SELECT $1, $2, 'signal', $3, $4, $5, $6, $7
"""
# With NOT EXISTS, Postgres may scan all keys, in the hope of an early match.
_INSERT_USUAL_SIGNAL: Final = f"""{_INSERT_SIGNAL}
    WHERE EXISTS (SELECT 1 FROM effactor_runs WHERE id = $1 AND state IN ('running', 'stuck'))
        AND (SELECT count(*) FROM ({_uses_of_key("$8", "$6")}) AS uses) = 0
    RETURNING 1
"""  # noqa: S608 - of constants
_READ_RECEIVER: Final = f"""
    SELECT (SELECT state FROM effactor_runs WHERE id = $1),
        EXISTS (SELECT 1 {_BEGINNINGS}),
        EXISTS (SELECT 1 FROM effactor_signal_keys WHERE run = $1 AND key = $2)
            OR EXISTS (SELECT 1 {_REQUESTS_OF_RUN} AND key = $3)
"""  # noqa: S608 - of constants

_INSERT_ROUND: Final = """
    INSERT INTO effactor_requests
        (run, at, kind, name, body, link, key, seed, program, call, digest, call_body)
    VALUES ($1, $2, 'signal', $3, $4, $5, $6, $7, $8, $9, $10, $11)
    RETURNING {SET_FLAG $12}
"""
# Reads the call of a run that has no rounds, or of the request that will start such a run.
# The usual id has no requested start. EXISTS finds that out without reading its requested signals.
_READ_SINGLE_CALL: Final = f"""
    SELECT call FROM effactor_runs WHERE id = $1 AND next_round IS NULL
    UNION ALL
    SELECT call FROM (
        SELECT kind, call {_BEGINNINGS}
            AND CASE WHEN NOT {{IS_SERIALIZABLE}} OR {{HAS_FLAG $2}} THEN EXISTS (
                SELECT 1 FROM effactor_requests
                WHERE run = $1 AND CASE WHEN error IS NULL THEN kind END = 'start'
            ) END
        ORDER BY n LIMIT 1
    ) AS first_request WHERE kind = 'start'
"""  # noqa: S608 - of constants
_READ_REQUESTED_CALLS: Final = f"""
    SELECT program, call, digest, call_body FROM {_LATEST_SIGNALS}
    WHERE kind = 'signal' AND program IS NOT NULL ORDER BY n DESC LIMIT 2
"""  # noqa: S608 - of constants


class IdTaken(Exception):
    """An earlier call has the id of a start.

    This is an exception so that it rolls back our savepoint. Deleting our request would not do,
    because other starts of the id would still wait for its entry in the unique index.

    Attributes:
        earlier: That call.
    """

    def __init__(self, earlier: StartedRun) -> None:
        super().__init__(earlier)
        self.earlier: Final = earlier


def request_start(run: str, call: ProgramCall, now: float) -> Transaction[None]:
    """Request a run, or raise `IdTaken`."""
    values = (run, now, *_columns_of(call), _HAS_REQUESTED_START)
    while True:  # it repeats if the request that was in our way has been set aside or pruned
        inserted = yield from execute(_INSERT_START, *values)
        own, is_serializable, _ = inserted[0] if inserted else (None, False, None)
        # We look for a run only after the insert, which may have waited for another request of this
        # id. That request may have become a run by now.
        if inserted and not (yield from execute(_FIND_OTHER_CALL, run, own, _HAS_REQUESTED_ROUND)):
            if is_serializable:
                yield from execute(_SET_PROBED_ID, run)
                yield from execute(_FAIL_IF_STARTED_SINCE_SNAPSHOT)
            return
        for text, digest, state, number in (yield from execute(_READ_CALL, run)):
            if inserted and number == own:
                return
            raise IdTaken(StartedRun(text, digest, has_failed=state == "failed"))


def request_signal(item: NewItem, key: str | None, now: float) -> Transaction[bool]:
    """Request a signal without `start=`. Return False if the run has ended, and lacks the key."""
    values = _columns_of_signal(item, key, now)
    keys = (None, None) if key is None else (as_key(key), json.dumps(key))
    if (yield from execute(_INSERT_USUAL_SIGNAL, *values, keys[0])):
        return True
    yield from _is_repetition(item, key)  # it raises if the key has another name
    [[state, will_begin, has_key]] = yield from execute(_READ_RECEIVER, item.run, *keys)
    if will_begin or state in {"running", "stuck"}:
        yield from execute(_INSERT_SIGNAL, *values)
        return True
    if state is None:
        raise UnknownRun(item.run)
    return bool(has_key)


def request_round(
    item: NewItem, key: str | None, start: ProgramCall, now: float
) -> Transaction[None]:
    """Request a signal with `start=`."""
    for [text] in (yield from execute(_READ_SINGLE_CALL, item.run, _HAS_REQUESTED_START)):
        raise rounds.no_rounds_error(item.run, text)
    if (yield from _is_repetition(item, key)):
        return  # leave no request, because later calls would take it for the beginning of a round
    rows = yield from execute(_READ_REQUESTED_CALLS, item.run)
    yield from waiting_calls.check(item.run, start, [ProgramCall(*row) for row in reversed(rows)])
    values = (*_columns_of_signal(item, key, now), *_columns_of(start))
    yield from execute(_INSERT_ROUND, *values, _HAS_REQUESTED_ROUND)


def _is_repetition(item: NewItem, key: str | None) -> Transaction[bool]:
    """Like `signal_keys.is_repetition`, but also count the signals that are only requested."""
    if key is None:
        return False
    rows = yield from execute(_READ_FIRST_USE_OF_KEY, item.run, as_key(key), json.dumps(key))
    if any(name != item.key for name, _ in rows):
        raise used_key_error(item.run, item.key, key)
    return bool(rows)


def _columns_of(call: ProgramCall) -> tuple[str, ...]:
    return call.name, as_text(call.text), call.digest, call.body


def _columns_of_signal(item: NewItem, key: str | None, now: float) -> tuple[object, ...]:
    # A key may contain NUL, which Postgres rejects. JSON escapes it, and admission can undo that.
    stored_key = None if key is None else json.dumps(key)
    return item.run, now, item.key, item.body, item.link, stored_key, item.secret
