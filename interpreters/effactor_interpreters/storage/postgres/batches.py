"""`Batcher`: callers that would have to queue for a connection share the next one.

On SQLite, the transactions that wait at the same time share a commit. This does the same on
Postgres, where they also share their round trips: see lockstep.py. For each caller, a batch is just
one attempt at its transaction. So the rules for repeating a transaction stay in database.py.

    callers join --the batch has a connection--> lockstep --COMMIT--> each caller has its result
                                                     |
                                                 rolled back --> each caller runs alone

The transaction of a user's `@transaction` step is never part of a batch.

Invariants:

* While there are no more callers than connections, each runs alone. A write without BEGIN and
  COMMIT takes one round trip alone, but three in a batch. So such writes also run alone while there
  are at most three callers for each connection.
* A batch accepts members until its first statement. It waits for no timer and for no other batch.
* The members of a batch have one kind and one mode, and no two have the same key. They run in the
  order of their keys. The same mode matters, because a single `{NO_FLUSH}` lets a whole transaction
  commit without waiting for the disk.
* If a batch has stored nothing, each member runs alone. So the member that has raised, or whose row
  is locked or damaged, gets its own error, and the others get their results.
* The transaction of a cancelled caller is not committed, unless COMMIT was already sent. From then
  on, a cancellation makes no other member run again.
* A batch has a task of its own, which ends when its last caller has left.
* After the statements of a batch have timed out, all callers run alone for a while, also those of
  the batches that have not begun. The cause may have been the size of its values, and then each
  further batch would waste as much time.
"""

import asyncio
import math
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from contextvars import Context
from functools import partial
from typing import Any, Final, Literal, NamedTuple, cast, final

from effactor_interpreters.storage.postgres.lockstep import in_lockstep
from effactor_interpreters.storage.shareable import Key, Kind, Shareable
from effactor_interpreters.storage.transactions import Transaction

type Mode = Literal["read", "unflushed", "statement", "transaction"]
"""How a caller's statements are committed. Alone, only a "transaction" has BEGIN and COMMIT."""

MAX_MEMBERS: Final = 100
_ROUND_TRIPS_OF_A_WRITE: Final = 3  # BEGIN, the statement, and COMMIT
_PAUSE_AFTER_TIMEOUT: Final = 60.0  # seconds


class _RunAlone(Exception):
    """Tells a member that its batch has stored nothing."""


class _MemberCancelled(Exception):
    """Rolls back a batch, because one of its callers has been cancelled."""


class _Outcome(NamedTuple):
    """The result or the error of a member.

    An error is not set on the member's future, because an actor that is woken by an error makes it
    the context of its next one. The frames of a driver's error hold the password.
    """

    result: object = None
    error: Exception | None = None


class _Member(NamedTuple):
    shareable: Shareable[Any]  # the members of a batch may have results of different types
    answer: asyncio.Future[_Outcome]


class _Queue(NamedTuple):
    """What the members of a batch must have in common."""

    kind: Kind
    mode: Mode


@final
class Batch:
    """Transactions that run as one.

    Whoever runs `transaction` calls `succeed` or `fail` afterwards. If neither is called, each
    member runs alone, so that is only allowed if nothing has been stored.

    Attributes:
        has_begun: Whether `transaction` has been called.
        is_committing: Whether COMMIT has been sent.
    """

    def __init__(self, mode: Mode) -> None:
        self.mode: Final = mode
        self.has_begun: bool = False
        self.is_committing: bool = False
        self._members: dict[Key, _Member] = {}
        self._running: list[_Member] = []
        self._is_open = True
        self._waiting = 0  # how many callers are inside of `wait`
        self._task: asyncio.Task[None] | None = None

    # ------------------------------------------------------------ for the `Batcher`

    def accepts(self, key: Key) -> bool:
        return self._is_open and key not in self._members and len(self._members) < MAX_MEMBERS

    def add(self, shareable: Shareable[Any]) -> asyncio.Future[_Outcome]:
        """Add a member. Its caller must pass the returned future to `wait`."""
        answer: asyncio.Future[_Outcome] = asyncio.get_running_loop().create_future()
        self._members[shareable.key] = _Member(shareable, answer)
        return answer

    def start(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Start the task that runs this batch."""
        # An empty context, so that the task does not keep a caller's variables alive.
        self._task = asyncio.create_task(work, name="batch of transactions", context=Context())
        self._task.add_done_callback(self._on_task_ended)
        return self._task

    async def wait(self, answer: asyncio.Future[_Outcome]) -> object:
        """Return the result of a member, or raise `_RunAlone`, or the error passed to `fail`."""
        assert self._task is not None
        self._waiting += 1
        try:
            outcome = await answer
        finally:
            answer.cancel()  # in case the caller was closed instead of cancelled
            self._waiting -= 1
            if not self._waiting:
                self._is_open = False
                self._task.cancel()
        if outcome.error is not None:
            raise outcome.error
        return outcome.result

    def _on_task_ended(self, task: asyncio.Task[None]) -> None:
        if not task.cancelled():
            task.exception()  # the member that has raised it will do so again when it runs alone
        self.fail(_RunAlone())

    # ------------------------------------------------------------ for the database

    def transaction(self) -> Transaction[list[object]]:
        """Return the transaction of all members. No further member can join."""
        self._is_open = False
        self.has_begun = True
        members = [self._members[key] for key in sorted(self._members)]
        self._running = [member for member in members if not member.answer.cancelled()]
        return in_lockstep([member.shareable() for member in self._running])

    def before_commit(self) -> None:
        """Raise if the batch must be rolled back. Otherwise, send COMMIT without another wait."""
        if any(member.answer.cancelled() for member in self._running):
            raise _MemberCancelled
        self.is_committing = True

    def succeed(self, results: list[object]) -> None:
        """Give each member its part of the result of `transaction`."""
        for member, result in zip(self._running, results, strict=True):
            if not member.answer.done():
                member.answer.set_result(_Outcome(result))

    def fail(self, error: Exception) -> None:
        """Raise *error* in each member that is still waiting."""
        self._is_open = False
        for member in self._members.values():
            if not member.answer.done():
                member.answer.set_result(_Outcome(error=error))


@final
class Batcher:
    """Decides which callers of one pool share a connection. It works on one event loop.

    Args:
        connections: The size of the pool.
        attempt: Makes one attempt to run a batch.
    """

    def __init__(
        self, connections: int, attempt: Callable[[Batch], Coroutine[Any, Any, None]]
    ) -> None:
        self.loop: Final = asyncio.get_running_loop()
        self._connections = connections
        self._attempt = attempt
        self._callers = 0
        self._latest: dict[_Queue, Batch] = {}
        self._batches: dict[asyncio.Task[None], Batch] = {}
        self._paused_until = -math.inf  # by the clock of the loop

    async def run[A](
        self,
        make: Callable[[], Transaction[A]],
        mode: Mode,
        run_alone: Callable[[], Awaitable[A]],
    ) -> A:
        """Make one attempt to run a transaction: in a batch if it should be shared, else alone."""
        self._callers += 1
        try:
            if isinstance(make, Shareable) and self._should_share():
                with suppress(_RunAlone):
                    shareable = cast("Shareable[A]", make)
                    return cast("A", await self._run_in_batch(shareable, mode))
            return await run_alone()
        finally:
            self._callers -= 1

    def pause(self) -> None:
        """Let all callers run alone for a while, because a batch has got no answer in time."""
        self._paused_until = self.loop.time() + _PAUSE_AFTER_TIMEOUT
        for task, batch in self._batches.items():
            if not batch.has_begun:
                task.cancel()

    async def wait_for_abandoned_batches(self) -> None:
        """Wait until the batches whose callers have all left have given up their connections."""
        abandoned = [task for task in self._batches if task.cancelling()]
        if abandoned:
            await asyncio.wait(abandoned)

    def _should_share(self) -> bool:
        return self._callers > self._connections and self.loop.time() >= self._paused_until

    async def _run_in_batch(self, shareable: Shareable[Any], mode: Mode) -> object:
        queue = _Queue(shareable.kind, mode)
        batch = self._latest.get(queue)
        if batch is not None and batch.accepts(shareable.key):
            return await batch.wait(batch.add(shareable))
        batch = Batch(mode)
        self._latest[queue] = batch
        answer = batch.add(shareable)  # first, because an eager task would begin at once
        task = batch.start(self._attempt_if_quicker(batch))
        self._batches[task] = batch
        task.add_done_callback(partial(self._forget, queue))
        return await batch.wait(answer)

    async def _attempt_if_quicker(self, batch: Batch) -> None:
        # We decide only now, so that the callers who have arrived together all count.
        adds_round_trips = batch.mode in {"statement", "unflushed"}
        if not adds_round_trips or self._callers > _ROUND_TRIPS_OF_A_WRITE * self._connections:
            await self._attempt(batch)

    def _forget(self, queue: _Queue, task: asyncio.Task[None]) -> None:
        batch = self._batches.pop(task)
        if self._latest.get(queue) is batch:
            del self._latest[queue]
