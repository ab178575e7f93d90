"""Transactions that *admit* the requests of `request_table.py`: they perform and delete them.

Invariants:

* A request is performed in the commit that deletes it, so it takes effect once.
* The requests of a run are admitted in the order of their numbers, under their row locks. We keep
  no cursor, because a lower number can be committed later.
* A request that cannot be performed is *set aside*: its row gets an `error`, and stays for an
  operator. No statement looks at that row again, so it blocks nothing.
* An `error` quotes no argument and no value, because it is also written to the log. The log line is
  lost if the process dies or loses its connection at that commit, but the row always has the error.
"""

import json
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from effactor._internal.quoting import quoted
from effactor_interpreters.durable.performing.performer import LOG
from effactor_interpreters.durable.performing.run_steps import signal_text
from effactor_interpreters.durable.records.damage import damaged_fields
from effactor_interpreters.durable.records.events import JournalEvent
from effactor_interpreters.durable.records.programs import ProgramCall
from effactor_interpreters.durable.sql import (
    commands,
    inbox,
    journal,
    rounds,
    signal_keys,
    waiting_calls,
    waiting_signals,
)
from effactor_interpreters.durable.sql.inbox import NewItem
from effactor_interpreters.durable.sql.run_formats import IS_READABLE
from effactor_interpreters.storage.schema import REQUEST_COLUMNS
from effactor_interpreters.storage.transactions import Row, Transaction, execute

BATCH_SIZE: Final = 100
"""How many requests one transaction admits at most."""

_COLUMNS: Final = f"n, {REQUEST_COLUMNS}"
_LOCK_OLDEST: Final = f"""
    SELECT {_COLUMNS} FROM effactor_requests WHERE run {{IN $1}} AND n <= $2 AND error IS NULL
    ORDER BY n LIMIT {BATCH_SIZE} {{FOR_UPDATE}}
"""  # noqa: S608 - of constants
_LOCK_ALL: Final = f"""
    SELECT {_COLUMNS} FROM effactor_requests WHERE error IS NULL ORDER BY n {{FOR_UPDATE}}
"""  # noqa: S608 - of constants
_LOCK_ONE: Final = f"""
    SELECT {_COLUMNS} FROM effactor_requests WHERE n = $1 AND error IS NULL {{FOR_UPDATE}}
"""  # noqa: S608 - of constants
_SET_ASIDE: Final = """
    UPDATE effactor_requests SET error = $2 WHERE n = $1 AND error IS NULL RETURNING run
"""
_READ_END: Final = f"""
    SELECT n, at, kind, waits FROM effactor_events JOIN effactor_runs ON id = run
    WHERE run = $1 AND {IS_READABLE} ORDER BY n DESC LIMIT 1
"""  # noqa: S608 - of constants
_MOVE_END: Final = "UPDATE effactor_events SET n = n + 1, waits = $3 WHERE run = $1 AND n = $2"


class SetAside(NamedTuple):
    """A request that could not be admitted, and the reason."""

    number: int
    run: str
    error: str


class Admitted(NamedTuple):
    """The result of one transaction.

    Attributes:
        taken: How many requests it has performed or set aside.
        set_aside: The requests that it could not perform.
        waiting: The ids at which it has left signals without a round.
    """

    taken: int
    set_aside: list[SetAside]
    waiting: list[waiting_signals.WaitingSignals]

    def report(self) -> None:
        """Log what the committed transaction has set aside or left waiting."""
        report(self.set_aside)
        for signals in self.waiting:
            waiting_signals.report(signals)


class _Start(NamedTuple):
    run: str
    at: float
    call: ProgramCall


class _Signal(NamedTuple):
    run: str
    at: float
    name: str
    body: str
    link: str
    key: str | None
    secret: str
    start: ProgramCall | None


class _Refused(Exception):
    """A request cannot be performed. It is raised before the request has changed any row."""


def admit(runs: Sequence[str], last: int) -> Transaction[Admitted]:
    """Admit a batch of the oldest requests for *runs*, up to the number *last*."""
    return (yield from _admit((yield from execute(_LOCK_OLDEST, list(runs), last))))


def admit_one(number: int) -> Transaction[Admitted]:
    """Admit one request. The earlier requests of its run must have been admitted."""
    return (yield from _admit((yield from execute(_LOCK_ONE, number))))


def admit_all() -> Transaction[Admitted]:
    """Admit all requests at once. This is for tests, in which nobody competes for the locks."""
    return (yield from _admit((yield from execute(_LOCK_ALL))))


def admit_late_signal(item: NewItem, key: str | None, now: float) -> Transaction[Admitted]:
    """Admit a signal that has no row, because its user's transaction was in another database.

    Raise `LookupError` if it cannot be performed.
    """
    request = _Signal(item.run, now, item.key, item.body, item.link, key, item.secret, None)
    after_end: dict[str, None] = {}
    try:
        yield from _signal(request, after_end)
    except _Refused as refusal:
        raise LookupError(str(refusal)) from None
    return Admitted(1, [], (yield from _record_waiting(after_end)))


def set_aside(number: int, error: str) -> Transaction[list[SetAside]]:
    """Keep a request for an operator. Return [] if somebody else has dealt with it."""
    rows = yield from execute(_SET_ASIDE, number, error)
    return [SetAside(number, run, error) for [run] in rows]


def report(requests: Iterable[SetAside]) -> None:
    """Log the requests that a committed transaction has set aside."""
    for request in requests:
        LOG.error(
            "a start or a signal for the run %s was committed, but has no effect: %s; it is kept "
            "as request %d, which `effactor runs requests` lists, retries or discards",
            quoted(request.run),
            request.error,
            request.number,
        )


def _admit(rows: Sequence[Row]) -> Transaction[Admitted]:
    requests: dict[int, _Start | _Signal] = {}
    refused: list[SetAside] = []
    for number, *columns in rows:
        try:
            requests[number] = _decode(columns)
        except _Refused as refusal:
            refused += yield from set_aside(number, str(refusal))
    done = yield from _create_new_runs(requests)
    others = {number: request for number, request in requests.items() if number not in done}
    after_end: dict[str, None] = {}  # the ids that got a signal after the end of their round
    for number, request in others.items():
        try:
            if isinstance(request, _Start):
                yield from _start(request)
            else:
                yield from _signal(request, after_end)
        except _Refused as refusal:
            refused += yield from set_aside(number, str(refusal))
        else:
            done.append(number)
    if done:
        yield from execute("DELETE FROM effactor_requests WHERE n {IN $1}", done)
    return Admitted(len(rows), refused, (yield from _record_waiting(after_end)))


def _record_waiting(runs: Iterable[str]) -> Transaction[list[waiting_signals.WaitingSignals]]:
    waiting: list[waiting_signals.WaitingSignals] = []
    for run in runs:
        signals = yield from waiting_signals.record(run)
        if signals is not None:
            waiting.append(signals)
    return waiting


def _decode(columns: Row) -> _Start | _Signal:
    run, at, kind, name, body, link, key, secret, *columns_of_call = columns
    call = ProgramCall(*columns_of_call)
    request: _Start | _Signal
    if kind == "start":
        request = _Start(run, at, call)
    elif kind == "signal":
        start = call if any(call) else None
        request = _Signal(run, at, name, body, link, _decode_key(key), secret, start)
    else:
        raise _Refused("its row is damaged: kind")
    if damaged := damaged_fields(request):
        raise _Refused(f"its row is damaged: {', '.join(damaged)}")
    return request


def _decode_key(stored: str | None) -> str | None:
    try:
        key: str | None = None if stored is None else json.loads(stored)
    except ValueError, RecursionError:
        raise _Refused("its row is damaged: key") from None
    return key


# ---------------------------------------------------------------- starts


def _create_new_runs(requests: dict[int, _Start | _Signal]) -> Transaction[list[int]]:
    """Perform the starts of unused ids together, which keeps an import cheap.

    Return the numbers of those requests.
    """
    first_numbers: dict[str, int] = {}
    new_runs: list[commands.NewRun] = []
    for number, request in requests.items():
        is_first = first_numbers.setdefault(request.run, number) == number
        if is_first and isinstance(request, _Start):
            new_runs.append(commands.NewRun(request.run, request.call, request.at))
    return [first_numbers[run] for run in (yield from commands.create_all(new_runs))]


def _start(request: _Start) -> Transaction[None]:
    creation = yield from commands.create(request.run, request.call, request.at)
    if not request.call.has_digest(creation.run.digest):
        raise _Refused("the id was started with a different call in the meantime")


# ---------------------------------------------------------------- signals


def _signal(request: _Signal, after_end: dict[str, None]) -> Transaction[None]:
    """Deliver a signal. Add its id to *after_end* if it has no `start=`, and its round is over."""
    item = NewItem(request.run, "signal", request.name, request.body, request.link, request.secret)
    run = yield from rounds.lock(request.run)
    try:
        is_repetition = yield from signal_keys.is_repetition(request.run, request.name, request.key)
    except ValueError:
        raise _Refused("a signal of another name has used its key in the meantime") from None
    if request.start is not None:
        try:
            if not is_repetition:
                yield from waiting_calls.check(request.run, request.start)
        except ValueError:
            raise _Refused("a start= with other arguments waits for its round") from None
        try:
            yield from rounds.deliver(item, request.key, request.start, request.at)
        except ValueError:
            raise _Refused("the id was started without start= in the meantime") from None
        return
    if run is None:
        raise _Refused("the run was pruned before the signal reached it")
    if run.is_unfinished:
        yield from inbox.deliver(item, request.key, request.at)
    elif is_repetition:
        return
    elif run.next_round is None:
        yield from _list_as_unread(item)
        number = run.inbox_count + 1
        yield from signal_keys.add(request.run, request.name, request.key, number, request.at)
    else:
        yield from rounds.deliver_after_end(item, request.key, run, request.at)
        after_end[request.run] = None


def _list_as_unread(item: NewItem) -> Transaction[None]:
    """Add a signal to an ended run's journal, as if it had come just before the end."""
    rows = yield from execute(_READ_END, item.run)
    for number, at, kind, waits in rows:
        if kind == "end":
            names = journal.unread_names_in(waits)
            new_waits = journal.encode_waits([], [*names, item.key])
            yield from execute(_MOVE_END, item.run, number, new_waits)
            what = signal_text(item.key)
            event = JournalEvent(number, at, "signal", item.key, what, item.body, item.link)
            yield from journal.write_events(item.run, [event])
            return
    raise _Refused("the run has ended, and this release cannot read its journal")
