"""`PointCounter`: numbers the points of one process, and reports those that a trial needs."""

from __future__ import annotations

from collections import Counter
from contextlib import ExitStack
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol, TypeVar, final

from effactor_interpreters.testing.crash_sweep.awaits import AwaitWatcher
from effactor_interpreters.testing.crash_sweep.hooks import profiled
from effactor_interpreters.testing.crash_sweep.trials import AFTER, BEFORE, RunMoment

if TYPE_CHECKING:
    from collections.abc import Sequence

    from effactor_interpreters.testing.crash_sweep.processes import Change, PendingTransaction

A = TypeVar("A")

MAX_ROUNDS: Final = 25
"""Points at one await between two transactions; a step that polls has no end of them."""
_SHOWN_CHANGES: Final = 4


class PassedPoint(NamedTuple):
    """The point at which a process stands.

    Attributes:
        moment: When.
        text: For readers, such as "before it stored the start of the run".
        kind: The same without arguments.
        changes: What the latest transaction stores; empty if that is nothing that a user knows.
        is_waiting: Whether something from outside can come before the process continues.
    """

    moment: RunMoment
    text: str
    kind: str
    changes: list[Change]
    is_waiting: bool


class PointListener(Protocol):
    """A trial, as its points see it."""

    def passes(self, point: PassedPoint) -> None:
        """Let all happen that is planned for a point."""

    def has_step_in_flight(self) -> bool:
        """Tell whether an await can be a part of a step."""
        ...


@final
class PointCounter:
    """The points of one process.

    Attributes:
        moment: The latest one.
        has_skipped_awaits: Whether an await was passed more than `MAX_ROUNDS` times.
    """

    def __init__(
        self, listener: PointListener, planned: Sequence[RunMoment], *, lists: bool
    ) -> None:
        """Report the *planned* moments. One that *lists* also reports all that follow them."""
        self.moment: RunMoment = RunMoment(0, AFTER)
        self.has_skipped_awaits: bool = False
        self._listener = listener
        self._planned = planned
        self._lists = lists
        self._changes: list[Change] = []
        self._watcher = AwaitWatcher(partial(self._pass_await, is_suspended=False))
        self._watching = ExitStack()
        self._is_watching = False
        self._rounds = Counter[str]()

    @property
    def is_listing(self) -> bool:
        """Whether the trial has come to where it differs from the one that has led to it."""
        return self._lists and all(each <= self.moment for each in self._planned)

    def transact(self, transaction: PendingTransaction[A]) -> A:
        """Pass the points before and after a transaction, and commit it in between."""
        number = self.moment.transaction + 1
        self.moment = RunMoment(number, BEFORE)
        self._rounds.clear()
        self._watch_awaits_if_needed()
        if not self.is_listing and all(each.transaction != number for each in self._planned):
            self.moment = RunMoment(number, AFTER)
            return transaction.commit()
        self._changes = transaction.changes()
        self._pass_transaction("before", is_waiting=True)
        result = transaction.commit()
        self.moment = RunMoment(number, AFTER)
        self._pass_transaction("after", is_waiting=False)
        return result

    def after_step(self) -> None:
        """Pass the point of a coroutine that the latest step of the world has suspended."""
        suspension = self._watcher.take_suspension()
        if suspension:
            self._pass_await(suspension, is_suspended=True)

    def close(self) -> None:
        """Stop watching awaits."""
        self._watching.close()

    def _watch_awaits_if_needed(self) -> None:
        """Begin to watch as late as possible, because it makes each call slower."""
        number = self.moment.transaction
        is_near = any(each.is_in_step and each.transaction == number for each in self._planned)
        will_list = self._lists and all(each.transaction <= number for each in self._planned)
        if not self._is_watching and (is_near or will_list):
            self._is_watching = True
            self._watching.enter_context(profiled(self._watcher.see))

    def _pass_transaction(self, when: str, *, is_waiting: bool) -> None:
        texts = [each.text for each in self._changes] or ["status of a run"]
        text = f"{when} it stored the {' and the '.join(texts[:_SHOWN_CHANGES])}"
        if len(texts) > _SHOWN_CHANGES:
            text += f" and {len(texts) - _SHOWN_CHANGES} more"
        kind = " ".join([when, *(each.partition("(")[0] for each in texts)])
        self._listener.passes(PassedPoint(self.moment, text, kind, self._changes, is_waiting))

    def _pass_await(self, text: str, *, is_suspended: bool) -> None:
        if not self._listener.has_step_in_flight():
            return
        self._rounds[text] += 1
        if self._rounds[text] > MAX_ROUNDS:
            self.has_skipped_awaits = True
            return
        self.moment = self.moment._replace(offset=self.moment.offset + 1)
        in_step = f"inside a step, {text}"
        self._listener.passes(PassedPoint(self.moment, in_step, text, self._changes, is_suspended))
