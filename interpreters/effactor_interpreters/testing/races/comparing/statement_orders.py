"""`StatementOrders`: try different interleavings of concurrent operations' SQL statements.

A schedule lists which operation sends each statement. When the list is used up, the current
operation continues until it ends or blocks. From each run we derive new schedules, which switch to
a waiting operation at one more point. Schedules with the fewest switches come first, because nearly
all races need only one (Musuvathi and Qadeer, "Iterative Context Bounding", PLDI 2007). Among
these, switches just before a write come first: at that moment the operation has read everything
that the write depends on.

We skip a switch that could just as well come one statement earlier, or not at all. That is the case
if the statement before it, or all statements after it, do not *conflict* with the other operation's
remaining statements.

Conflicts are inferred from the table names in the statements. That misses triggers and views, so
this strategy never claims that it has tried all schedules.

Rejected: partial-order reduction. It treats a whole server as one object, and so tries hundreds of
orders for two short transactions.
"""

import heapq
import re
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple, override

from effactor.traces._record import TraceRecord
from effactor_interpreters.simulation.events.events import Firing, SimulatedEvent
from effactor_interpreters.simulation.servers.requests import (
    DatabaseRequest,
    ProtocolAction,
    RequestRole,
)
from effactor_interpreters.simulation.strategies.strategy import Proposal, Strategy
from effactor_interpreters.testing.races.comparing.serial_outcomes import NAMES
from effactor_interpreters.testing.races.comparing.statements import bare_name, words_of

if TYPE_CHECKING:
    from effactor_interpreters.simulation.scenario.recording import RecordedChoices

type Schedule = tuple[int, ...]

_POLLING_THRESHOLD: Final = 200
"""The number of consecutive steps or statements after which we assume that code is polling.

We delay some SQL statements to enforce an order. The running code might be polling for the effect
of a delayed statement, so at this limit we let one run.
"""

_ANY_TABLE: Final = "*"
"""A wildcard that matches every table. It is used for statements that mention no table, such as
taking an advisory lock.
"""

_FILE: Final = "/sqlite"
"""A pseudo-table that represents SQLite's file lock. Transactions can conflict even on different
tables: SQLite fails a transaction if another connection writes between its read and its write.
"""

# The keywords of statements that take locks. "share" and "update" also match SELECT ... FOR SHARE
# and FOR UPDATE.
_LOCKING_KEYWORDS: Final = frozenset(
    ("insert", "update", "delete", "merge", "truncate", "lock", "share")
)
_BEGIN: Final = re.compile(r"(?i)(?:begin|start transaction)\b[^;]*$")
_END: Final = re.compile(r"(?i)commit\b|rollback\b(?! to)|end\b")
_NO_EFFECT: Final = re.compile(r"(?i)savepoint|release|rollback to|set |pragma")


class Turn(NamedTuple):
    """An executed statement. *waiting* lists the other operations that had a statement ready."""

    operation: int
    database: str
    request: DatabaseRequest
    waiting: tuple[int, ...]


class _Queued(NamedTuple):
    """An entry in the priority queue of schedules. The first three fields are the sort key."""

    switches: int
    is_among_reads: bool
    number: int
    schedule: Schedule


class _Effect(NamedTuple):
    """The tables that a statement mentions, locks and changes.

    Attributes:
        published: The tables in which changes become visible to other connections.
        is_begin: Whether the statement begins a transaction. The order of two BEGINs matters,
            because it determines the transactions' `now()` values.
    """

    named: frozenset[str] = frozenset()
    locked: frozenset[str] = frozenset()
    published: frozenset[str] = frozenset()
    is_begin: bool = False

    def conflicts_with(self, other: _Effect) -> bool:
        return (
            (self.is_begin and other.is_begin)
            or _overlap(self.locked, other.locked)
            or _overlap(self.published, other.named)
            or _overlap(self.named, other.published)
        )


def _overlap(one: frozenset[str], other: frozenset[str]) -> bool:
    return bool(one and other) and (_ANY_TABLE in one | other or not one.isdisjoint(other))


def operation_of(subject: object) -> int | None:
    """Return the index of the operation that sent the database statement *subject*.

    Return None if *subject* is not a statement, or if no raced operation sent it.
    """
    if not isinstance(subject, DatabaseRequest) or not subject.role.is_essential:
        return None
    # The sender is a path that starts with the operation's name, such as "/first/...".
    name = subject.sender.split("/")[1]
    return NAMES.index(name) if name in NAMES else None


def _tables_in(request: DatabaseRequest, tables: Iterable[str]) -> frozenset[str]:
    words = words_of(request.sql or request.text)
    return frozenset(name for name in tables if bare_name(name) in words)


def _must_wait(event: SimulatedEvent) -> bool:
    """Return whether an event is a timer that must not fire just because we delay a statement.

    A sleep that is due may end. Otherwise, of two requests that sleep equally long, one would send
    all its statements before the other wakes up.
    """
    return isinstance(event, Firing) and not (event.timer.is_work and event.delay == 0)


class FollowingSchedule:
    """Picks the simulator's next event, so that statements run in the order of a given schedule.

    Events that are not statements run first.
    """

    sees_all = True

    def __init__(self, schedule: Schedule, on_turn: Callable[[Turn], None] | None = None) -> None:
        self._on_turn = on_turn
        self.turns: list[Turn] = []
        self._schedule = schedule
        self._other_steps = 0
        self._own_turns = 0

    def __call__(self, _position: int, options: Sequence[SimulatedEvent]) -> int:
        """Return the index of the event that happens next."""
        statements: dict[int, int] = {}
        others: list[int] = []
        for index, event in enumerate(options):
            operation = operation_of(event.subject)
            if operation is not None:
                statements.setdefault(operation, index)
            elif not (_must_wait(event) or event.is_variant):
                others.append(index)
        self._other_steps += 1
        if not statements or (others and self._other_steps < _POLLING_THRESHOLD):
            return others[0] if others else 0
        self._other_steps = 0
        operation = self._next_of(statements)
        event = options[statements[operation]]
        waiting = tuple(sorted(statements.keys() - {operation}))
        self.turns.append(Turn(operation, event.target, event.subject, waiting))
        if self._on_turn is not None:
            self._on_turn(self.turns[-1])
        return statements[operation]

    def _next_of(self, ready: Collection[int]) -> int:
        latest = self.turns[-1].operation if self.turns else 0
        is_scheduled = len(self.turns) < len(self._schedule)
        wanted = self._schedule[len(self.turns)] if is_scheduled else latest
        if wanted not in ready or self._own_turns > _POLLING_THRESHOLD:
            # Prefer a different operation. The one that ran last may be polling for another
            # operation's result.
            wanted = min(ready, key=lambda each: (each == latest, each))
        self._own_turns = self._own_turns + 1 if wanted == latest else 0
        return wanted


class StatementOrders(Strategy):
    """A search strategy that proposes the order of statements for each run.

    Args:
        serial_traces: One trace for each sequential order of the operations.
        tables: The names of all tables.
        are_alike: Whether the operations are identical.

    Attributes:
        has_overlapped: Whether two operations ever had a statement ready at the same time.
        named_tables: The tables that the statements of the sequential runs mention.
    """

    def __init__(
        self,
        serial_traces: Iterable[Iterable[TraceRecord]],
        tables: Collection[str],
        *,
        are_alike: bool,
    ) -> None:
        super().__init__(0)
        self.has_overlapped: bool = False
        self.named_tables: set[str] = set()
        self._tables = tables
        self._are_alike = are_alike
        # For each operation, the effects of the statements that it has sent in any run so far.
        self._known: dict[int, Counter[_Effect]] = {}
        self._queue: list[_Queued] = []
        self._queued: set[Schedule] = set()
        # Schedule prefixes that need no run, because they were already tried or are impossible.
        self._covered: set[Schedule] = set()
        self._has_begun = False
        self._chooser = FollowingSchedule(())
        serial = [_turns_of(trace) for trace in serial_traces]
        for turns in serial:
            self._remember(turns)
            for turn in turns:
                self.named_tables |= _tables_in(turn.request, tables)
        for turns in serial:
            self._queue_variations(turns)

    @property
    @override
    def done(self) -> bool:
        while self._queue and self._queue[0].schedule in self._covered:
            heapq.heappop(self._queue)
        # Do at least one concurrent run, even if no statements conflict.
        return not self._queue and self._has_begun

    @property
    def untried_before_writes(self) -> int:
        """The number of untried schedules that switch operations once, just before a write."""
        left = (each for each in self._queue if each.schedule not in self._covered)
        return sum(each.switches <= 1 and not each.is_among_reads for each in left)

    @override
    def propose(self) -> Proposal:
        self._chooser = FollowingSchedule(self.next_schedule())
        return Proposal(self._chooser, 0)

    @override
    def observe(self, run: RecordedChoices) -> None:
        self.add_run(self._chooser.turns)

    def next_schedule(self) -> Schedule:
        """Remove and return the queued schedule with the fewest switches between operations."""
        self._has_begun = True
        return heapq.heappop(self._queue).schedule if self._queue else ()

    def add_run(self, turns: Sequence[Turn]) -> None:
        """Record the statement order of a finished run, and queue variations of it."""
        self.has_overlapped |= any(turn.waiting for turn in turns)
        schedule = tuple(turn.operation for turn in turns)
        for index, turn in enumerate(turns):
            # Mark the choices at this position that need no further run: the operation that we have
            # just tried, and any operation that had no statement ready.
            impossible = self._known.keys() - set(turn.waiting)
            self._covered.update((*schedule[:index], each) for each in impossible)
        self._remember(turns)
        self._queue_variations(turns)

    def _remember(self, turns: Sequence[Turn]) -> None:
        effects = list(zip(turns, self._effects(turns), strict=True))
        operations = {turn.operation for turn in turns}
        for operation in operations:
            own = Counter(effect for turn, effect in effects if turn.operation == operation)
            for each in operations if self._are_alike else [operation]:
                # `|` keeps each effect's highest count in any single run, instead of adding the
                # counts.
                self._known[each] = self._known.get(each, Counter[_Effect]()) | own

    def _queue_variations(self, turns: Sequence[Turn]) -> None:
        """Queue schedules that follow a prefix of *turns*, and then switch to another operation."""
        effects = self._effects(turns)
        schedule = tuple(turn.operation for turn in turns)
        left = [Counter[_Effect](self._known.get(operation, {})) for operation in range(len(NAMES))]
        switches = 0
        # When the run switches from operation A to B, this holds the tables that A's last statement
        # used. It becomes None again as soon as a later statement conflicts with that statement.
        interrupted: _Effect | None = None
        for index in range(1, len(turns)):
            latest = turns[index - 1].operation
            effect = effects[index - 1]
            left[latest] -= Counter([effect])
            if interrupted is not None and interrupted.conflicts_with(effect):
                interrupted = None
            turn = turns[index]
            for other in turn.waiting:
                if latest not in {turn.operation, other}:
                    # The observed run already switches between operations at this point. So a
                    # schedule that switches to `other` here needs no additional switch.
                    self._add((*schedule[:index], other), switches)
                elif (
                    turn.operation == latest
                    # After a switch from operation A to B, switch again only once B has done
                    # something that conflicts with A's last statement. Otherwise the first switch
                    # would have been pointless.
                    and interrupted is None
                    and any(map(effect.conflicts_with, left[other]))
                    and any(a.conflicts_with(b) for a in left[latest] for b in left[other])
                ):
                    is_among_reads = not _is_about_to_write(turns, effects, index, left[other])
                    self._add(
                        (*schedule[:index], other), switches + 1, is_among_reads=is_among_reads
                    )
            if turn.operation != latest:
                # Count this switch between operations only if the previous operation could have
                # continued, meaning that it was neither finished nor blocked.
                was_free = latest in turn.waiting
                switches += was_free
                interrupted = effect if was_free else None

    def _add(self, schedule: Schedule, switches: int, *, is_among_reads: bool = False) -> None:
        if schedule not in self._queued:
            self._queued.add(schedule)
            heapq.heappush(
                self._queue, _Queued(switches, is_among_reads, len(self._queued), schedule)
            )

    def _effects(self, turns: Sequence[Turn]) -> list[_Effect]:
        effects: list[_Effect] = []
        uncommitted: dict[tuple[int, str], frozenset[str]] = {}
        in_transaction: set[tuple[int, str]] = set()
        just_begun: set[tuple[int, str]] = set()
        for turn in turns:
            connection = turn.operation, turn.database
            text = turn.request.text
            action = turn.request.action
            if _BEGIN.match(text):
                in_transaction.add(connection)
                just_begun.add(connection)
                effects.append(_Effect(is_begin=True))
            elif (
                _END.match(text)
                or action is ProtocolAction.CLOSE
                or turn.request.role is RequestRole.IMPLICIT_COMMIT
            ):
                in_transaction.discard(connection)
                just_begun.discard(connection)
                locked = uncommitted.pop(connection, frozenset[str]())
                effects.append(_Effect(locked=locked, published=locked))
            elif action is ProtocolAction.FETCH_MORE_ROWS or _has_no_effect(turn):
                effects.append(_Effect())
            else:
                effect = self._effect_of(turn)
                uncommitted[connection] = effect.locked.union(uncommitted.get(connection, ()))
                is_hidden = connection in in_transaction and turn.database == "/postgres"
                if not is_hidden:
                    effect = effect._replace(published=effect.locked)
                if turn.database == _FILE:
                    effect = _with_file(effect, is_first=connection in just_begun)
                just_begun.discard(connection)
                effects.append(effect)
        return effects

    def _effect_of(self, turn: Turn) -> _Effect:
        named = _tables_in(turn.request, self._tables)
        is_plain_read = named and _LOCKING_KEYWORDS.isdisjoint(
            words_of(turn.request.sql or turn.request.text)
        )
        if turn.database == "/redis":
            named = frozenset([turn.database])
        named = named or frozenset([_ANY_TABLE])
        return (
            _Effect(named) if is_plain_read and turn.database != "/redis" else _Effect(named, named)
        )


def _has_no_effect(turn: Turn) -> bool:
    """Return whether a statement can neither see nor affect what another connection does."""
    if turn.database == "/redis":
        return False  # SET only changes a setting in SQL, but it writes data in Redis
    if _NO_EFFECT.match(turn.request.text):
        return True
    # Django asks each new connection to SQLite for its features. On Postgres, such a query without
    # a table may take an advisory lock.
    words = words_of(turn.request.sql or turn.request.text)
    is_query = turn.request.text.lower().startswith("select")
    return turn.database == _FILE and is_query and "from" not in words


def _is_about_to_write(
    turns: Sequence[Turn], effects: Sequence[_Effect], start: int, of_other: Collection[_Effect]
) -> bool:
    """Return whether the operation that sent the statement `turns[start]` is about to write.

    It may read first, as long as those reads do not conflict with *of_other*, the statements that
    the other operation has yet to send.
    """
    for turn, effect in zip(turns[start:], effects[start:], strict=True):
        if turn.operation != turns[start].operation:
            continue
        if effect.locked:
            return True
        if any(map(effect.conflicts_with, of_other)):
            return False
    return False


def _with_file(effect: _Effect, *, is_first: bool) -> _Effect:
    if effect.locked:
        return effect._replace(published=effect.published | {_FILE})
    return effect._replace(named=effect.named | {_FILE}) if is_first else effect


def _turns_of(serial_trace: Iterable[TraceRecord]) -> list[Turn]:
    """Return a `Turn` for each SQL statement in the trace of a sequential run.

    Each turn lists the operations that ran later as waiting, as if the run had been concurrent.
    """
    records = [(operation_of(record.subject), record) for record in serial_trace]
    order = list(dict.fromkeys(operation for operation, _ in records if operation is not None))
    return [
        Turn(operation, record.target, record.subject, tuple(order[order.index(operation) + 1 :]))
        for operation, record in records
        if operation is not None
    ]
