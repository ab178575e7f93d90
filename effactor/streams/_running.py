"""`Running`: one run of a stream, and how the messages of its sources are acknowledged.

Each step of a stream is a function from the run of its source to another run.
"""

from collections.abc import Callable, Iterator
from typing import Any, Final, NamedTuple, final

from effactor.programs._program import Program

MAX_CHUNK_SIZE: Final = 1000
"""The maximum number of items that a source returns before it lets other programs run."""


type Chunk = Iterator[Any]
"""The items that one pull of a stream returns. The item type is tracked only on `Stream`."""


type Acknowledge = Callable[[], object]
"""A function that acknowledges some messages of consumer groups."""


def _acknowledge_nothing() -> None:
    pass


def nothing_to_acknowledge() -> Acknowledge:
    """Return an acknowledgement callback that does nothing.

    A stream that has no messages to acknowledge uses this function as its `Running.taken`.
    """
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
    """The interface to one run of a stream.

    Attributes:
        pull: A program that returns an iterator over the next items, or None at and after the end.
            The iterator may be empty. It reads from the sources lazily, and must be exhausted
            before the next pull.
        close: A program that closes the sources. It may run at any point, and more than once.
        taken: Returns a function that acknowledges the consumer group messages behind all items
            read so far. Call that function once those items are handled. A chunk's first item may
            count as read as soon as the chunk is pulled.
    """

    pull: Program[Chunk | None, Any, Any]
    close: Program[None, Any, Any]
    taken: Callable[[], Acknowledge] = nothing_to_acknowledge

    def acknowledge(self) -> None:
        """Acknowledge all items that have been taken so far."""
        acknowledge_taken = self.taken()
        acknowledge_taken()

    def simplified_for(self, *sources: Running) -> Running:
        """Return this run, with acknowledgements turned off if none of *sources* needs them.

        Later steps of the stream can detect this with `run.taken is nothing_to_acknowledge`.
        """
        if all(source.taken is nothing_to_acknowledge for source in sources):
            return self._replace(taken=nothing_to_acknowledge)
        return self
