"""Idempotency keys for the code in a step, and stable ids for its checkpoints.

Each step has a `KeyScope`, and so does the handler of a message that has an id. Each checkpoint
gets a nested scope. Like a step, a checkpoint is identified by its name, a digest of its arguments,
and the number of equal calls before it. The digests are stored and are part of each key, so their
format must not change.

That format leaves out some parts of a value, such as the entries of a `frozendict`. A checkpoint
with such an argument is identified by an exact digest, and its key depends on where it runs:

* With a store, the key has the coarse digest and a number that is stored for the call.
* Without a store, the key has the exact digest. But in work for a durable step, whose keys must
  survive an upgrade, it has the coarse digest, and the calls are numbered in their order.

Invariants:

* Code that makes the same calls gets the same keys, in any process.
* A retry inside a step numbers its checkpoints as the failed attempt did. After a successful
  attempt the numbering continues, so a later, equal call is not skipped as already done.

Rejected: identifying checkpoints only by a counter. Concurrent calls could then get each other's
outcomes when the step is repeated.
"""

import re
from collections.abc import AsyncGenerator, Generator
from contextlib import suppress
from contextvars import ContextVar, Token
from dataclasses import dataclass, field
from typing import (
    Final,
    final,
)

from effactor._internal.context_managers import asynccontextmanager, contextmanager
from effactor._steps.checkpoints import CheckpointId, CoarseDigest
from effactor._steps.executions import ScopeExecution, StepAttempt
from effactor._steps.progress import ProgressAttempt, WriteProgress, current_writer
from effactor._steps.work import KeyedWork

_TRAILING_PATHS: Final = re.compile(r"(/[0-9a-f]{16})+$")


@final
@dataclass(slots=True, eq=False)
class KeyScope:
    """A region of a step, such as a checkpoint, with its own key and checkpoint numbering.

    Attributes:
        work: The state of the whole step or message.
        path: A digest that identifies this scope. Empty for the outermost scope.
        within: The `path` of the innermost checkpoint, which may be this scope, or "".
        identity: A digest of the call's name and arguments. Equal calls have the same identity.
        attempt: The current attempt of the innermost retry inside the step, if any.
        coarse_identity: For a checkpoint that needs `take_stored_number`, the digest in its key.
        prefix: If this scope continues a call from an earlier step, the start of that call's key.
        counts: The number of nested scopes created so far, by identity.
        calls: The latest running checkpoint or agent run, by identity. For a `@transaction`, its
            latest call.
        outer: The enclosing scope. For a message whose checkpoints are stored, the sender's scope.
        order_checks: The `SubtaskId.order_check` of each subtask id that this scope has issued.
        factories: A snapshot of the factory that has created the receiver of the latest subtask, by
            a digest of the receiver, the input and the factory.
        execution: The state of the running code that this scope belongs to. None unless checkpoints
            are stored.
    """

    work: KeyedWork
    path: str = ""
    within: str = ""
    identity: str = ""
    attempt: StepAttempt | None = None
    prefix: str = ""
    # Calling `dict[str, int]` would take longer than all the rest of the constructor.
    counts: dict[str, int] = field(default_factory=lambda: {})  # noqa: PIE807
    calls: dict[str, object] = field(default_factory=lambda: {})  # noqa: PIE807
    outer: KeyScope | None = None
    order_checks: dict[str, CheckpointId | None] | None = None
    factories: dict[str, object] | None = None
    execution: ScopeExecution | None = None
    coarse_identity: str = ""
    _token: Token[KeyScope | None] | None = None

    @property
    def key(self) -> str:
        """This scope's idempotency key, as returned by `step_key()`."""
        return f"{self.prefix or self.work.key}/{self.path}" if self.path else self.work.key

    @property
    def is_stored(self) -> bool:
        """Whether checkpoints in this scope are saved to the database."""
        return self.work.records is not None

    @property
    def has_failed_attempt(self) -> bool:
        """Whether this scope belongs to a retry attempt, and that attempt has already failed.

        Code can outlive its attempt. For example, the other tasks of an `asyncio.gather` keep
        running after one task raises.
        """
        return self.attempt is not None and self.attempt.has_failed

    def add_progress(self, value: object) -> None:
        """Append *value* to the progress log.

        The entry belongs to the innermost enclosing checkpoint, or to the step if there is no
        checkpoint.
        """
        work = self.work
        if work.step is None:
            return
        key = self.within or work.id
        # `setdefault` is atomic, so all of a step's threads get the same object.
        attempt = work.progress_attempts.setdefault(key, ProgressAttempt(key))
        # A task might outlive the failed retry attempt that started it. We keep such a task's
        # progress entries only if they come from a checkpoint that it is still executing. That
        # checkpoint's result will be stored and reused, so its entries must be complete.
        if not self.has_failed_attempt or attempt.begun_in is self.attempt:
            work.step.add_progress(value, attempt)

    def restart_progress(self) -> None:
        """Make this scope's next progress entry replace its earlier entries.

        Call this before the scope's code runs again.
        """
        attempts = self.work.progress_attempts
        if self.work.step is None or not (self.within or attempts):
            return
        key = self.within or self.work.id
        if not self.has_failed_attempt or key not in attempts:
            attempts[key] = ProgressAttempt(key, self.attempt)

    def inner(self, *identity: object) -> KeyScope:
        """Create a nested scope for a call that *identity* (its name and arguments) describes.

        Equal calls are numbered, so each gets a different key.
        """
        return self._next_inner(self.work.digest(identity))

    def inner_checkpoint(self, name: str, args: object, kwargs: object) -> KeyScope:
        """Like `inner`, for a checkpoint. If it is stored, call `take_stored_number` next."""
        digest = self.work.key_digest((name, args, kwargs))
        if not isinstance(digest, CoarseDigest):
            scope = self._next_inner(digest)
        elif self.is_stored:
            scope = self._next_inner(digest.exact())
            scope.coarse_identity = digest.text
        else:
            keeps_coarse_keys = self.work.is_for_durable_step
            scope = self._next_inner(digest.text if keeps_coarse_keys else digest.exact())
        scope.within = scope.path
        return scope

    async def take_stored_number(self, name: str) -> None:
        """Give the checkpoint *name*, which has this scope, its key if its digest is coarse."""
        records = self.work.records
        outer = self.outer
        if not self.coarse_identity or records is None or outer is None:
            return
        call = CheckpointId(self.work.id, self.path, outer.within, name)
        group = outer._inner_path(self.coarse_identity, "numbers")
        number = await records.number_of(call, group)
        self.path = outer._inner_path(self.coarse_identity, number)
        self.within = self.path

    def _inner_path(self, digest: str, ending: int | str) -> str:
        return self.work.digest([self.path or self.work.id, digest, ending])

    def _next_inner(self, digest: str) -> KeyScope:
        count = self.counts.get(digest, 0)
        self.counts[digest] = count + 1
        return KeyScope(
            self.work,
            self._inner_path(digest, count),
            self.within,
            digest,
            self.attempt,
            self.prefix,
            outer=self,
            execution=self.execution,
        )

    def begin_execution(self) -> None:
        """Record that the running task begins the handler or checkpoint that has this scope."""
        if self.work.records is None:
            return
        # Until now, the scope of a checkpoint has shared the execution of the enclosing code.
        is_predictable = self.execution is None or self.execution.is_predictable
        task = self.work.records.current_task()
        self.execution = ScopeExecution(task, is_predictable=is_predictable)

    def allow_other_calls(self) -> None:
        """Record that the next execution of this code may rightly make other calls from here on."""
        if self.execution is not None:
            self.execution.is_predictable = False

    def next_subtask_key(self, subject: str) -> str:
        """Return the idempotency key for the next `Task` that this scope sends to an agent.

        *subject* is a digest of the task's receiver and input.
        """
        # A nested key looks like `<step key>/<hash>`. Replace the hash instead of appending
        # another, so that keys do not grow with each level of subtasks. The key stays unique,
        # because the new hash is derived from the old one.
        beginning = _TRAILING_PATHS.sub("", self.key)
        return f"{beginning}/{self.inner('subtask', subject).path}"

    async def store_errors_of_senders(self) -> None:
        """Call `store_caught_errors` for the code that sent the current agent task.

        This saves the checkpoint exceptions that the sender has caught. We do the same for the
        sender's sender, and so on up to the durable step.
        """
        outer = self.outer
        while outer is not None:
            await outer.work.store_caught_errors()
            outer = outer.outer

    def reuse_key(self, key: str) -> None:
        """Give this scope the idempotency key *key*, which the same call had in an earlier step.

        Call this before entering the scope.
        """
        self.prefix, _, self.path = key.rpartition("/")

    def enter(self) -> KeyScope | None:
        """Make this the current scope. Return the previous scope, to be passed to `leave`."""
        outer = current_scope.get()
        self._token = current_scope.set(self)
        return outer

    def leave(self, outer: KeyScope | None) -> None:
        """Undo `enter`, by making *outer* the current scope again."""
        # Restore the scope only if we are still the current scope. If our coroutine was abandoned,
        # the garbage collector may close it in an unrelated task's context.
        if current_scope.get() is self:
            current_scope.set(outer)

    @contextmanager
    def entered(self) -> Generator[None]:
        """Make this the current scope for the duration of the `with` block."""
        outer = self.enter()
        try:
            yield
        finally:
            self.leave(outer)

    @contextmanager
    def in_flight(self, inner: KeyScope, call: object) -> Generator[None]:
        """Enter the scope *inner*, and register *call* as running until the block ends."""
        self.calls[inner.identity] = call
        try:
            with inner.entered():
                yield
        finally:
            # Remove the entry only if it is still ours. A concurrent call with the same name and
            # arguments may have overwritten it.
            if self.calls.get(inner.identity) is call:
                del self.calls[inner.identity]

    def is_sequential(self) -> bool:
        """Return True in the task that entered this scope, and False in its child tasks."""
        if self._token is not None:
            # We use `ContextVar.reset` to find out whether we are in the task that entered the
            # scope. In any other task it raises `ValueError`.
            with suppress(ValueError):
                current_scope.reset(self._token)
                self._token = current_scope.set(self)
                return True
        return False


current_scope: Final[ContextVar[KeyScope | None]] = ContextVar("effactor_scope", default=None)
"""The `KeyScope` of the running code, or None if that code has no idempotency key.

`KeyScope.entered` and a durable run's state machine set it. It is read by `step_key`, `checkpoint`
and any other code that must know whether it runs in a step or in a workflow's body.
"""

get_current_scope: Final = current_scope.get
"""An alias of `current_scope.get`, for speed, because every ask calls it. In a module that imports
`current_scope`, Python would create a new bound method for each `current_scope.get()`.
"""

PROGRAM_BODY: Final = KeyScope(KeyedWork("", str, None))
"""The value of `current_scope` while a durable workflow's own code runs, outside of any step."""


def progress_writer() -> WriteProgress | None:
    """Return the function that writes to the progress log of the current run, if there is one."""
    scope = current_scope.get()
    if scope is not None and scope.work.step is not None:
        return scope.add_progress
    return current_writer.get()


@asynccontextmanager
async def new_attempt(*, has_same_input: bool = True) -> AsyncGenerator[None]:
    """Wrap one attempt of a retry inside a step.

    If the attempt fails, the next attempt gets the same checkpoint ids, and so skips the
    checkpoints that are already stored. *has_same_input* is False if the attempts may get different
    inputs, and so may make different calls.
    """
    outer = current_scope.get()
    if outer is None:
        yield
        return
    outer.restart_progress()
    attempt = StepAttempt()
    counts = dict(outer.counts)
    scope = KeyScope(
        outer.work,
        outer.path,
        outer.within,
        attempt=attempt,
        prefix=outer.prefix,
        counts=counts,
        outer=outer,
    )
    if outer.execution is not None and outer.work.records is not None:
        task = outer.work.records.current_task()
        scope.execution = outer.execution.begin_attempt(task, is_predictable=has_same_input)
    try:
        with scope.entered():
            yield
    except Exception as error:
        _on_attempt_failed(attempt, outer)
        await outer.work.end_attempt(error)
        raise
    except BaseException:  # a cancellation, for example by a timeout
        _on_attempt_failed(attempt, outer)
        outer.work.forget_unstored_errors()
        raise
    for identity, count in counts.items():
        outer.counts[identity] = max(count, outer.counts.get(identity, 0))
    if outer.execution is not None and scope.execution is not None:
        outer.execution.on_attempt_succeeded(scope.execution)


def _on_attempt_failed(attempt: StepAttempt, outer: KeyScope) -> None:
    attempt.has_failed = True
    if outer.execution is not None:
        outer.execution.has_failed_attempt = True
