"""`Running`: one run of a stream, and how the messages of its sources are acknowledged.

Each step of a stream is a function from the run of its source to another run.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any, Final, NamedTuple, TypeAlias, final

from effactor.programs._program import Program

AT_ONCE: Final = 1000
"""The maximum number of items that a source returns before other programs run."""


Chunk: TypeAlias = Iterator[Any]
"""The items that one pull returns. `Stream` has their type; the steps do not need it."""


Acknowledge: TypeAlias = Callable[[], object]
"""A function that acknowledges some messages of consumer groups."""


def _acknowledge_nothing() -> None:
    pass


def unacknowledged() -> Acknowledge:
    """Serve as `Running.taken` of a stream whose sources need no acknowledgements."""
    return _acknowledge_nothing


@final
class AcknowledgeAll:
    """Acknowledges the messages of several sources."""

    __slots__ = ("parts",)

    def __init__(self, parts: list[Acknowledge]) -> None:
        self.parts: Final = parts

    def __call__(self) -> None:
        for acknowledge in self.parts:
            acknowledge()


class Running(NamedTuple):
    """One run of a stream.

    Attributes:
        pull: Returns an iterator of the next items. At the end it returns None, also if it is run
            again. The iterator may be empty. It takes items from the sources when it is asked for
            them, and must be exhausted before the next pull.
        close: Leaves the sources, at any point. A second time it does nothing.
        taken: Returns a function, to be called once all items that have been taken so far are
            handled. It acknowledges the messages of consumer groups. The first item of a chunk may
            count as taken from its pull on.
    """

    pull: Program[Chunk | None, Any, Any]
    close: Program[None, Any, Any]
    taken: Callable[[], Acknowledge] = unacknowledged

    def acknowledge(self) -> None:
        """Acknowledge all items that have been taken so far."""
        acknowledge_taken = self.taken()
        acknowledge_taken()

    def simplified_for(self, *sources: Running) -> Running:
        """Return this run with the default `taken`, if all its sources have that.

        Later steps compare the function with the default, to see what a stream needs.
        """
        if all(source.taken is unacknowledged for source in sources):
            return self._replace(taken=unacknowledged)
        return self
