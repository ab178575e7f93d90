"""Check the history of a trial against what persistent actors promise on several replicas.

Each write appends the name of its run to the actor's log, and each reply contains the whole log. A
history ends with a read of each actor, after all work has ended. That *final log* is the only order
in which the writes can have happened, and a reply's length is its position in that order. So we can
decide linearizability without a search. A run is *applied* if it is in the final log.

A deletion ends a *life* of its actor, and the next life begins with an empty log. The witnesses of
the deletions show which of them were committed, and in which order. The final log is then the logs
of all lives, joined. Only an empty reply fits several lives, and we give it the earliest possible.

One rule is stricter than linearizability, which lets a write whose sender has timed out take effect
at any later time. We demand that a run is visible to each ask that is sent after the run began, or
else is never applied. Otherwise a slow charge could land behind the refund that found nothing.

Faults allow only this: handlers overlap and repeat, an ask raises `StoreFailed`, the asks of a
killed replica never end, and a client's tell is lost, because nobody has acknowledged it.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from enum import Enum
from itertools import chain
from typing import Final, NamedTuple

from replicas.history import (
    Answered,
    Asked,
    Began,
    Deleted,
    Ended,
    Event,
    Killed,
    Raised,
    Reply,
    TimerCancelled,
    TimerSet,
    Told,
)

_LONGEST_NESTED_WAIT: Final = 30.0  # seconds after which a nested ask may time out by itself
_CLOCK_ERROR: Final = 0.01  # timers follow the wall clock, and histories the monotonic clock


class Wrong(Enum):
    OVERLAP = "two handlers of an actor ran at the same time"
    REPEATED = "a handler ran again for the same message"
    DISCARDED = "the handler of a write ran, but was not applied"
    HANGS = "an ask never ended"
    ERROR = "an ask raised an error without a cause"
    LOST = "an acknowledged or stored message was not applied"
    TWICE = "a message was applied twice"
    UNSENT = "a message was applied that was refused, or that no committed run had sent"
    REPLY = "a reply does not belong to its message, or differs from its first reply"
    UNDONE = "a reply showed a state that was later undone"
    UNDELETED = "a run has found a state that was deleted"
    STALE = "a message was ordered before a reply that had arrived before it was sent"
    LATE = "a run was applied behind a later message, or began after its sender had given up"
    REORDERED = "the tells from one actor to another were applied in another order"
    TIMER_LOST = "a stored timer did not ring"
    TIMER_UNSET = "a timer rang that was replaced, cancelled, deleted, spent or never stored"
    TIMER_EARLY = "a timer rang before its time"


class Violation(NamedTuple):
    wrong: Wrong
    event: Event


class _Life(NamedTuple):
    """The *log* of an actor between two deletions. *start* counts the writes of earlier lives."""

    start: int
    log: tuple[str, ...]


def violations(history: Sequence[Event], *, has_faults: bool, has_cycles: bool) -> list[Violation]:
    checker = _Checker(history, has_faults=has_faults, has_cycles=has_cycles)
    found = [
        *checker.check_ends_of_asks(),
        *checker.check_replies(),
        *checker.check_real_time_order(),
        *checker.check_senders_wait(),
        *checker.check_applied_runs(),
        *checker.check_deletions(),
        *checker.check_tells(),
        *checker.check_timers(),
    ]
    if not has_faults:
        found += checker.check_turns()
    return found


def assert_is_right(
    history: Sequence[Event], *, has_faults: bool, has_cycles: bool = False
) -> None:
    found = violations(history, has_faults=has_faults, has_cycles=has_cycles)
    if found:
        lines = [f"{wrong.value}: {event}" for wrong, event in found]
        raise AssertionError("\n".join([*lines, "The history:", *map(str, history)]))


def events_of[E](kind: type[E], history: Sequence[Event]) -> list[E]:
    return [event for event in history if isinstance(event, kind)]


class _Checker:
    def __init__(self, history: Sequence[Event], *, has_faults: bool, has_cycles: bool) -> None:
        self._history = history
        self._has_faults = has_faults
        self._has_cycles = has_cycles
        self._asks = {ask.call: ask for ask in events_of(Asked, history)}
        self._runs = {run.run: run for run in events_of(Began, history)}
        self._timers = {timer.message: timer for timer in events_of(TimerSet, history)}
        last_logs: dict[str, tuple[str, ...]] = {}
        self._first_replies: dict[str, Reply] = {}
        for answer in events_of(Answered, history):
            ask = self._asks[answer.call]
            last_logs[ask.actor] = answer.reply.log
            self._first_replies.setdefault(ask.message, answer.reply)
        self._deletions = self._committed_deletions(last_logs)
        self._lives = {actor: self._lives_of(actor, log) for actor, log in last_logs.items()}
        # For each applied run, the length of its actor's final log after it.
        self._positions: dict[str, int] = {}
        self._applied: list[Began] = []
        for life in chain.from_iterable(self._lives.values()):
            for position, run in enumerate(life.log, start=life.start + 1):
                self._positions[run] = position
                self._applied.append(self._runs[run])

    def _committed_deletions(self, last_logs: dict[str, tuple[str, ...]]) -> list[Deleted]:
        by_witness = {each.witness: each for each in events_of(Deleted, self._history)}
        messages = [self._runs[run].message for log in last_logs.values() for run in log]
        return [by_witness[message] for message in messages if message in by_witness]

    def _lives_of(self, actor: str, last_log: tuple[str, ...]) -> list[_Life]:
        deleted = [each.log for each in self._deletions if self._runs[each.run].actor == actor]
        lives: list[_Life] = []
        start = 0
        for log in [*deleted, last_log]:
            lives.append(_Life(start, log))
            start += len(log)
        return lives

    def _lives_that_fit(self, reply: Reply) -> list[_Life]:
        lives = self._lives[self._runs[reply.run].actor]
        return [life for life in lives if reply.log == life.log[: len(reply.log)]]

    def _delivery(self, run: Began) -> str:
        """Name what must be handled once: the run's message, or one tick of a periodic timer."""
        timer = self._timers.get(run.message)
        if timer is not None and timer.is_periodic:
            return f"{run.message} {run.message_id}"
        return run.message

    def _is_committed(self, run: str) -> bool:
        """A read is in no log, so only its reply proves that its tells and timers are stored."""
        reply = self._first_replies.get(self._runs[run].message)
        return run in self._positions or (reply is not None and reply.run == run)

    def _may_be_committed(self, run: str) -> bool:
        began = self._runs[run]
        is_unanswered_read = began.effect == "read" and began.message not in self._first_replies
        return is_unanswered_read or self._is_committed(run)

    # ------------------------------------------------------------ asks

    def check_ends_of_asks(self) -> Iterator[Violation]:
        waiting: dict[str, Asked] = {}
        killed: set[str] = set()
        for event in self._history:
            if isinstance(event, Asked):
                waiting[event.call] = event
            elif isinstance(event, Killed):
                killed.add(event.replica)
            elif isinstance(event, Answered):
                del waiting[event.call]
            elif isinstance(event, Raised):
                ask = waiting.pop(event.call)
                if ask.replica not in killed and not self._has_cause(ask, event):
                    yield Violation(Wrong.ERROR, event)
        for ask in waiting.values():
            if ask.replica not in killed:
                yield Violation(Wrong.HANGS, ask)

    def _has_cause(self, ask: Asked, raised: Raised) -> bool:
        waited = raised.at - ask.at + _CLOCK_ERROR
        match raised.error:
            case "RefusedError":
                runs = self._runs.values()
                return any(run.message == ask.message and run.effect == "refuse" for run in runs)
            case "StoreFailed":
                return self._has_faults
            case "Deadlock":
                return ask.is_nested and self._has_cycles
            case "AskTimeout" if ask.timeout is not None:
                return waited >= ask.timeout
            case "AskTimeout":
                may_be_blocked = self._has_cycles or self._has_faults
                return ask.is_nested and may_be_blocked and waited >= _LONGEST_NESTED_WAIT
            case _:
                return False

    def check_replies(self) -> Iterator[Violation]:
        for answer in events_of(Answered, self._history):
            ask = self._asks[answer.call]
            reply = answer.reply
            run = self._runs[reply.run]
            if run.message != ask.message or reply != self._first_replies[ask.message]:
                yield Violation(Wrong.REPLY, answer)
            elif run.effect == "write" and run.run not in self._positions:
                yield Violation(Wrong.LOST, answer)
            elif not self._lives_that_fit(reply):
                yield Violation(Wrong.UNDONE, answer)

    def check_real_time_order(self) -> Iterator[Violation]:
        writes = {run.message: self._positions[run.run] for run in self._applied}
        unsent = {*writes, *self._first_replies}
        starts: Counter[str] = Counter()  # for each message, the start of its reply's life
        # For each actor, the greatest position so far of a reply, and of a run that has begun.
        shown: Counter[str] = Counter()
        begun: Counter[str] = Counter()
        for event in self._history:
            if isinstance(event, Answered):
                ask = self._asks[event.call]
                actor = ask.actor
                shown[actor] = max(shown[actor], starts[ask.message] + len(event.reply.log))
            elif isinstance(event, Began):
                begun[event.actor] = max(begun[event.actor], self._positions.get(event.run, 0))
            elif isinstance(event, Asked | Told) and event.message in unsent:
                # Only the first call counts, because a repeated id gets the first reply.
                message = event.message
                unsent.remove(message)
                reply = self._first_replies.get(message)
                if reply is not None:
                    earliest = max(shown[event.actor], begun[event.actor])
                    starts[message] = self._start_of_life(reply, earliest)
                if message in writes:
                    preceding = writes[message] - 1
                else:
                    preceding = starts[message] + len(self._first_replies[message].log)
                if preceding < shown[event.actor]:
                    yield Violation(Wrong.STALE, event)
                elif preceding < begun[event.actor]:
                    yield Violation(Wrong.LATE, event)

    def _start_of_life(self, reply: Reply, earliest: int) -> int:
        """Choose the first life that puts a reply at or after *earliest*, or else the last life."""
        starts = [life.start for life in self._lives_that_fit(reply)]
        late_enough = [start for start in starts if start + len(reply.log) >= earliest]
        return min(late_enough, default=max(starts, default=0))

    def check_senders_wait(self) -> Iterator[Violation]:
        open_calls: Counter[str] = Counter()
        for event in self._history:
            if isinstance(event, Asked):
                open_calls[event.message] += 1
            elif isinstance(event, Answered | Raised):
                open_calls[self._asks[event.call].message] -= 1
            elif isinstance(event, Began) and open_calls.get(event.message) == 0:
                yield Violation(Wrong.LATE, event)

    # ------------------------------------------------------------ handlers

    def check_applied_runs(self) -> Iterator[Violation]:
        receivers = {ask.message: ask.actor for ask in self._asks.values()}
        for tell in events_of(Told, self._history):
            if tell.run is None or self._may_be_committed(tell.run):
                receivers[tell.message] = tell.actor
        for timer in self._timers.values():
            receivers[timer.message] = self._runs[timer.run].actor
        delivered: set[str] = set()
        for run in self._applied:
            if run.effect != "write" or receivers.get(run.message) != run.actor:
                yield Violation(Wrong.UNSENT, run)
            if self._delivery(run) in delivered:
                yield Violation(Wrong.TWICE, run)
            delivered.add(self._delivery(run))

    def check_deletions(self) -> Iterator[Violation]:
        """A deleted write is in no later life, and only the deleting run shows its own write."""
        for run, count in Counter(self._applied).items():
            if count > 1:
                yield Violation(Wrong.UNDELETED, run)
        deleting = {deletion.run for deletion in self._deletions}
        for answer in events_of(Answered, self._history):
            if deleting.intersection(answer.reply.log) - {answer.reply.run}:
                yield Violation(Wrong.UNDELETED, answer)

    def check_turns(self) -> Iterator[Violation]:
        running: Counter[str] = Counter()
        delivered: set[str] = set()
        for event in self._history:
            if isinstance(event, Ended):
                running[self._runs[event.run].actor] -= 1
            elif isinstance(event, Began):
                if running[event.actor]:
                    yield Violation(Wrong.OVERLAP, event)
                if self._delivery(event) in delivered:
                    yield Violation(Wrong.REPEATED, event)
                if event.effect == "write" and event.run not in self._positions:
                    yield Violation(Wrong.DISCARDED, event)
                running[event.actor] += 1
                delivered.add(self._delivery(event))

    # ------------------------------------------------------------ tells and timers

    def check_tells(self) -> Iterator[Violation]:
        positions = {run.message: self._positions[run.run] for run in self._applied}
        latest: Counter[tuple[str, str]] = Counter()  # the last position, by sender and receiver
        for tell in events_of(Told, self._history):
            is_owed = not self._has_faults if tell.run is None else self._is_committed(tell.run)
            if is_owed and tell.message not in positions:
                yield Violation(Wrong.LOST, tell)
            elif is_owed and tell.run is not None:
                track = (self._runs[tell.run].actor, tell.actor)
                if positions[tell.message] < latest[track]:
                    yield Violation(Wrong.REORDERED, tell)
                latest[track] = positions[tell.message]

    def check_timers(self) -> Iterator[Violation]:
        changes: defaultdict[str, list[TimerSet | TimerCancelled]] = defaultdict(list)
        for event in self._history:
            if isinstance(event, TimerSet | TimerCancelled):
                changes[event.run].append(event)
        for actor, lives in self._lives.items():
            pending: list[TimerSet] = []
            for life in lives:
                pending = self._timers_of_reads(actor, life)  # no timer outlasts a deletion
                for run in life.log:
                    timer = self._timers.get(self._runs[run].message)
                    if timer is not None and timer not in pending:
                        yield Violation(Wrong.TIMER_UNSET, self._runs[run])
                    elif timer is not None and not timer.is_periodic:
                        pending.remove(timer)
                    pending = _after(changes[run], pending)
            # The last tick of a periodic timer cancels it, so no timer may remain. But the timer of
            # a read that also fits an earlier life may have been deleted.
            excused = [each for life in lives[:-1] for each in self._timers_of_reads(actor, life)]
            for timer in pending:
                if self._is_committed(timer.run) and timer not in excused:
                    yield Violation(Wrong.TIMER_LOST, timer)
        yield from self._check_times_of_timers()

    def _timers_of_reads(self, actor: str, life: _Life) -> list[TimerSet]:
        """Return the timers that reads may have set in one life of an actor.

        These timers have no names, so it does not matter where in that life they were set.
        """
        timers: list[TimerSet] = []
        for timer in self._timers.values():
            run = self._runs[timer.run]
            if run.actor == actor and run.effect == "read" and self._may_be_committed(run.run):
                reply = self._first_replies.get(run.message)
                if reply is None or life in self._lives_that_fit(reply):
                    timers.append(timer)
        return timers

    def _check_times_of_timers(self) -> Iterator[Violation]:
        rings: Counter[str] = Counter()
        for run in self._applied:
            timer = self._timers.get(run.message)
            if timer is not None:
                rings[run.message] += 1
                due = self._runs[timer.run].at + rings[run.message] * timer.seconds
                if run.at + _CLOCK_ERROR < due:
                    yield Violation(Wrong.TIMER_EARLY, run)


def _after(changes: Sequence[TimerSet | TimerCancelled], timers: list[TimerSet]) -> list[TimerSet]:
    """Return the timers that an actor has after the *changes* of one run."""
    for change in changes:
        timers = [timer for timer in timers if timer.name is None or timer.name != change.name]
        if isinstance(change, TimerSet):
            timers.append(change)
    return timers
