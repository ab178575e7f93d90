"""`TransactionStep`: a step that commits together with the record that it has run.

The user's function becomes a `free_thread` or a `free_call` of a `TransactionStep`, which has the
function's name and the parameters that callers pass. Interpreters see only an ordinary call.

Invariants:

* An attempt whose step is cancelled does not begin to commit.
* Inside another step, equal calls share a key, so they commit at most once. A call that may be
  meant as a second commit is refused.

Rejected:

* Running the function first, and inserting the record last, to save a statement. A repetition would
  run the function again, and could fail on its own earlier changes.
* Counting the equal calls inside of a step. A result that a timeout had dropped was committed
  again, and a repetition of the step could count differently.
* Recording exceptions. They have rolled back, so the journal suffices, and `retry` must run again.
"""

import asyncio
import functools
import inspect
import pkgutil
import threading
import time
from collections.abc import Awaitable, Callable, Generator
from contextlib import closing
from dataclasses import dataclass, replace
from typing import Any, final, override

from effactor._internal import lazy_annotations
from effactor._internal.applications import add_application
from effactor._internal.context_managers import contextmanager
from effactor._internal.quoting import quoted
from effactor._steps.running_calls import RunningCall, current_call
from effactor._steps.scopes import KeyScope, current_scope
from effactor.programs._call import builder_of_calls
from effactor.programs._current_step import step_cancelled
from effactor.programs._program import Program
from effactor_interpreters.durable.performing.checkpoints import StepCheckpoints
from effactor_interpreters.durable.records.steps import JournalName, origin_of
from effactor_interpreters.durable.transactions.attempts import (
    Attempt,
    DurableCall,
    Retries,
    current_attempt,
)
from effactor_interpreters.durable.transactions.plain_calls import refuse_plain_call
from effactor_interpreters.durable.transactions.records import RecordKey, StoredRecord
from effactor_interpreters.storage.transactions import as_key

type NewAttempt = Callable[[str, DurableCall | None], Attempt]
"""A factory that takes the function's name and its `DurableCall`, and returns an `Attempt`."""

type ReadRecord = Callable[[JournalName, RecordKey], Awaitable[StoredRecord | None]]
"""Reads a record in a transaction of its own, and changes nothing."""


def check_function(decorator: str, function: Callable[..., Any]) -> None:
    """Raise `TypeError` unless *function* is a function, and not a generator function."""
    if not inspect.isfunction(function):
        raise TypeError(f"{decorator} must decorate a function, got {quoted(function)}")
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError(
            f"{decorator}: {function.__qualname__} is one step, and cannot yield; use the database "
            "only"
        )


class TransactionStep:
    """The callable that a transaction step runs. It pickles as the decorated function's name.

    Args:
        decorator: The decorator's name for error messages, such as "@transaction".
        supplied: How many leading arguments the step itself passes, such as a session.
        read_record: Lets `check` read what the step has committed.
    """

    # The decorated function that users call, set by the method `decorated`. A test can use that
    # function as the key of a stub for this step, so `answer_keys` reads this attribute.
    __effactor_decorated__: object = None

    def __init__(
        self, decorator: str, function: Callable[..., Any], supplied: int, read_record: ReadRecord
    ) -> None:
        signature = lazy_annotations.signature(function)
        parameters = list(signature.parameters.values())[supplied:]
        self.__signature__: inspect.Signature = signature.replace(parameters=parameters)
        self.__name__: str = function.__name__
        self.__qualname__: str = function.__qualname__
        self.read_record = read_record
        self._decorator = decorator
        self._function = function
        self._key_lock = threading.Lock()

    def decorated(self) -> Callable[..., Program[Any]]:
        """Return the function that replaces the user's. Calling it returns a one-step program."""
        # Type checkers do not know that `self` is callable, because only the subclasses define
        # `__call__`.
        step: Any = self
        make_step = functools.wraps(self._function)(builder_of_calls(step, self._check_caller))
        vars(make_step)["__signature__"] = self.__signature__
        # Attach the step to the decorated function, so that `_load` and `StepCatalog` can find it.
        # Pickle and Temporal can look up the function by name, but not the step itself.
        vars(make_step)["__effactor_step__"] = self
        self.__effactor_decorated__ = make_step
        add_application(self._function.__module__)
        return make_step

    def _check_caller(self) -> None:
        outer = current_attempt.get()
        if outer is not None:
            outer.refuse_inner_step(self.__name__)
        refuse_plain_call(self.__name__, self._decorator)

    @override
    def __repr__(self) -> str:
        return self.__qualname__

    @override
    def __reduce__(self) -> tuple[Any, ...]:
        name = f"{self._function.__module__}:{self.__qualname__}"
        try:
            is_importable = _load(name) is self
        except AttributeError, ImportError, ValueError:
            is_importable = False
        if not is_importable:
            raise TypeError(
                f"cannot pickle the transaction {self.__qualname__}: it is not importable as "
                f"{name}; define it at module level"
            )
        return _load, (name,)

    @contextmanager
    def _durable_call(self, args: object, kwargs: object) -> Generator[DurableCall | None]:
        """Wrap one call, and yield its `DurableCall`, or None outside a durable run."""
        scope = current_scope.get()
        if scope is None or scope.work.records is None:
            yield None
            return
        records = scope.work.records
        if not isinstance(records, StepCheckpoints):
            raise RuntimeError(  # noqa: TRY004 - no argument is wrong
                f"{self.__name__}: a handler on a host cannot run {self._decorator} for a durable "
                "run; call it in the durable workflow"
            )
        step = records.step
        use = _KeyUse(current_call.get() or RunningCall(), [args, kwargs])
        key = scope.key
        if getattr(step.operation, "function", None) is not self:
            # This transaction runs inside another step, through a handler or `run_free`. That step
            # may run several transactions, so each needs its own key.
            with self._key_lock:
                key = step.record_name(self._inner_key(scope, use))
            # Store the transaction's `step_progress` entries under a different key than the outer
            # step's entries. When the outer step is repeated, readers discard its earlier entries.
            # A committed transaction does not run again, so its entries must not be discarded with
            # them.
            scope = replace(scope, within=scope.work.digest(key))
        origin = origin_of(step.key)
        try:
            with scope.entered():
                yield DurableCall(RecordKey(as_key(key), origin.run, origin.label), records, scope)
        except BaseException:
            use.has_raised = True
            raise

    def _inner_key(self, scope: KeyScope, use: _KeyUse) -> str:
        """Return the idempotency key for a call of this transaction inside another step.

        The key ignores the arguments, because they may differ when the outer step is repeated. Two
        calls in one *scope* would therefore share a key, so we raise `RuntimeError` for the second.
        """
        identity = scope.work.digest(["transaction", self.__name__])
        earlier = scope.calls.get(identity)
        digest = scope.work.exact_digest
        if isinstance(earlier, _KeyUse) and not earlier.is_repeated_by(use, digest):
            raise RuntimeError(
                f"{self.__name__}: one step of a durable run calls this {self._decorator} twice, "
                "and after a crash it is unknown which call has committed; make each call a step "
                f"of the workflow, as in yield from {self.__name__}(...), or put the loop into it"
            )
        scope.calls[identity] = use
        return f"{scope.key}/{scope.work.digest([scope.work.id, identity])}"


@final
@dataclass
class _KeyUse:
    """Records that a transaction inside another step has used an idempotency key.

    This lets us detect a second call that would get the same key.
    """

    call: RunningCall
    arguments: object
    has_raised: bool = False

    def is_repeated_by(self, later: _KeyUse, digest: Callable[[object], str]) -> bool:
        """Return whether *later* is a retry of this call, and not a separate second call.

        A retry must reuse the key, because a call that seemed to fail may still have committed.
        """
        if self.call.key and self.call.key == later.call.key:
            return True  # both calls are attempts of the same `retry`
        has_no_result = self.has_raised or self.call.is_cancelled
        return has_no_result and digest(self.arguments) == digest(later.arguments)


def _load(name: str) -> object:
    return pkgutil.resolve_name(name).__effactor_step__


@final
class BlockingStep(TransactionStep):
    """The step for a synchronous function, which runs in a thread."""

    def __init__(
        self,
        decorator: str,
        function: Callable[..., Any],
        supplied: int,
        new_attempt: NewAttempt,
        read_record: ReadRecord,
    ) -> None:
        super().__init__(decorator, function, supplied, read_record)
        self._new_attempt = new_attempt

    def __call__(self, /, *args: object, **kwargs: object) -> object:
        """Call the function in a transaction, and retry after transient errors."""
        with self._durable_call(args, kwargs) as call:
            retries = Retries(call)
            while True:
                attempt = self._new_attempt(self.__name__, call)
                current_attempt.set(attempt)
                try:
                    with closing(attempt):
                        earlier = attempt.begin(takes_over=retries.may_take_over)
                        if earlier is not None:
                            return earlier.value
                        return self._commit(attempt, call, args, kwargs)
                except Exception as error:
                    pause = retries.pause_after(error, attempt)
                    if pause is None:
                        raise
                time.sleep(pause)
                _stop_if_cancelled()

    def _commit(
        self,
        attempt: Attempt,
        call: DurableCall | None,
        args: tuple[object, ...],
        kwargs: dict[str, object],
    ) -> object:
        with attempt.explaining_misuse():
            returned = self._function(*attempt.arguments, *args, **kwargs)
        result = attempt.finish(returned)
        if call is not None:
            call.step.flush_progress_in_thread()
        _stop_if_cancelled()
        attempt.commit()
        return result


def _stop_if_cancelled() -> None:
    if step_cancelled():
        raise asyncio.CancelledError
