"""Which forks must end before a cleanup runs, and what happens if the cleanup fails.

A cleanup is the finalizer of `ensure`, `on_error` or `on_interrupt`, the release of a resource, or
whatever a do-block does while it is interrupted. The module `frames` runs cleanups with the help of
the functions here.

Invariants:

* A program that does not succeed ends its forks before its finalizer begins. Otherwise a refund
  could overtake the charge in a fork. A fork that began before the program is not touched. A
  `finally` clause does not end any forks, because we cannot know when its `try` began.
* A cleanup that succeeds has waited for its own forks, and if one of these forks fails, the cleanup
  fails.
* The error of a cleanup never looks like an error of the program that it cleans up after. During an
  outage, a charge and its refund raise the same exception class, and the `except` for the charge
  must not catch the refund's error. A durable run is stuck at that error: see
  `durable.machine.uncaught`. Any other run cannot wait for an operator, so it logs the error and
  wraps it in `CleanupFailed`.

Rejected:

* A scope around each program that has a cleanup. It would also end forks and release resources
  after a success, so adding `on_error` would change what a successful program does.
* An error that nothing can catch outside of a durable run. One failed `close()` would end a whole
  batch of `bracket(...).exit()`.
"""

from itertools import count
from typing import TYPE_CHECKING, Any, Final

from effactor.programs._errors import CleanupFailed
from effactor.programs._exits import Succeeded
from effactor_interpreters.fibers.diagnosis.exception_notes import log_lost_error, set_context
from effactor_interpreters.fibers.outcomes import DEFECT, FAILURE, INTERRUPT, SUCCESS, as_exception

if TYPE_CHECKING:
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.fibers.fork_and_join import Forked

next_moment: Final = count(1).__next__
"""Return the next *moment*: a logical timestamp that is greater than all earlier ones.

Forks, cleanups and programs with a cleanup each get a timestamp when they start. We only compare
timestamps with each other, so all runs in a process can share the counter.
"""


def forks_since(fiber: Fiber, moment: int) -> list[Forked]:
    """Return the forks in *fiber*'s scope that it started after the logical time *moment*."""
    owner = fiber
    while owner.scope is None and owner.scope_owner is not None:
        owner = owner.scope_owner
    scope = owner.scope
    if scope is None or scope.latest_fork_at < moment:
        return []
    return [fork for fork in scope.members if _was_forked_since(fork.fiber, fiber, moment)]


def _was_forked_since(fork: Fiber, fiber: Fiber, moment: int) -> bool:
    """Return whether *fiber* started *fork* after the time *moment*.

    Only forks that the user's program made count. They also count if they were started indirectly,
    by the helper fiber of a timeout or stream, because helper fibers share their parent's scope.
    """
    if not fork.is_fork:
        return False  # this is a stream's background fiber, which the stream itself ends
    if fork.forked_at < moment:
        return False
    ancestor = fork.parent
    while ancestor is not None and ancestor is not fiber:
        # `ancestor` lies between the fork and *fiber*. Exclude the fork if `ancestor` was started
        # before *moment*, or is still running. A running ancestor, such as a stream's background
        # fiber, might be waiting for the fork, and so must be ended first.
        if ancestor.outcome is None or 0 < ancestor.forked_at < moment:
            return False
        ancestor = ancestor.parent
    return ancestor is fiber


def after_failed_cleanup(
    fiber: Fiber, kind_before: int, value_before: object, kind: int, error: object
) -> tuple[int, Any]:
    """Return the final outcome of a program whose cleanup failed, outside of a durable run.

    Args:
        fiber: The fiber that ran the cleanup.
        kind_before: How the program ended before the cleanup, such as `SUCCESS`.
        value_before: The program's result or error.
        kind: How the cleanup ended.
        error: The cleanup's error.
    """
    if kind == INTERRUPT:  # the cleanup's own code raised `Interruption`
        return INTERRUPT, None
    is_interrupted = kind_before == INTERRUPT or (fiber.interrupted and not fiber.masked)
    if kind_before == SUCCESS and not is_interrupted:
        # Only the cleanup has failed, so pass its error on unchanged, as Python does with an error
        # from `__exit__`.
        return kind, error

    has_failed_before = kind_before in {FAILURE, DEFECT}
    failed = CleanupFailed(error, value_before if has_failed_before else None)
    failed.__cause__ = as_exception(kind, error)
    # Always log the error, because `exit()`, `except Exception` or an interrupt may hide it from
    # the caller. Log it before setting `__context__`. Otherwise, when several cleanups fail, each
    # log entry would repeat all the earlier errors.
    log_lost_error(fiber, "a cleanup has failed", failed)
    if has_failed_before:
        set_context(failed.__cause__, as_exception(kind_before, value_before))
    fiber.owner.on_cleanup_failed(failed)
    if not is_interrupted:
        return DEFECT, failed

    # The fiber was interrupted, so it propagates the interrupt instead of the cleanup's error. A
    # child fiber saves the error, and reports it on exit. But it does not save a declared failure
    # if it is a branch that has lost a race.
    is_tolerated = kind == FAILURE and kind_before != DEFECT and _has_lost_a_race(fiber)
    if fiber.parent is not None and not is_tolerated:
        fiber.keep_replaced_defect(failed)
    return INTERRUPT, None


def _has_lost_a_race(fiber: Fiber) -> bool:
    """Return whether *fiber* runs inside a branch of a group that has already succeeded."""
    while fiber.parent is not None:
        decided = getattr(fiber.parent.pending, "decided", None)
        if isinstance(decided, Succeeded) and not fiber.is_fork:
            return True
        fiber = fiber.parent
    return False
