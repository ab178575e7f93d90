"""What a run in memory waits for, in the words of a durable run's status."""

from collections.abc import Iterator
from itertools import islice
from typing import NamedTuple

from effactor._internal.quoting import quoted, quoted_name
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.frames import branches_of
from effactor_interpreters.fibers.timeouts import Sleeping, TimeoutWait
from effactor_interpreters.runtime.state.replies import FiberWait, WaitReason
from effactor_interpreters.runtime.system.run_status import LISTED_WAITS, with_due_time


class WaitOfRun(NamedTuple):
    """A wait of one of a run's fibers.

    Attributes:
        since: When it began, by the world's clock, if we know that.
        seconds: The length of a timer; None for any other wait.
    """

    text: str
    since: float | None
    seconds: float | None

    def describe(self, clock_offset: float) -> str:
        """*clock_offset* turns a time of the world's clock into seconds since 1970."""
        if self.seconds is None or self.since is None:
            return self.text
        return with_due_time(self.text, self.since + clock_offset + self.seconds)


def listed_waits(root: Fiber) -> list[WaitOfRun]:
    """List the first waits of a run's branches and forks, with the timers last."""
    waits = islice(_waits(root), LISTED_WAITS)
    return sorted(waits, key=lambda wait: wait.seconds is not None)


def forks_of(fiber: Fiber) -> Iterator[Fiber]:
    return (member.fiber for scope in fiber.scopes() for member in scope.members)


def _waits(root: Fiber) -> Iterator[WaitOfRun]:
    # A stack of iterators, so that a run with many branches costs only as much as those we list.
    levels: list[Iterator[Fiber]] = [iter([root])]
    seen: set[Fiber] = set()  # a fork that is being joined is also a branch
    while levels:
        fiber = next(levels[-1], None)
        if fiber is None:
            levels.pop()
            continue
        if fiber in seen:
            continue
        seen.add(fiber)
        pending = fiber.pending
        branches = branches_of(pending)
        levels.append(forks_of(fiber))
        if pending is None:
            continue
        if isinstance(pending, Sleeping):
            yield _timer(fiber, pending._seconds)
        elif isinstance(pending, TimeoutWait) and pending.is_before_deadline:
            yield _timer(fiber, pending.seconds)
        elif type(pending) is FiberWait and type(pending.message) is not WaitReason:
            yield WaitOfRun(f"ask {pending.target.ref.path} {quoted(pending.message)}", None, None)
        elif not branches:
            yield WaitOfRun(pending.describe().removeprefix("the "), fiber.since, None)
        elif (own := branches[0].signals) is not None and own is not root.signals:
            name = "" if branches[0].progress is None else f" {quoted_name(own.run)}"
            yield WaitOfRun(f"child run{name}", fiber.since, None)
            continue  # what the child waits for is in its own status
        levels.append(iter(branches))


def _timer(fiber: Fiber, seconds: float) -> WaitOfRun:
    return WaitOfRun(f"timer {float(seconds)} s", fiber.since, seconds)
