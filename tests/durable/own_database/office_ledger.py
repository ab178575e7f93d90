"""What users have sent in the oracle of open transactions, and the rules for what came of it.

Times are those of a logical clock. A call without `connection=` is a transaction of its own.
"""

import math
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import combinations
from typing import NamedTuple

from durable.own_database.user_transactions import NOT_SERIALIZABLE, OK, Command, Isolation
from office_programs import CLOSE


@dataclass(eq=False)
class Period:
    began: float
    ended: float = math.inf


@dataclass(eq=False)
class UserTransaction(Period):
    """*isolation* is None for a call without `connection=`."""

    isolation: Isolation | None = None
    has_committed: bool = False

    @property
    def has_snapshot(self) -> bool:
        return self.isolation in {"REPEATABLE READ", "SERIALIZABLE"}


@dataclass(eq=False)
class Call:
    command: Command
    transaction: UserTransaction
    period: Period
    answer: str = ""

    @property
    def counts(self) -> bool:
        return self.answer == OK and self.transaction.has_committed

    @property
    def sees_before(self) -> float:
        """The call has seen each transaction that had ended by this time."""
        return self.transaction.began if self.transaction.has_snapshot else self.period.began

    def must_precede(self, other: Call) -> bool:
        if self.transaction is other.transaction:
            return self.period.began < other.period.began
        return self.transaction.ended < other.transaction.began

    def is_visible_to(self, other: Call) -> bool:
        if self.transaction is other.transaction:
            return self.answer == OK and self.period.ended < other.period.began
        return self.counts and self.transaction.ended < other.sees_before


class Effects(NamedTuple):
    """What has come of the calls. A step that a kill has repeated is listed once.

    Attributes:
        opened: The id and the variant of each order that has begun.
        read: The values that runs have read, in their order.
        filed: The values for which a child has run.
        journaled: The values in the journals of the orders, read or not, in their order.
        aside_starts: The id and the variant of each start that was set aside.
        aside_values: The values of the signals that were set aside.
    """

    opened: list[tuple[str, int]]
    read: list[str]
    filed: list[str]
    journaled: list[str]
    aside_starts: list[tuple[str, int]]
    aside_values: list[str]


@dataclass
class Ledger:
    calls: list[Call] = field(default_factory=list[Call])
    prunes: list[Period] = field(default_factory=list[Period])

    def starts_of(self, run: str) -> list[Call]:
        return [c for c in self.calls if c.command.run == run and c.command.kind == "start"]

    def signals(self) -> list[Call]:
        return [c for c in self.calls if c.command.kind != "start" and c.command.value != CLOSE]

    def closing_of(self, run: str) -> Call | None:
        closings = (c for c in self.calls if c.command.run == run and c.command.value == CLOSE)
        return next(closings, None)

    def deliveries(self) -> list[list[Call]]:
        """Group the committed signals. Those with one key are one delivery."""
        groups: dict[tuple[str, str], list[Call]] = {}
        for call in self.signals():
            if call.counts:
                command = call.command
                groups.setdefault((command.run, command.key or command.value), []).append(call)
        return list(groups.values())

    def faults(self, effects: Effects) -> list[str]:
        wrong_answers = [call for call in self.calls if not self._is_answer_right(call)]
        return [
            *(f"has a wrong answer: {call}" for call in wrong_answers),
            *self._faults_of_starts(effects),
            *self._faults_of_signals(effects),
            *self._faults_of_order(effects.read),
            *self._faults_of_order(effects.journaled),
        ]

    # ------------------------------------------------------------ answers

    def _is_answer_right(self, call: Call) -> bool:
        command = call.command
        isolation = call.transaction.isolation
        starts = [each for each in self.starts_of(command.run) if each is not call]
        if call.answer == NOT_SERIALIZABLE:
            is_contested = command.kind == "start" and bool(starts)
            return isolation == "SERIALIZABLE" or (call.transaction.has_snapshot and is_contested)
        if call.answer == "ValueError" and command.kind == "start":
            return any(
                each.command.variant != command.variant
                and (each.counts or each.is_visible_to(call))
                and each.period.began < call.period.ended
                for each in starts
            )
        if call.answer == "LookupError" and command.kind == "signal":
            is_known = any(each.is_visible_to(call) for each in starts)
            return not is_known or self._was_closed_by(command.run, call.period.ended)
        return call.answer == OK

    def _was_closed_by(self, run: str, time: float) -> bool:
        closing = self.closing_of(run)
        return closing is not None and closing.period.began < time

    # ------------------------------------------------------------ starts

    def _faults_of_starts(self, effects: Effects) -> Iterator[str]:
        for run in sorted({c.command.run for c in self.calls if c.command.kind == "start"}):
            starts = [call for call in self.starts_of(run) if call.counts]
            opened = [variant for each, variant in effects.opened if each == run]
            if len(opened) != bool(starts):
                yield f"{run} has begun {len(opened)} times after {starts}"
            winners = [call for call in starts if call.command.variant in opened]
            if opened and not winners:
                yield f"{run} has begun with a call that nobody has committed"
            losers = [call for call in starts if call not in winners]
            for loser in losers:
                if not any(_may_overtake(winner, loser) for winner in winners):
                    yield f"has lost without a cause: {loser} to {winners}"
            lost = Counter(call.command.variant for call in losers)
            aside = Counter(variant for each, variant in effects.aside_starts if each == run)
            # Equal starts may share one request.
            if aside.keys() != lost.keys() or aside - lost:
                yield f"the variants {list(aside)} of {run} are set aside, and {losers} have lost"

    # ------------------------------------------------------------ signals

    def _faults_of_signals(self, effects: Effects) -> Iterator[str]:
        for values in effects.read, effects.journaled, effects.aside_values:
            yield from (f"{value} is repeated" for value, n in Counter(values).items() if n > 1)
        if sorted(effects.filed) != sorted(effects.read):
            yield "the children have not run once for each signal"
        arrived = {*effects.read, *effects.journaled}
        aside = set(effects.aside_values)
        committed = {call.command.value for call in self.signals() if call.counts}
        yield from (f"{value} was never committed" for value in (arrived | aside) - committed)
        yield from (f"{value} has arrived, and is set aside" for value in arrived & aside)
        for calls in self.deliveries():
            values = {call.command.value for call in calls}
            if len(values & arrived) > 1:
                yield f"one key has arrived twice: {calls}"
            if not values & (arrived | aside):
                yield f"is lost: {calls}"
        for call in self.signals():
            value = call.command.value
            if value in aside and not self._may_be_pruned(call):
                yield f"is set aside without a cause: {call}"
            is_unread = value in arrived and value not in effects.read
            if is_unread and not self._was_closed_by(call.command.run, call.transaction.ended):
                yield f"has come in time, and was not read: {call}"

    def _may_be_pruned(self, call: Call) -> bool:
        """Tell whether a signal's run can have been pruned between the call and its commit."""
        run = call.command.run
        if call.command.kind == "round" or call.transaction.isolation is None:
            return False
        return any(
            call.sees_before < prune.ended
            and prune.began < call.transaction.ended
            and (not self.starts_of(run) or self._was_closed_by(run, prune.ended))
            for prune in self.prunes
        )

    def _faults_of_order(self, values: list[str]) -> Iterator[str]:
        by_value = {call.command.value: call for call in self.signals()}
        for first, second in combinations([by_value[value] for value in values], 2):
            is_same_run = first.command.run == second.command.run
            is_same_name = first.command.name == second.command.name
            if is_same_run and is_same_name and second.must_precede(first):
                yield f"{first} has overtaken {second}"


def _may_overtake(winner: Call, loser: Call) -> bool:
    """Tell whether *loser* could not have been refused at once.

    A direct start does not wait for an open one. A snapshot hides a run that has begun since.
    """
    if loser.transaction.isolation is None or winner.is_visible_to(loser):
        return False
    return winner.transaction.isolation is None or loser.transaction.has_snapshot
