"""The errors of forks that no program has joined: when they are logged, and which ones are kept.

A server forks a program for each job, and its scope never ends. So the error of a fork is logged
and freed as soon as nobody can join that fork, which is when Python frees its `Forked`.

The collector decides when that happens, and may do so in any thread, between any two lines.

Invariants:

* The collector changes only when an error is logged and freed. The outcome of a scope has the first
  `MAX_DEFECTS` unjoined defects, in the order of forking, and their number. It is the same whether
  those forks were freed or not, and so are the steps that the scope takes to end.
* So only the program changes the counts. A finalizer uses single operations on dicts, and the
  program iterates over copies of them.
* An error is logged at most once, and not if a program has received it.
* The scope refers to an error weakly while its fork can be joined, because the error may refer to
  the fork: after `job.fiber = yield from work(job).fork()`, the traceback of `work` does.

Rejected:

* Logging each error at once. A program that joins its forks later would log what it handles.
* Ending the scope at a defect that nobody can join. The collector would then choose the moment.
"""

import threading
import weakref
from _thread import LockType, allocate_lock
from typing import TYPE_CHECKING, Final, NamedTuple, final

from effactor.programs._exits import Died, FailedWith
from effactor_interpreters.fibers.diagnosis.exception_notes import group_exceptions, log_lost_error

if TYPE_CHECKING:
    from effactor_interpreters.fibers.fiber import Fiber

MAX_DEFECTS: Final = 10
"""How many unjoined defects the outcome of a scope contains."""

SEVERAL_UNJOINED: Final = "several forks raised exceptions, and no program joined them"
_FINALIZER_TIMEOUT: Final = 5.0  # seconds; it bounds the wait if our own thread is the collector


class _Logging(threading.local):
    is_active: bool = False


UNJOINED_LOGGING: Final = _Logging()
"""Whether this thread is logging an unjoined error. The simulator's clocks read it: the collector
chooses the moment of that log record, so its timestamp must not change the simulation.
"""


@final
class UnjoinedError:
    """The failure or defect of one fork. Only its `Forked` refers to it, so both die together."""

    __slots__ = ("__weakref__", "_errors", "fiber")

    def __init__(self, fiber: Fiber, errors: UnjoinedErrors) -> None:
        self.fiber: Fiber = fiber
        self._errors = errors

    def __del__(self) -> None:
        self._errors.on_unjoinable(self.fiber)


class _Joinable(NamedTuple):
    error: weakref.ref[UnjoinedError]
    finalized: LockType  # held until the finalizer of the error has handed it over


@final
class UnjoinedErrors:
    """The errors of one scope's forks that no program has received.

    Attributes:
        count: The number of these errors, including those that were logged and freed.
    """

    __slots__ = ("_defect_count", "_first_defects", "_joinable", "count")

    def __init__(self) -> None:
        self.count: int = 0
        self._defect_count = 0
        # The key of both dicts is `Fiber.forked_at`.
        self._joinable: dict[int, _Joinable] = {}
        self._first_defects: dict[int, BaseException] = {}  # of the forks that nobody can join

    def add(self, fiber: Fiber) -> UnjoinedError:
        """Count the error of the fork *fiber*. Keep the result while the fork can be joined."""
        # A run gets its number when its path is first read, so the log line must not read it first.
        _ = fiber.owner.full_path
        error = UnjoinedError(fiber, self)
        finalized = allocate_lock()
        finalized.acquire()
        self._joinable[fiber.forked_at] = _Joinable(weakref.ref(error), finalized)
        self.count += 1
        if isinstance(fiber.outcome, Died):
            self._defect_count += 1
        return error

    def remove(self, fiber: Fiber) -> None:
        """Forget the error of the fork *fiber*, because a program has received it."""
        if self._joinable.pop(fiber.forked_at, None) is None:
            return
        self.count -= 1
        if isinstance(fiber.outcome, Died):
            self._defect_count -= 1

    def on_unjoinable(self, fiber: Fiber) -> None:
        """Log the error of a fork that is being freed, and keep it if it is an early defect."""
        joinable = self._joinable.get(fiber.forked_at)
        if joinable is None:
            return
        if isinstance(fiber.outcome, Died):
            self._keep_if_early(fiber.forked_at, fiber.outcome.defect)
        self._joinable.pop(fiber.forked_at, None)
        joinable.finalized.release()
        _log(fiber)

    def _keep_if_early(self, forked_at: int, defect: BaseException) -> None:
        self._first_defects[forked_at] = defect
        for later in sorted(self._first_defects.copy())[MAX_DEFECTS:]:
            self._first_defects.pop(later, None)

    def end(self) -> BaseException | None:
        """Log the remaining failures, and return the defect with which the scope ends, if any.

        A failure is not raised, because the type of the enclosing program does not declare it.
        """
        for forked_at, joinable in sorted(self._joinable.copy().items()):
            error = joinable.error()
            if error is None:
                # The collector clears weak references before it runs finalizers. If it does that in
                # another thread right now, the defect has not reached `_first_defects` yet.
                joinable.finalized.acquire(timeout=_FINALIZER_TIMEOUT)
                continue
            self._joinable.pop(forked_at, None)
            if isinstance(error.fiber.outcome, Died):
                self._keep_if_early(forked_at, error.fiber.outcome.defect)
            else:
                _log(error.fiber)
        first = sorted(self._first_defects.copy().items())[:MAX_DEFECTS]
        defects = [defect for _, defect in first]
        count = self._defect_count
        self.clear()
        if not defects:
            return None
        if count == len(defects):
            return group_exceptions(SEVERAL_UNJOINED, defects)
        text = f"{count:,} forks raised exceptions, and no program joined them"
        return BaseExceptionGroup(f"{text}; these are the first {len(defects)}", defects)

    def clear(self) -> None:
        """Forget all errors, without logging them."""
        self._joinable.clear()
        self._first_defects.clear()
        self.count = 0
        self._defect_count = 0


def _log(fiber: Fiber) -> None:
    outcome = fiber.outcome
    assert isinstance(outcome, Died | FailedWith)
    error = outcome.defect if isinstance(outcome, Died) else outcome.error
    was_active = UNJOINED_LOGGING.is_active
    UNJOINED_LOGGING.is_active = True
    try:
        log_lost_error(fiber, "a fork failed, and no program joined it", error)
    finally:
        UNJOINED_LOGGING.is_active = was_active
