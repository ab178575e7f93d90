"""What runs beside a stream: forks whose ends are taken in the order in which they come."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, final

from effactor.programs._fork import Fiber as Handle
from effactor.programs._names import name_of
from effactor.streams._forks import AwaitFork, StartFork
from effactor_interpreters.fibers.forks import Forked, start

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from effactor.streams._forks import Forks
    from effactor_interpreters.fibers.fiber import Fiber


def _start(node: StartFork, fiber: Fiber) -> None:
    forks, key = node.forks, node.key
    forked = start(fiber, name_of(node.source), node.source)
    if node.pulls:
        forked.fiber.lender = fiber  # what it opens stays open until the end of the stream
    handle = forks.fibers[key] = Handle(forked.name, forked)

    def ended() -> None:
        if forks.fibers.get(key) is handle:
            forks.ended.append((key, forked.outcome_seen()))
            if forks.wake is not None:
                forks.wake()

    forked.when_ended(ended)


@final
class _Wait:
    """What a fiber waits for until one of the forks has ended."""

    __slots__ = ("_fiber", "_forks")

    def __init__(self, forks: Forks, fiber: Fiber) -> None:
        self._forks = forks
        self._fiber = fiber
        forks.wake = self.wake

    def wake(self) -> None:
        self._forks.wake = None
        self._fiber.resume(None)

    def withdraw(self) -> bool:
        self._forks.wake = None
        return True

    def branches(self) -> Sequence[Fiber]:
        forked: list[Forked] = [each.binding for each in self._forks.fibers.values()]
        return [each.fiber for each in forked if each.fiber.outcome is None]

    def describe(self) -> str:
        return "a part of a stream"


STREAM_FORKS: Final[dict[type[Any], Callable[[Any, Fiber], Any]]] = {
    StartFork: _start,
    AwaitFork: lambda node, fiber: fiber.wait(_Wait(node.forks, fiber)),
}
"""The functions of the operations, for every interpreter's table."""
