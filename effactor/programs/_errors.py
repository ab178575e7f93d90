"""The errors of programs, and of their durable runs."""

# ruff: noqa: A002 - `id` is the name of the option that starts a run

from typing import Any, Generic, Self, TypeVar, cast, override

from effactor._internal.errors import EffactorError, join_truncated
from effactor._internal.quoting import error_text, failure_text, noted_outline, outlined, quoted

E_co = TypeVar("E_co", covariant=True)


def is_one_of(error: object, classes: tuple[type[Any], ...]) -> bool:
    """Like `isinstance`, except that `AskTimeout` and `Timeout` do not count as `OSError`."""
    if OSError in classes and isinstance(error, EffactorError) and isinstance(error, TimeoutError):
        classes = tuple(cls for cls in classes if cls is not OSError)
    return isinstance(error, classes)


class Failed(EffactorError):
    """Wraps a failure that is not an exception, so that Python can raise it.

    `or_defect` also wraps a `Timeout` in it.

    Attributes:
        error: The failure, as given to `fail`.
    """

    _user_values = ("error",)

    def __init__(self, error: object) -> None:
        super().__init__(error)
        self.error = error

    @override
    def __str__(self) -> str:
        return f"the program failed with {outlined(self.error)}"


class Timeout(EffactorError, TimeoutError):
    """A program did not end within its timeout.

    `except TimeoutError` catches it.

    Attributes:
        seconds: The timeout, in seconds.
        program: A description of the program.
    """

    def __init__(self, seconds: float, program: str) -> None:
        # Set `args` directly. `OSError.__init__` would interpret the arguments as an errno and a
        # message.
        self.args: tuple[Any, ...] = (seconds, program)
        self.seconds = seconds
        self.program = program

    @override
    def __str__(self) -> str:
        return f"{self.program} did not end within {self.seconds:g} s"


class BranchesFailed(EffactorError, ExceptionGroup[Exception], Generic[E_co]):  # noqa: UP046
    """Too many concurrent programs failed. It is an exception group of their failures.

    In the group, a failure that is not an exception is wrapped in `Failed`, so that `except*`
    works. `failures` has the original values.

    If this error comes from a mixture or a flow of agents, and nothing catches it, a durable run is
    stuck. `resume` repeats only the agent that failed last. So the run stays stuck until that agent
    works again, and the aggregator may get only `min_success` answers.

    If the agent that failed last has exceeded the `timeout` of a layer or a flow, the run is not
    stuck, but fails. With `first_success`, the run fails if any of the agents has exceeded such a
    timeout.

    Attributes:
        min_success: The number of programs that had to succeed.
        of: The number of programs.
        failures: The failures, in the order of the programs.
    """

    def __new__(cls, min_success: int, of: int, failures: tuple[E_co, ...]) -> Self:
        """Make the group."""
        del min_success, of  # unused here; `__init__` stores them
        exceptions = [
            failure if isinstance(failure, Exception) else Failed(failure) for failure in failures
        ]
        return super().__new__(cls, "programs failed", exceptions)

    def __init__(self, min_success: int, of: int, failures: tuple[E_co, ...]) -> None:
        """Store the arguments as attributes. `__new__` creates the group itself."""
        self.min_success = min_success
        self.of = of
        self.failures: tuple[E_co, ...] = failures

    @override
    def derive(self, excs: Any, /) -> ExceptionGroup[Any]:
        """Create a group of some of the exceptions; `split` and `subgroup` call it."""
        if len(excs) == len(self.exceptions):
            # Nothing was filtered out, so return this group itself. If no `except*` clause matches,
            # Python re-raises the group that we return, and it should still be a `BranchesFailed`.
            return self
        return ExceptionGroup(str(self), excs)

    @override
    def __str__(self) -> str:
        failures = noted_outline(
            join_truncated(self.failures, "; ", failure_text),
            lambda: join_truncated(self.failures, "; ", error_text),
        )
        count = f"{len(self.failures)} of {self.of} programs failed"
        return f"{count}, but {self.min_success} must succeed: {failures}"

    @override
    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.min_success, self.of, self.failures)


class CleanupFailed(EffactorError):
    """A cleanup failed while its program was already failing, or was interrupted.

    It is a defect, and it is logged as an error. So an `except` clause that is meant for a failed
    charge cannot swallow a failed refund. No `retry` repeats it. A durable run never raises it,
    because such a run is stuck at the error of the cleanup.

    Attributes:
        error: The failure or defect of the cleanup. It is also the `__cause__`.
        original: The failure or defect of the program; None if the program was interrupted.
    """

    _user_values = ("error", "original")

    def __init__(self, error: object, original: object = None) -> None:
        super().__init__(error, original)
        self.error = error
        self.original = original

    @override
    def __str__(self) -> str:
        before = "an interrupt"
        # Do not format a nested `CleanupFailed`, because the chain may be very long.
        if isinstance(self.original, CleanupFailed):
            before = "another failed cleanup"
        elif self.original is not None:
            before = failure_text(self.original)
        return f"the cleanup after {before} has failed with {failure_text(self.error)}"


def has_failed_cleanup(error: object) -> bool:
    """Return whether *error* is or contains a `CleanupFailed`.

    We look inside exception groups and `HandlerFailed` errors.
    """
    if isinstance(error, BaseExceptionGroup):
        group = cast("BaseExceptionGroup[BaseException]", error)
        return any(map(has_failed_cleanup, group.exceptions))
    if isinstance(error, EffactorError) and "cause" in vars(error):  # a `HandlerFailed`
        return has_failed_cleanup(vars(error)["cause"])
    return isinstance(error, CleanupFailed)


def is_permanent(error: object) -> bool:
    """Return whether the class of *error* says that another attempt would end in the same way.

    We look inside `HandlerFailed` errors. An exception group is permanent if all its errors are.
    """
    if isinstance(error, BaseExceptionGroup):
        group = cast("BaseExceptionGroup[BaseException]", error)
        return all(map(is_permanent, group.exceptions))
    if isinstance(error, EffactorError) and "cause" in vars(error):  # a `HandlerFailed`
        return is_permanent(vars(error)["cause"])
    return hasattr(type(error), "__effactor_permanent__")


class FiberInterrupted(EffactorError):
    """The joined fork was interrupted, so it has no result.

    Attributes:
        fiber: A description of the program that the fork ran.
    """

    def __init__(self, fiber: str) -> None:
        super().__init__(fiber)
        self.fiber = fiber

    @override
    def __str__(self) -> str:
        return (
            f"the fork {self.fiber} was interrupted, so it has no result; to get its exit, use "
            "wait() instead of join()"
        )


class UnhandledEffect(EffactorError):
    """A program performed an effect that has no handler.

    Attributes:
        effect: The effect.
    """

    _user_values = ("effect",)

    def __init__(self, effect: object) -> None:
        super().__init__(effect)
        self.effect = effect

    @override
    def __str__(self) -> str:
        # An effect can supply its own message. For example, a missing service does so.
        own_text = getattr(self.effect, "__unhandled__", None)
        if own_text is not None:
            return str(own_text())
        return f"no handler for {outlined(self.effect)}"


class NoInterpreter(EffactorError):
    """This interpreter does not support the operation.

    A program cannot catch or collect this error. Its run is interrupted, runs its finalizers, and
    raises it. A durable run is stuck instead.

    Attributes:
        operation: The operation, as text.
        interpreter: The interpreter, as text.
        instead: Advice on what to do instead.
    """

    def __init__(
        self,
        operation: str,
        interpreter: str,
        instead: str = 'use "await system.run_free(program)" or simulate(program)',
    ) -> None:
        super().__init__(operation, interpreter, instead)
        self.operation = operation
        self.interpreter = interpreter
        self.instead = instead

    @override
    def __str__(self) -> str:
        return f"{self.interpreter} does not support {self.operation}: {self.instead}"


class Livelock(EffactorError):
    """The run reached its maximum number of steps, so it probably never ends.

    Attributes:
        steps: The number of steps after which the run was stopped.
        busiest: The participants with the most steps, busiest first.
        recursion: The programs that call each other without end, as text; empty if there are none.
    """

    def __init__(self, steps: int, busiest: tuple[str, ...], recursion: str = "") -> None:
        super().__init__(steps, busiest, recursion)
        self.steps = steps
        self.busiest = busiest
        self.recursion = recursion

    @override
    def __str__(self) -> str:
        what = self.recursion or f"the run did not end after {self.steps} steps"
        return f"{what}; busiest: {', '.join(self.busiest) or 'none'}"


class RunStuck(EffactorError):
    """A durable run waits for a repair, and takes no step.

    Either nothing in its program catches an exception, which is then the `__cause__`; or the code
    does not fit the run.

    **What counts as catching.** Outside of cleanups, a matching `except`, `suppress`, `refine`,
    `exit()` and `mode="collect"` catch an exception. `ensure`, `on_error`, `bracket` and
    `with_permit` catch nothing.

    An `except` block that only logs and raises again has not caught the exception. If the block
    takes a step or waits before it raises, it has caught the exception. The run is then stuck too,
    and `fail` and `cancel` work, but `resume` is refused. To end the run from such a block, write
    `return` or `yield from fail(error)`.

    To learn whether a block catches the exception, effactor tries the block before any cleanup
    runs. If the block raises, the run is stuck. Otherwise the cleanups run, and then the block runs
    again. So if your block needs what a cleanup has done, or decides by chance, declare the
    exception with `refine`. If a timeout or a lost race interrupts the `try` during those cleanups,
    the `except` block is skipped, and the run is stuck. No fix continues that run, so cancel or
    fail it.

    **A declared failure** that the workflow does not catch makes the run fail, unless it leaves a
    cleanup. Such a failure comes from `fail` or `refine`, or is the declared error of a message, or
    a `Timeout`.

    **The run is stuck in these cases:**

    * Several branches raise concurrently, and the workflow does not catch their `ExceptionGroup`.
    * A declared failure is under `or_defect()`, which wraps a `Timeout` in `Failed`. `resume`
      repeats the last attempt of a `retry`. It is refused if there is no `retry`, or if a cleanup
      inside of `or_defect()` has already run.
    * The last attempt of `retry(..., on=ConnectionError)` raises, because `on=` declares nothing.
      `resume` makes one more attempt.
    * `on=` does not match the exception. There is no retry, and the reason names both classes.
    * An ask ends with `HandlerFailed`, and nothing such as `recover_with` handles that. After a
      `retry`, `resume` makes one more attempt, with a new key if the ask got a reply.
    * The handler of a tell raises, which no workflow can see. `fail` drops the message, and the run
      continues.
    * An agent in a flow raises, and neither the flow recovers nor a retry succeeds.
    * The `load_state` of an actor raises, and no other worker can load the state. The workflow
      never sees that exception.

    **Fixed code does not fit a run** in which the bug has already caused a step. Cancel or fail
    such a run before you deploy the fix. A bug can cause a step in three ways:

    * An `except KeyError:` block has taken a step in response to the bug, and has raised again.
    * An `ensure` has chosen its steps by a flag that the workflow sets.
    * A `retry` has repeated the bug, because `on=` names its class, or a `refine` inside the
      `retry` has declared it.

    A bug also starts a cleanup if you cancel or fail the run at that bug, or if the workflow
    catches the bug further out. That cleanup finishes even if you deploy the fix meanwhile. But the
    fix must keep the steps before the bug and the steps of that cleanup, or the run is stuck.

    Attributes:
        id: The id of the run.
        reason: What was raised or does not fit, and how to fix it.
        position: Where in the program, as the journal numbers it, such as `"2.1.0"`; empty if the
            problem is not at a particular step. The *reason* has the number that
            `effactor runs show` lists.
        stored: What the journal has there, if the code differs from it; otherwise empty.
        found: What the code does there.
    """

    _user_values = ("stored", "found")

    def __init__(
        self, id: str, reason: str, position: str = "", stored: str = "", found: str = ""
    ) -> None:
        super().__init__(id, reason, position, stored, found)
        self.id = id
        self.reason = reason
        self.position = position
        self.stored = stored
        self.found = found

    @override
    def __str__(self) -> str:
        return f"the run {quoted(self.id)} is stuck: {self.reason}"


class RunCancelled(EffactorError):
    """A run was cancelled, so it has no result.

    Attributes:
        id: The id of the run.
    """

    def __init__(self, id: str) -> None:
        super().__init__(id)
        self.id = id

    @override
    def __str__(self) -> str:
        return f"the run {quoted(self.id)} was cancelled"


class RunSuspended(EffactorError):
    """A durable run has not ended, and its `Durable` or its system has been closed.

    Attributes:
        id: The id of the run.
    """

    def __init__(self, id: str) -> None:
        super().__init__(id)
        self.id = id

    @override
    def __str__(self) -> str:
        return f"the run {quoted(self.id)} is suspended; it continues at the next start"
