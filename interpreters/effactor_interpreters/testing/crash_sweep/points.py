"""`PointCounter`: number the points at which a process could crash, and report them."""

from collections import Counter
from collections.abc import Generator, Sequence
from contextlib import ExitStack
from typing import TYPE_CHECKING, Final, NamedTuple, final

from effactor._internal.context_managers import contextmanager
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.simulation.servers.requests import DatabaseRequest
from effactor_interpreters.simulation.world.commits import Commit, Side
from effactor_interpreters.testing.crash_sweep.awaits import AwaitWatcher
from effactor_interpreters.testing.crash_sweep.trials import AFTER, BEFORE, RunMoment
from effactor_interpreters.testing.crash_sweep.world import (
    Change,
    PendingTransaction,
    SweptWorld,
)

if TYPE_CHECKING:
    from effactor_interpreters.testing.crash_sweep.execution import Execution


MAX_ROUNDS: Final = 25
"""The most times that one await or commit counts as a crash point between two transactions.

Without this limit, a step that polls would have endless crash points.
"""
_SHOWN_CHANGES: Final = 4
_IN_THREAD: Final = "while a step ran in a thread"


class PassedPoint(NamedTuple):
    """A possible crash point that a process has just reached.

    Attributes:
        moment: When the point occurs, relative to the process's transactions.
        text: A description, such as "before it stored the start of the run".
        kind: Like `text`, but without the arguments of steps.
        changes: What the latest transaction stores. Empty if it is only internal bookkeeping.
        is_waiting: Whether an outside event can happen before the process continues.
        is_before_request: Whether the last trace record is a database request that has not run yet.
        is_in_thread: Whether a thread has just started a step's function. A crash here is
            equivalent to a crash at the previous point.
    """

    moment: RunMoment
    text: str
    kind: str
    changes: list[Change]
    is_waiting: bool
    is_before_request: bool = False
    is_in_thread: bool = False


@final
class PointCounter:
    """Numbers the possible crash points of one process.

    Attributes:
        moment: The position of the latest point.
        has_skipped_points: Whether we ignored points that occurred more than `MAX_ROUNDS` times.
    """

    def __init__(
        self,
        listener: Execution,
        world: SweptWorld,
        process: System,
        planned: Sequence[RunMoment],
        *,
        lists: bool,
    ) -> None:
        """Prepare to notify *listener* at the *planned* moments, so that it can inject faults.

        If *lists* is true, also report every possible crash point after the last planned moment.
        """
        self.moment: RunMoment = RunMoment(0, AFTER)
        self.has_skipped_points: bool = False
        self._listener = listener
        self._world = world
        self._process = process
        self._planned = planned
        self._lists = lists
        self._changes: list[Change] = []
        self._watcher = AwaitWatcher(self._pass_call)
        self._watching = ExitStack()
        self._is_watching = False
        self._rounds = Counter[str]()
        self._suspension = ""  # a description of where a coroutine was last suspended
        self._requests = 0  # the number of database requests at the last suspension

    @property
    def is_listing(self) -> bool:
        """Whether we are currently collecting crash points for later trials to try.

        We start only at this trial's last planned fault. Up to there, the trial repeats an earlier
        trial, whose crash points we already have.
        """
        return self._lists and all(each <= self.moment for each in self._planned)

    @contextmanager
    def counting(self) -> Generator[None]:
        """Watch for crash points at database commits and at the start of calls in threads.

        Watching stops when the `with` block ends or `close` is called.
        """
        self._world.record.on_commit = self._pass_commit
        self._watching.callback(setattr, self._world.record, "on_commit", None)
        self._world.threads.on_begin = self._pass_thread
        self._watching.callback(setattr, self._world.threads, "on_begin", None)
        with self._watching:
            yield

    def transact[A](self, transaction: PendingTransaction[A]) -> A:
        """Commit a transaction, and report the crash points just before and after it."""
        number = self.moment.transaction + 1
        self.moment = RunMoment(number, BEFORE)
        self._rounds.clear()
        self._suspension = ""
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
        """Report a crash point if the last simulation step suspended a user's coroutine."""
        suspension = self._watcher.take_suspension()
        if not suspension:
            return
        # A database driver may suspend many times within one `await` in user code, once for each
        # request. Count only the first suspension as a crash point. The others add nothing, because
        # the requests have no lasting effect until a commit.
        requests = self._world.connections.requests
        is_within_driver = suspension == self._suspension and requests > self._requests
        self._suspension = suspension
        self._requests = requests
        if not is_within_driver:
            self._pass_await(suspension, is_waiting=True)

    def close(self) -> None:
        """Stop watching awaits and commits."""
        self._watching.close()

    def _watch_awaits_if_needed(self) -> None:
        """Begin to watch awaits, if the upcoming crash points need it.

        We begin as late as possible, because watching slows down every coroutine.
        """
        number = self.moment.transaction
        is_near = any(each.is_in_step and each.transaction == number for each in self._planned)
        will_list = self._lists and all(each.transaction <= number for each in self._planned)
        if not self._is_watching and (is_near or will_list):
            self._is_watching = True
            self._watching.enter_context(self._watcher.watching())

    def _pass_transaction(self, when: str, *, is_waiting: bool) -> None:
        changes = self._changes or [Change("status of a run")]
        texts = [each.text for each in changes]
        text = f"{when} it stored the {' and the '.join(texts[:_SHOWN_CHANGES])}"
        if len(texts) > _SHOWN_CHANGES:
            text += f" and {len(texts) - _SHOWN_CHANGES} more"
        kind = " ".join([when, *(each.kind for each in changes)])
        self._listener.on_point(PassedPoint(self.moment, text, kind, self._changes, is_waiting))

    def _pass_call(self, text: str) -> None:
        # Count a crash point only in the process under test. Other coroutines may belong to a
        # server that the user's `setup` started, and the crash must not stop that server.
        if self._world.participants.current_process() is self._process:
            self._pass_await(text, is_waiting=False)

    def _pass_await(self, text: str, *, is_waiting: bool) -> None:
        if self._listener.has_step_in_flight() and self._count(text):
            in_step = f"inside a step, {text}"
            self._listener.on_point(
                PassedPoint(self.moment, in_step, text, self._changes, is_waiting)
            )

    def _pass_thread(self) -> None:
        is_own = self._world.participants.current_process() is self._process
        if is_own and self._listener.has_step_in_flight() and self._count(_IN_THREAD):
            point = PassedPoint(self.moment, _IN_THREAD, _IN_THREAD, self._changes, is_waiting=True)
            self._listener.on_point(point._replace(is_in_thread=True))

    def _pass_commit(self, side: Side, commit: Commit) -> None:
        text = f"{side} its `{commit.text}` in {commit.database}"
        if commit.process is not self._process or not self._count(text):
            return
        is_before = side == "before"
        entries = self._world.record.entries
        latest = entries[-1].subject if entries else None
        is_recorded = isinstance(latest, DatabaseRequest) and latest.text == commit.text
        self._listener.on_point(
            PassedPoint(
                self.moment, text, text, self._changes, is_before, is_before and is_recorded
            )
        )

    def _count(self, text: str) -> bool:
        """Advance to the next point inside a step. Return False if it has repeated too often."""
        self._rounds[text] += 1
        if self._rounds[text] > MAX_ROUNDS:
            self.has_skipped_points = True
            return False
        self.moment = self.moment._replace(offset=self.moment.offset + 1)
        return True
