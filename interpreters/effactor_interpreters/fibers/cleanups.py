"""What happens around a cleanup: which forks end before it, and what becomes of its error.

A cleanup is the finalizer of `ensure`, `on_error` or `on_interrupt`, the release of a resource, or
whatever a do-block does while it is interrupted. `frames` runs it, and asks this module.

Invariants:

* A program that does not succeed ends its forks before its finalizer begins. Otherwise a refund
  could overtake the charge in a fork. A fork that began before the program is not touched. Nor is
  any fork before a `finally`, because nothing tells where its `try` has begun.
* A cleanup that succeeds has waited for its own forks, and the error of such a fork is its error.
* The error of a cleanup never looks like an error of the program that it cleans up after. An outage
  lets a charge and its refund raise the same class, and the `except` for the charge must not match.
  A durable run is stuck at that error: see `durable.uncaught`. Any other run cannot wait for an
  operator, so it logs the error and wraps it in `CleanupFailed`.

Rejected:

* A scope around each program that has a cleanup. It would also end forks and release resources
  after a success, so adding `on_error` would change what a successful program does.
* An error that nothing can catch outside of a durable run. One failed `close()` would end a whole
  batch of `bracket(...).exit()`.
"""

from __future__ import annotations

from itertools import count
from typing import TYPE_CHECKING, Any, Final

from effactor.programs._errors import CleanupFailed
from effactor.programs._exits import Succeeded
from effactor_interpreters.fibers.exception_notes import lost, set_context
from effactor_interpreters.fibers.outcomes import DEFECT, FAILURE, INTERRUPT, SUCCESS, as_exception

if TYPE_CHECKING:
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.fibers.fork_and_join import Forked

next_moment: Final = count(1).__next__
"""Return a number that is greater than all earlier ones.

A fork, a cleanup, and a program that has a cleanup each take one when they begin. Only their order
is used, so it does not matter that all runs of a process share the count.
"""


def forks_since(fiber: Fiber, moment: int) -> list[Forked]:
    """List the forks that a fiber has begun after a moment, and that are still in its scope."""
    owner = fiber
    while owner.scope is None and owner.scope_lender is not None:
        owner = owner.scope_lender
    scope = owner.scope
    if scope is None or scope.latest_fork_at < moment:
        return []
    return [fork for fork in scope.members if _has_begun_since(fork.fiber, fiber, moment)]


def _has_begun_since(fork: Fiber, fiber: Fiber, moment: int) -> bool:
    """Tell whether a user's fork comes from what *fiber* has run after a moment.

    Timeouts and the background parts of a stream share the scope of their parent, so the fork may
    have been begun by one of these.
    """
    if not fork.is_fork:
        return False  # a stream ends its own background parts
    if fork.forked_at < moment:
        return False
    ancestor = fork.parent
    while ancestor is not None and ancestor is not fiber:
        # A part of a stream that still runs may be waiting for the fork. The stream ends it first.
        if ancestor.outcome is None or 0 < ancestor.forked_at < moment:
            return False
        ancestor = ancestor.parent
    return ancestor is fiber


def after_failed_cleanup(
    fiber: Fiber, kind_before: int, value_before: object, kind: int, error: object
) -> tuple[int, Any]:
    """Return how a program ends whose cleanup has not succeeded, outside of a durable run.

    Args:
        fiber: It has just left the cleanup.
        kind_before: How the program itself has ended.
        value_before: Its result or error.
        kind: How the cleanup has ended.
        error: The error of the cleanup.
    """
    if kind == INTERRUPT:  # its code has raised `Interruption` itself
        return INTERRUPT, None
    is_interrupted = kind_before == INTERRUPT or (fiber.interrupted and not fiber.masked)
    if kind_before == SUCCESS and not is_interrupted:
        return kind, error  # as in Python's `with`

    has_failed_before = kind_before in {FAILURE, DEFECT}
    failed = CleanupFailed(error, value_before if has_failed_before else None)
    failed.__cause__ = as_exception(kind, error)
    # Always, because `exit()`, `except Exception` or an interrupt may keep it from the caller.
    # Its context is set only afterwards, or each failed release would log all earlier ones again.
    lost(fiber, "a cleanup has failed", failed)
    if has_failed_before:
        set_context(failed.__cause__, as_exception(kind_before, value_before))
    system = getattr(fiber.owner, "system", None)  # a dry run has none
    if system is not None:
        system.world.record_failed_cleanup(system, failed)
    if not is_interrupted:
        return DEFECT, failed

    # The interrupt continues. A branch or a fork then ends with the defect, in place of it.
    is_tolerated = kind == FAILURE and kind_before != DEFECT and _has_lost_a_race(fiber)
    if fiber.parent is not None and not is_tolerated:
        fiber.keep_replaced(failed)
    return INTERRUPT, None


def _has_lost_a_race(fiber: Fiber) -> bool:
    """Tell whether a fiber is part of a branch whose group already has its result."""
    while fiber.parent is not None:
        decided = getattr(fiber.parent.pending, "decided", None)
        if isinstance(decided, Succeeded) and not fiber.is_fork:
            return True
        fiber = fiber.parent
    return False
