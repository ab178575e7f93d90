"""The events of a system: call a function for each event, or iterate over the events."""

import asyncio
import inspect
import itertools
from asyncio import CancelledError
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from itertools import takewhile
from typing import Any, Final, Self, cast
from weakref import WeakKeyDictionary

from effactor import events
from effactor._internal.arguments import check_callable, count
from effactor._internal.quoting import outlined, quoted
from effactor._internal.type_aliases import unaliased
from effactor_interpreters.runtime.actors.configured import convert_to_configured
from effactor_interpreters.runtime.asking.channel import Channel
from effactor_interpreters.runtime.state.loop_checks import check_on_loop
from effactor_interpreters.runtime.state.system import System

_ALL_KINDS: Final[frozenset[type[events.SystemEvent]]] = frozenset(
    kind for base in (events.MessageEvent, events.ActorEvent) for kind in base.__subclasses__()
)
_MESSAGE_KINDS: Final = frozenset(events.MessageEvent.__subclasses__())


def _nothing() -> None:
    pass


@dataclass(eq=False, repr=False, slots=True)
class EventListener:
    """A subscription to a system's events. If used in a `with` block, it is cancelled on exit.

    Attributes:
        listener: The function that is called.
        kinds: The classes of events that it receives.
        ended: Whether the subscription has ended.
    """

    _events: Events
    listener: Callable[[Any], object]
    kinds: frozenset[type[events.SystemEvent]]
    ended: bool = False
    _at_end: Callable[[], object] = _nothing

    def cancel(self) -> None:
        """End the subscription. A second call does nothing."""
        self._events._unsubscribe(self)
        self._at_end()

    def __enter__(self) -> Self:
        """Return the subscription."""
        return self

    def __exit__(self, *_error: object) -> None:
        """End the subscription."""
        self.cancel()


class Events:
    """The events of a system: `system.events`."""

    def __init__(self, system: System) -> None:
        self._system = system
        # The listeners of each kind of event, in the order in which they have subscribed.
        self._of_kind: dict[type[events.SystemEvent], dict[EventListener, None]] = {
            kind: {} for kind in _ALL_KINDS
        }
        self._streams = WeakKeyDictionary[EventStream, None]()
        self._has_ended = False
        # The event types that have listeners. The runtime skips creating all other events.
        self._wanted: frozenset[type[events.SystemEvent]] = frozenset()
        self._next_span: Callable[[], int] = itertools.count(1).__next__

    def subscribe(
        self, listener: Callable[[Any], object], *kinds: type[events.SystemEvent]
    ) -> EventListener:
        """Call a function for each event from now on.

        The function is called synchronously, so it must be fast. Its exceptions are logged by the
        logger `effactor.actor`. A function that sends messages must name its *kinds*. Otherwise its
        own messages cause new events, and so on without end.

        Args:
            kinds: The classes of events to receive; none for all events. A base class such as
                `MessageEvent` includes its subclasses.

        Raises:
            TypeError: If *listener* is not a function or is a coroutine function, or a kind is not
                a class of events.
            RuntimeError: In another thread or event loop than the system's.
        """
        check_callable("subscribe", "listener", listener, "a function of an event")
        if inspect.iscoroutinefunction(listener):
            raise TypeError(
                f"subscribe: listener must not be a coroutine function, got {quoted(listener)}; "
                "iterate over events.stream() in a task of its own"
            )
        kinds = tuple(map(unaliased, kinds))
        for kind in kinds:
            if not (isinstance(kind, type) and issubclass(kind, events.SystemEvent)):  # pyright: ignore[reportUnnecessaryIsInstance]
                raise TypeError(
                    f"subscribe: kinds must be classes of effactor.events, got {quoted(kind)}"
                )
        check_on_loop(self._system, "subscribe")
        chosen = frozenset(kind for kind in _ALL_KINDS if not kinds or issubclass(kind, kinds))
        subscription = EventListener(self, listener, chosen)
        for kind in subscription.kinds:
            self._of_kind[kind][subscription] = None
        self._changed()
        return subscription

    def stream(self, *kinds: type[events.SystemEvent], capacity: int = 1000) -> EventStream:
        """Iterate over the events from now on: `async for event in system.events.stream()`.

        Args:
            capacity: How many unread events are buffered. If there are more, the oldest are dropped
                and counted in `missed`.

        Returns:
            An async iterator, which is also a context manager. It ends when the system has shut
            down.
        """
        stream = EventStream(self._system, kinds, capacity)
        if self._has_ended:
            stream.close()
        self._streams[stream] = None
        return stream

    def _end(self) -> None:
        """End all streams, because the system has shut down."""
        self._has_ended = True
        for stream in list(self._streams):
            stream.close()

    def _unsubscribe(self, subscription: EventListener) -> None:
        """Remove a listener."""
        if subscription.ended:
            return
        check_on_loop(self._system, "cancel")
        subscription.ended = True
        for kind in subscription.kinds:
            del self._of_kind[kind][subscription]
        self._changed()

    def _changed(self) -> None:
        """Update the system's flags that control which events are created."""
        self._wanted = frozenset(kind for kind, listeners in self._of_kind.items() if listeners)
        system = self._system
        wants_envelopes = not self._wanted.isdisjoint(_MESSAGE_KINDS) or bool(system.carrier)
        system.observed = bool(self._wanted)
        system.traced = wants_envelopes or system.slow is not None
        if wants_envelopes:
            _give_envelopes_to_all(system)

    def _emit(self, event: events.SystemEvent) -> None:
        """Call all listeners of this kind of event."""
        # A copy, because a listener may add and remove listeners.
        for subscription in list(self._of_kind.get(type(event), ())):
            # An earlier listener in this loop may have cancelled this subscription.
            if not subscription.ended:
                try:
                    subscription.listener(event)
                except Exception, CancelledError:
                    listener = outlined(subscription.listener)
                    text = "the listener %s failed at %s"
                    self._system.log.exception(text, listener, outlined(event))


class EventStream:
    """An async iterator over events."""

    def __init__(self, system: System, kinds: tuple[type[Any], ...], capacity: int) -> None:
        self._system = system
        self._channel = Channel[Any](count("stream", "capacity", capacity), "drop_oldest")
        # Several tasks may take events, but a channel serves only one at a time.
        self._consumer_lock = asyncio.Lock()
        # The listener must not refer to `self`. After a `break` we rely on `__del__` to
        # unsubscribe, and that reference would keep this stream alive.
        self._subscription = events_of(system).subscribe(self._channel.offer_nowait, *kinds)

    @property
    def missed(self) -> int:
        """Number of events that were dropped because the `async for` loop read them too slowly."""
        return self._channel.dropped

    def __aiter__(self) -> Self:
        """Iterate over the events, once."""
        return self

    async def __anext__(self) -> Any:
        """Wait for the next event."""
        if not self._subscription.ended:
            check_on_loop(self._system, "events.stream")
        async with self._consumer_lock:
            return await anext(self._channel)

    def close(self) -> None:
        """Receive no more events. Waiting events can still be read. A second call does nothing."""
        self._subscription.cancel()
        self._channel.close()

    async def aclose(self) -> None:
        """Close the stream, as `close` does."""
        self.close()

    async def __aenter__(self) -> Self:
        """Return the stream."""
        return self

    async def __aexit__(self, *_error: object) -> None:
        """Close the stream."""
        self.close()

    def __del__(self) -> None:
        """Unsubscribe when garbage collected, because a `break` does not close the stream."""
        # The attribute is missing if the constructor has raised.
        subscription: EventListener | None = getattr(self, "_subscription", None)
        if subscription is None or subscription.ended:
            return
        system = self._system
        if system.loop is None or system.world.is_on_loop():
            subscription.cancel()
            return
        # Garbage collection can run on any thread. The RuntimeError means that the loop is closed.
        with suppress(RuntimeError):
            system.loop.call_soon_threadsafe(subscription.cancel)


def _give_envelopes_to_all(system: System) -> None:
    """Make all actors use message envelopes, which message events need.

    We only have to visit the actors that were spawned since the last call.
    """
    newest_first = reversed(system.cells.values())
    new_cells = list(takewhile(lambda cell: not cell.extras.is_traceable, newest_first))
    for cell in new_cells:
        cell.extras.is_traceable = True
        if cell.is_plain:
            convert_to_configured(cell)


def events_of(system: System) -> Events:
    """Return `system.events`, typed as the full `Events` class."""
    return cast("Events", system.events)
