"""`PointCounter`: numbers the points of one process, and reports those that a trial needs."""

from __future__ import annotations

from collections import Counter
from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol, TypeVar, final

from effactor_interpreters.simulation.servers.requests import DatabaseRequest
from effactor_interpreters.testing.crash_sweep.awaits import AwaitWatcher
from effactor_interpreters.testing.crash_sweep.hooks import profiled
from effactor_interpreters.testing.crash_sweep.trials import AFTER, BEFORE, RunMoment

if TYPE_CHECKING:
    from collections.abc import Generator, Sequence

    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.simulation.world.commits import Commit, Side
    from effactor_interpreters.testing.crash_sweep.world import (
        Change,
        PendingTransaction,
        SweptWorld,
    )

A = TypeVar("A")

MAX_ROUNDS: Final = 25
"""Points at one await or commit between two transactions; a step that polls has no end of them."""
_SHOWN_CHANGES: Final = 4
_IN_THREAD: Final = "while a step ran in a thread"


class PassedPoint(NamedTuple):
    """The point at which a process stands.

    Attributes:
        moment: When.
        text: For readers, such as "before it stored the start of the run".
        kind: The same without arguments.
        changes: What the latest transaction stores; empty if that is nothing that a user knows.
        is_waiting: Whether something from outside can come before the process continues.
        is_before_request: Whether the latest record is of a request that is yet to be served.
        is_in_thread: Whether a thread has just begun its function. A crash here does nothing new.
    """

    moment: RunMoment
    text: str
    kind: str
    changes: list[Change]
    is_waiting: bool
    is_before_request: bool = False
    is_in_thread: bool = False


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
        has_skipped_points: Whether a point was passed more than `MAX_ROUNDS` times.
    """

    def __init__(
        self,
        listener: PointListener,
        world: SweptWorld,
        process: System,
        planned: Sequence[RunMoment],
        *,
        lists: bool,
    ) -> None:
        """Report the *planned* moments. One that *lists* also reports all that follow them."""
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
        self._suspension = ""  # the text of the latest one
        self._requests = 0  # to databases, until then

    @property
    def is_listing(self) -> bool:
        """Whether the trial has come to where it differs from the one that has led to it."""
        return self._lists and all(each <= self.moment for each in self._planned)

    @contextmanager
    def counting(self) -> Generator[None]:
        """Pass the points within the block, or until `close`."""
        self._world.record.on_commit = self._pass_commit
        self._watching.callback(setattr, self._world.record, "on_commit", None)
        self._world.threads.on_begin = self._pass_thread
        self._watching.callback(setattr, self._world.threads, "on_begin", None)
        with self._watching:
            yield

    def transact(self, transaction: PendingTransaction[A]) -> A:
        """Pass the points before and after a transaction, and commit it in between."""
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
        """Pass the point of a coroutine that the latest step of the world has suspended."""
        suspension = self._watcher.take_suspension()
        if not suspension:
            return
        # A driver makes many requests in one await. Only their commits leave something behind.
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

    def _pass_call(self, text: str) -> None:
        # A crash would also stop the coroutine of a server that `setup` has started.
        if self._world.participants.current_process() is self._process:
            self._pass_await(text, is_waiting=False)

    def _pass_await(self, text: str, *, is_waiting: bool) -> None:
        if self._listener.has_step_in_flight() and self._count(text):
            in_step = f"inside a step, {text}"
            self._listener.passes(
                PassedPoint(self.moment, in_step, text, self._changes, is_waiting)
            )

    def _pass_thread(self) -> None:
        is_own = self._world.participants.current_process() is self._process
        if is_own and self._listener.has_step_in_flight() and self._count(_IN_THREAD):
            point = PassedPoint(self.moment, _IN_THREAD, _IN_THREAD, self._changes, is_waiting=True)
            self._listener.passes(point._replace(is_in_thread=True))

    def _pass_commit(self, side: Side, commit: Commit) -> None:
        text = f"{side} its `{commit.text}` in {commit.database}"
        if commit.process is not self._process or not self._count(text):
            return
        is_before = side == "before"
        entries = self._world.record.entries
        latest = entries[-1].subject if entries else None
        is_recorded = isinstance(latest, DatabaseRequest) and latest.text == commit.text
        self._listener.passes(
            PassedPoint(
                self.moment, text, text, self._changes, is_before, is_before and is_recorded
            )
        )

    def _count(self, text: str) -> bool:
        """Come to the next point between two transactions; return False if it is skipped."""
        self._rounds[text] += 1
        if self._rounds[text] > MAX_ROUNDS:
            self.has_skipped_points = True
            return False
        self.moment = self.moment._replace(offset=self.moment.offset + 1)
        return True
