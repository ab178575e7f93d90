"""`Running`: one run of a stream, and how the messages of its sources are acknowledged.

Each step of a stream is a function from the run of its source to another run.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextvars import ContextVar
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


class AcknowledgeEvents:
    """Acknowledges the events of a stream agent up to a position."""

    __slots__ = ()

    def __call__(self) -> None:
        raise NotImplementedError

    def including(self, event: object) -> AcknowledgeEvents:
        """Return the position after a result of `Running.event`, whose other items are dropped.

        If that would pass over another event, return this position.
        """
        raise NotImplementedError

    def reach(self) -> None:
        """Note that the loop has got these events: if it is left now, they are handled."""
        raise NotImplementedError

    def read_on(self) -> None:
        """Note that the loop waits for its next item: if it ends now, its stream has failed."""
        raise NotImplementedError

    def end_stream(self) -> None:
        """Note that the stream has ended here, and the loop has handled all its items."""
        raise NotImplementedError

    def abandon_later(self) -> None:
        """Note that no step will pass on the events that were taken after the position."""
        raise NotImplementedError


def agent_positions(acknowledge: Acknowledge) -> list[AcknowledgeEvents]:
    """List the parts of a result of `Running.taken` that concern the events of stream agents."""
    if isinstance(acknowledge, AcknowledgeAll):
        return [position for part in acknowledge.parts for position in agent_positions(part)]
    return [acknowledge] if isinstance(acknowledge, AcknowledgeEvents) else []


def end_stream_at(taken: Acknowledge) -> None:
    """Tell stream agents that a run has ended without a failure, at a result of `Running.taken`."""
    for position in agent_positions(taken):
        position.end_stream()


def no_event() -> object:
    """Serve as `Running.event` of a stream whose items do not come from a stream agent's events."""
    return 0


class AgentEvent:
    """An event of a stream agent, as steps see it.

    Attributes:
        read_ahead: How many of its items a step has read, and not passed on yet.
        is_in_batch: Whether a step has put it in a list with the items of other events.
    """

    read_ahead: int = 0
    is_in_batch: bool = False

    @property
    def is_suspect(self) -> bool:
        """Whether it has failed before. It stays alone, so that it takes no others with it."""
        raise NotImplementedError


def is_suspect(event: object) -> bool:
    """Tell whether a result of `Running.event` is an event that must be handled alone."""
    return isinstance(event, AgentEvent) and event.is_suspect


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
        event: Returns the stream agent's event from which the last item was made, for `HANDLED`.
            It returns 0 if the item comes from no event or from several, and None if the agent's
            app is stopping.
    """

    pull: Program[Chunk | None, Any, Any]
    close: Program[None, Any, Any]
    taken: Callable[[], Acknowledge] = unacknowledged
    event: Callable[[], object] = no_event

    def acknowledge(self) -> None:
        """Acknowledge all items that have been taken so far."""
        acknowledge_taken = self.taken()
        acknowledge_taken()

    def end(self) -> None:
        """Tell stream agents that the run has ended without a failure, and all is handled."""
        end_stream_at(self.taken())

    def positions_at_cut(self) -> list[AcknowledgeEvents]:
        """List how far stream agents have come if a step wants nothing after the last item."""
        event = self.event()
        return [position.including(event) for position in agent_positions(self.taken())]

    def simplified_for(self, *sources: Running) -> Running:
        """Return this run with the default `taken` and `event`, where all its sources have them.

        Later steps compare these functions with the defaults, to see what a stream needs.
        """
        run = self
        if all(source.taken is unacknowledged for source in sources):
            run = run._replace(taken=unacknowledged)
        if all(source.event is no_event for source in sources):
            run = run._replace(event=no_event)
        return run


HANDLED: Final[ContextVar[Any]] = ContextVar("effactor_handled", default=None)
"""The latest event of a stream agent that this task has received: an `AgentEvent`, or None."""


IS_RECOVERING: Final[ContextVar[bool]] = ContextVar("effactor_is_recovering", default=False)
"""Whether `recover_with` begins a stream, which takes the place of a failed one in its loop."""
