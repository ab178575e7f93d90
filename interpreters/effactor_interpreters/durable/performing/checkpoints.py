"""`StepCheckpoints`: loads and stores the checkpoints of a durable step, during one attempt.

We list the checkpoints once for the step, and once for each message that it sends. After that we
read only the checkpoints that exist. So a new checkpoint costs one SQL statement, like a step.

Invariants:

* The first stored outcome wins, and the caller gets the decoded copy. So two workers that perform
  the same step follow the same path.
* Once the program has rejected the step's result, the earlier checkpoints are no longer found. Each
  checkpoint's function is called again, with its old key.
* The step's code never sees a store failure, or an outcome that cannot be stored or read.
* No checkpoint starts after the step has ended or has moved to another process. Cancellation ends
  the step, so its `finally` blocks cannot start a checkpoint: a repetition of the step would not
  know that they had run.
* A checkpoint that finishes after its step is still stored, if the first write succeeds. But
  nothing is stored after we have refused to start a checkpoint. An enclosing checkpoint's function
  may have caught the refusal, and its result would then be incomplete.
* A step with `has_other_digest` makes no checkpoint until an operator has resumed its run.
"""

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Any, Final, NoReturn, Protocol, final

from effactor._internal.quoting import quoted
from effactor._internal.shown_errors import get_logger
from effactor._steps.begun_calls import some_of
from effactor._steps.checkpoints import CheckpointId, KeyDigest, RepetitionCheck
from effactor._steps.progress import ProgressAttempt
from effactor._steps.scopes import KeyScope
from effactor.programs._exits import Exit, Succeeded
from effactor.topics._errors import Undecodable, Unencodable
from effactor_interpreters.durable.performing.call_numbers import CallNumbers
from effactor_interpreters.durable.performing.first_calls import FirstCalls
from effactor_interpreters.durable.performing.unreached_calls import UnreachedCalls
from effactor_interpreters.durable.records.step_errors import OutcomeUnstorable, StepStuck
from effactor_interpreters.runtime.turns.current_task import running_loop
from effactor_interpreters.storage.checkpoints import (
    RESUMED_STOPS,
    CheckpointRow,
    ListedCheckpoint,
)
from effactor_interpreters.storage.database import UnsupportedCharacter
from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.transactions import as_text
from effactor_interpreters.storage.values import Values
from effactor_interpreters.storage.values.digests import hashed

if TYPE_CHECKING:
    from effactor_interpreters.durable.records.steps import DurableStep, JournalName
    from effactor_interpreters.runtime.state.system import System


_LOG: Final = get_logger("effactor.durable")
# The maximum size of an encoded checkpoint. It is higher than the limit for a step's result,
# because checkpoints are never sent through Temporal.
_MAX_BYTES: Final = 64 << 20
_RETRY_PAUSE: Final = 1.0  # How many seconds we wait before retrying after the store has failed.
# How many of the latest begun calls a row lists although another row lists them too. The row of an
# exception may be deleted, and a write that is in flight may be cancelled.
_BEGUN_CALLS_LISTED_TWICE: Final = 20
_REMEMBERED_OUTLINES: Final = 100


OTHER_DIGEST: Final = (
    "a default has changed in a class of its arguments since it began, so its checkpoints could "
    "make their calls again with new keys; restore that default until the step has ended, or check "
    "what the step has done, and resume the run"
)


def stop_at_other_digest(step: DurableStep) -> str:
    """Return the identity of the stop before the checkpoints of a step with `has_other_digest`."""
    return hashed(f"other digest {step.key}")


class RepeatStep(Exception):
    """Tells the `Performer` to repeat a step at once, to see whether its arguments are random."""


class CheckpointTable(Protocol):
    """Storage for the checkpoints of one run. Each engine has an implementation.

    Each method raises `StoreFailed` if the call should be retried. Any other exception means that
    another process has taken over the step, and propagates to the engine.

    Attributes:
        worker: The name of the replica that owns the run. It is empty on Temporal.
    """

    worker: str

    async def list_checkpoints(self, work: str) -> list[ListedCheckpoint]:
        """List the checkpoints stored under *work*, the key of a step or of a message."""
        ...

    async def read(self, work: str, path: str) -> str | None:
        """Return the checkpoint's encoded outcome, or None if it is not stored."""
        ...

    async def write(self, row: CheckpointRow) -> str:
        """Store a checkpoint unless it is already stored, and return the stored outcome."""
        ...

    async def delete(self, work: str, path: str) -> None:
        """Delete a checkpoint."""

    async def check_owner(self) -> None:
        """Raise if another process has taken over the step."""


class ProgressWriter(Protocol):
    """Lets a running step append to the progress log of its run."""

    def add(self, body: str, attempt: ProgressAttempt) -> None:
        """Queue an encoded progress value for storage. This method is thread-safe."""

    async def flush(self) -> None:
        """Wait until all queued entries are stored.

        Raise if another process has taken over the step.
        """


@final
class StepCheckpoints:
    """Implements `CheckpointRecords` for one attempt of a durable step.

    Attributes:
        step: The step that is being performed.
        values: Encodes the results of the checkpoints.
        journal: Identifies the service to which the step's run belongs.
        worker: As in `CheckpointTable`.
        task: The task that performs the step. Only the engine cancels it.
        has_ended: Whether the step is over, so that no new checkpoint may start.
        error: The reason why we aborted the step, or None. If it is set, the step has no outcome,
            even if its code has returned a value.
        outlines: In a run of format 6, what the errors in this attempt have written for values.
    """

    def __init__(
        self,
        step: DurableStep,
        table: CheckpointTable,
        values: Values,
        system: System,
        journal: JournalName,
        progress: ProgressWriter | None = None,
    ) -> None:
        self.has_ended: bool = False
        self.error: Exception | None = None
        self.step: DurableStep = step
        self.values: Values = values
        self.journal: JournalName = journal
        self.worker: str = table.worker
        self.outlines: Final[deque[str]] = deque(maxlen=_REMEMBERED_OUTLINES)
        self._may_have_new_keys = step.has_other_digest
        self._table = table
        self._progress = progress
        self._has_progress = False
        self._has_dropped_progress = False
        self._system = system
        self._loop = asyncio.get_running_loop()
        self.task: Final = asyncio.current_task()
        self._has_refused = False
        # The stored checkpoints, by the key of their step or message, and then by path.
        self._stored: dict[str, dict[str, CheckpointId]] = {}
        # The same checkpoints, by their `work` and `within`, and then by path.
        self._by_place: dict[tuple[str, str], dict[str, CheckpointId]] = {}
        # The paths of the checkpoints that this attempt has reached.
        self._reached: set[str] = set()
        # The paths of the checkpoints that had no stored outcome, so that their function had to
        # run.
        self._called: set[str] = set()
        # The paths of the calls that this attempt or an earlier one is known to have begun.
        self._begun: set[str] = set()
        # Those that no stored result lists yet, by their `work` and `within`.
        self._unlisted: dict[tuple[str, str], dict[str, None]] = {}
        # Those that only an unfinished write lists, likewise.
        self._in_writes: dict[tuple[str, str], dict[str, None]] = {}
        # The paths of the checkpoints for which we have repeated the step, by their `work`,
        # `within` and `name`.
        self._first_paths: dict[tuple[str, str, str], str] = {}
        self._numbers: dict[str, CallNumbers] = {}  # by their group

    @property
    def attempt(self) -> int:
        """The number of this attempt of the step, starting at 1."""
        return self.step.attempt

    def digest(self, value: object) -> str:
        """Return a hash of *value* that is the same in every process."""
        return self.values.digest(value)

    def key_digest(self, value: object) -> KeyDigest:
        """Like `digest`, for a value that may have parts which keys leave out."""
        return self.values.key_digest(value)

    def record_name(self, name: str) -> str:
        """Return the name under which the checkpoint or transaction *name* is stored.

        A program may retry a step that has succeeded, for example to poll. The stored name changes
        with each of these retries, so that the new attempt does not just read the old results.
        """
        return self.step.record_name(name)

    def for_subtask(self) -> StepCheckpoints | None:
        """Return this object, so that the receiver of a message can store checkpoints too.

        Return None if the step has ended normally, or if the sender runs on another event loop.
        """
        # The code of a step that we have aborted may catch its subtask's failure, and ask again.
        # Without this object, the new subtask would bypass the check that has refused the first.
        has_ended_normally = self.has_ended and self.error is None
        return None if has_ended_normally or running_loop() is not self._loop else self

    def add_progress(self, value: object, attempt: ProgressAttempt) -> None:
        """Append an entry to the progress log, unless the step has ended.

        This method is thread-safe.
        """
        if self._progress is None:
            return
        self._has_progress = True
        if self.has_ended:
            self._has_dropped_progress = True
        else:
            self._progress.add(self.values.dumps(value), attempt)

    async def flush_progress(self) -> None:
        """Wait until the step's progress log entries are stored.

        Raise `CancelledError` if an entry was dropped because the step had already ended. This
        keeps the caller from storing its outcome. With a stored outcome, the next attempt would
        skip the code that wrote the entry, and the entry would be lost for good.
        """
        if self._has_dropped_progress:
            self._refuse()
        if self._progress is not None and self._has_progress:
            await self._retrying(self._progress.flush)

    def flush_progress_in_thread(self) -> None:
        """Like `flush_progress`, but blocking, for a step that runs in a thread."""
        if self._has_progress:
            asyncio.run_coroutine_threadsafe(self.flush_progress(), self._loop).result()

    async def number_of(self, call: CheckpointId, group: str) -> int:
        """Return the number that *call* has in every attempt, among the calls of its *group*."""
        await self._prepare_for(call)
        if group not in self._numbers:
            now = self._system.world.now
            self._numbers[group] = CallNumbers(self._table, group, self.step.position, now)
        return await self._retrying(partial(self._numbers[group].number_of, call))

    async def _prepare_for(self, checkpoint: CheckpointId) -> None:
        """List the stored checkpoints, and raise if the step may not come to *checkpoint*."""
        if asyncio.get_running_loop() is not self._loop:
            raise RuntimeError(
                f"checkpoint: {quoted(checkpoint.name)} is awaited on the event loop of another "
                "thread; write await checkpoint(name, asyncio.to_thread, function) in an async def"
            )
        self.stop_if_ended()
        await self.list_stored(checkpoint.work)
        if self._may_have_new_keys:
            await self._stop_at_other_digest(checkpoint.work)

    async def load(self, checkpoint: CheckpointId) -> Exit[Any, Any] | None:
        """Return the stored outcome, or None."""
        await self._prepare_for(checkpoint)
        self._reached.add(checkpoint.path)
        self._system.world.observer.on_checkpoint_reached(self.step.key, checkpoint)
        if checkpoint.path in self._stored[checkpoint.work]:
            work = self.step.record_name(checkpoint.work)
            body = await self._retrying(partial(self._table.read, work, checkpoint.path))
            if body is not None:
                return self._decoded(checkpoint, body)
        self._called.add(checkpoint.path)
        return None

    async def _stop_at_other_digest(self, work: str) -> None:
        stop = stop_at_other_digest(self.step)
        if not await self.was_resumed_at(stop):
            # From this row, `check` learns that the step makes checkpoints. It lies within itself,
            # so that it never counts as a call that the step should reach.
            await self.store(CheckpointId(work, stop, stop, "stop"), Succeeded(None))
            self.refuse_step(OTHER_DIGEST, stop)
        self._may_have_new_keys = False

    def on_outline(self, outline: str, with_values: Callable[[], str]) -> None:
        """Remember that an error has written *outline*, if an earlier release wrote otherwise."""
        if outline != with_values():
            self.outlines.append(outline)

    async def store(self, checkpoint: CheckpointId, outcome: Exit[Any, Any]) -> Exit[Any, Any]:
        """Store *outcome* unless the checkpoint already has one, and return the stored outcome."""
        if self._has_refused:
            self._refuse()
        work = checkpoint.work
        try:
            body = self.values.dumps_exit(outcome, max_bytes=_MAX_BYTES)
        except Unencodable as refusal:
            self._stop(OutcomeUnstorable.of(self._describe(checkpoint), refusal))
        await self.flush_progress()
        stored = self._stored[work]
        now = self._system.world.now().timestamp()
        step = self.step.position
        stored_work = self.step.record_name(work)
        listed = self._listed(checkpoint, outcome)
        column = listed.within_column()
        name = as_text(checkpoint.name)
        row = CheckpointRow(
            stored_work, checkpoint.path, column, name, step, now, len(stored), body
        )
        body = await self._retrying(partial(self._table.write, row))
        if isinstance(outcome, Succeeded):
            for path in (checkpoint.path, *listed.begun):
                self._in_writes[work, checkpoint.within].pop(path, None)
        self._remember(checkpoint)
        return self._decoded(checkpoint, body)

    def _listed(self, checkpoint: CheckpointId, outcome: Exit[Any, Any]) -> ListedCheckpoint:
        """Return what later attempts learn from the row of *checkpoint* without its outcome."""
        work, path, within, name, comes_first, scope, handles = checkpoint
        in_writes = self._in_writes.setdefault((work, within), {})
        calls = _latest(in_writes)
        if isinstance(outcome, Succeeded):
            unlisted = self._unlisted.pop((work, within), {})
            in_writes.update(unlisted)
            begun = [each for each in calls | unlisted if each != path]
        else:
            begun = list(calls | _latest(self._unlisted.get((work, within), {})))
        return ListedCheckpoint(path, within, name, comes_first, scope, handles, begun)

    async def delete(self, checkpoint: CheckpointId) -> None:
        work = self.step.record_name(checkpoint.work)
        await self._retrying(partial(self._table.delete, work, checkpoint.path))
        self._stored[checkpoint.work].pop(checkpoint.path, None)
        self._by_place.get((checkpoint.work, checkpoint.within), {}).pop(checkpoint.path, None)

    async def confirm(self) -> None:
        """Raise `CancelledError` if the step has ended, or another process has taken it over."""
        self.stop_if_ended()
        await self._retrying(self._table.check_owner)
        self.stop_if_ended()

    async def unreached(self, work: str) -> list[CheckpointId]:
        """List the stored checkpoints that this attempt has not reached.

        *work* is the key of a step or message. Checkpoints that are nested in a skipped checkpoint
        are not listed.
        """
        # A message handler can outlive the step that sent the message. Nothing needs the handler's
        # result then, so there is nothing to report.
        if self.has_ended:
            return []
        await self.list_stored(work)
        return self._unreached(work)

    def stored_within(self, work: str, within: str) -> list[CheckpointId]:
        """Return the stored checkpoints that have this `work` and `within`. Call `load` first."""
        return list(self._by_place.get((work, within), {}).values())

    def current_task(self) -> object:
        """Return the asyncio task or the actor whose code is running."""
        return None if running_loop() is None else asyncio.current_task()

    def check_for(self, scope: KeyScope) -> RepetitionCheck | None:
        """Return the check for the checkpoints of *scope*, by the rules of the run's format."""
        if scope.execution is None:
            return None
        check = UnreachedCalls if self.step.rules.checks_unreached_calls else FirstCalls
        return check(self, scope, scope.execution)

    def on_call_begun(self, call: CheckpointId) -> None:
        """Let the next stored checkpoint record that *call* has been made with its key."""
        self._begun.add(call.path)
        self._unlisted.setdefault((call.work, call.within), {})[call.path] = None

    def has_begun(self, call: CheckpointId) -> bool:
        """Return whether an attempt is known to have begun *call*. Call `load` first."""
        return call.path in self._begun

    async def was_resumed_at(self, stop: str) -> bool:
        """Return whether an operator has resumed the run while it was stuck at *stop*."""
        return await self._retrying(partial(self._table.read, RESUMED_STOPS, stop)) is not None

    def recurs_in_repetition(self, first: CheckpointId) -> bool:
        """Return whether *first* is also the first checkpoint of its name in a repetition.

        The first time, this method aborts the step, which is repeated at once and asks again.
        """
        place = (first.work, first.within, first.name)
        if place not in self._first_paths:
            self._first_paths[place] = first.path
            self._stop(RepeatStep())
        return self._first_paths[place] == first.path

    def for_repetition(self) -> StepCheckpoints:
        """Return the checkpoints for the next execution of the step, after a `RepeatStep`."""
        repeated = StepCheckpoints(
            self.step, self._table, self.values, self._system, self.journal, self._progress
        )
        repeated._first_paths = self._first_paths
        return repeated

    def warn(self, reason: str) -> None:
        """Log a warning that the step may be repeating a call, with *reason*."""
        text = "the step %s, `%s`, is repeated, and %s"
        _LOG.warning(text, quoted(self.step.key), self.step.outline, reason)

    def refuse_step(self, reason: str, stop: str = "") -> NoReturn:
        """Abort the step without an outcome, which makes the run stuck. See `StepStuck`."""
        self._stop(
            StepStuck(f"the step `{self.step.outline}` cannot continue: {reason}", stop=stop)
        )

    def warn_of_unreached(self) -> None:
        """Log a warning if the step has succeeded without reaching all its stored checkpoints."""
        names = [checkpoint.name for work in self._stored for checkpoint in self._unreached(work)]
        if names:
            _LOG.warning(
                "the step %s, `%s`, was repeated and did not reach %d of its stored checkpoints, "
                "such as %s; if their names or arguments have changed, these calls were made again "
                "with new keys",
                quoted(self.step.key),
                self.step.outline,
                len(names),
                some_of(names),
            )

    async def list_stored(self, work: str) -> None:
        """Read which checkpoints the step or message *work* has, unless we know that already."""
        if work not in self._stored:
            listed = await self._retrying(
                partial(self._table.list_checkpoints, self.step.record_name(work))
            )
            # Keep an existing entry: while we waited, another task of this step may have listed the
            # checkpoints and added new ones.
            if work not in self._stored:
                self._stored[work] = {}
                for path, within, name, comes_first, scope, handles, begun in listed:
                    stored = CheckpointId(work, path, within, name, comes_first, scope, handles)
                    self._remember(stored)
                    self._begun.update(begun)

    def _remember(self, stored: CheckpointId) -> None:
        self._stored[stored.work][stored.path] = stored
        self._by_place.setdefault((stored.work, stored.within), {})[stored.path] = stored

    def _unreached(self, work: str) -> list[CheckpointId]:
        # Report a nested checkpoint only if the function of its enclosing checkpoint has run.
        # Otherwise it had no chance to be reached.
        return [
            checkpoint
            for checkpoint in self._stored[work].values()
            if checkpoint.path not in self._reached
            if not checkpoint.within or checkpoint.within in self._called
        ]

    def _describe(self, checkpoint: CheckpointId) -> str:
        return f"the checkpoint {quoted(checkpoint.name)} of the step `{self.step.outline}`"

    def _decoded(self, checkpoint: CheckpointId, body: str) -> Exit[Any, Any]:
        try:
            return self.values.loads_exit(body)
        except Undecodable as error:
            self._stop(StepStuck(f"{self._describe(checkpoint)} cannot be read: {error}"))

    async def _retrying[A](self, action: Callable[[], Awaitable[A]]) -> A:
        is_first = True
        while True:
            try:
                return await action()
            except UnsupportedCharacter as error:
                self._stop(error)
            except StoreFailed as error:
                if is_first:
                    text = "a checkpoint of the step %s tries again each second: %s"
                    _LOG.error(text, quoted(self.step.key), error)
                is_first = False
            except Exception as error:
                self._stop(error)
            await asyncio.sleep(_RETRY_PAUSE)
            self.stop_if_ended()

    def _stop(self, error: Exception) -> NoReturn:
        """Abort the step because of *error*, in a way that `except Exception` cannot catch."""
        if self.error is None:
            self.error = error
        self._refuse()

    def stop_if_ended(self) -> None:
        """Raise `CancelledError` if the step has ended."""
        is_cancelled = self.task is not None and self.task.cancelling() > 0
        if self.has_ended or is_cancelled or self._system.closing:
            self._refuse()

    def _refuse(self) -> NoReturn:
        self.has_ended = True
        self._has_refused = True
        # `CancelledError` gets past any `except Exception` in the step's code. The `Performer`
        # catches it, and raises `self.error` instead if that is set.
        raise asyncio.CancelledError from None


def _latest(paths: dict[str, None]) -> dict[str, None]:
    return dict.fromkeys(islice(reversed(paths), _BEGUN_CALLS_LISTED_TWICE))
