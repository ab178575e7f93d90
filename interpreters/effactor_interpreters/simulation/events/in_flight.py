"""`EventsInFlight`: messages, replies and beginnings under way, and in which order they may arrive.

Within a process, a message is in its mailbox as soon as it is sent. So each actor has one line of
messages, and what is explored is who sends first. A sender in another process has a line of its own
to each actor, and with `delivery="network"` so has each sender.

Rejected:

* A line for each sender by default. An ask then overtook a tell that had returned before its task
  was made, which production never does.
* Causal order, and no order at all. The first is weaker than one line for each actor, and the fault
  `reorder` gives the second.
"""

from __future__ import annotations

from collections import deque
from itertools import takewhile
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final, Literal, TypeAlias, get_args

from effactor_interpreters.runtime.state.system_messages import START, SystemMessage
from effactor_interpreters.simulation.events.events import (
    LOCAL,
    Beginning,
    MessageArrival,
    Return,
    SimulatedEvent,
    TakingFromInbox,
    Unstashed,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from effactor_interpreters.runtime.actors.configured import ConfiguredCell
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.envelope import MessageEnvelope
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.simulation.events.events import Channel


Delivery: TypeAlias = Literal["local", "network"]
DELIVERIES: Final[tuple[Delivery, ...]] = get_args(Delivery)


def _is_void(event: SimulatedEvent) -> bool:
    if isinstance(event, MessageArrival):
        return event.is_cancelled()
    return isinstance(event, Return) and bool(event.reply.done())


def _can_take(cell: ConfiguredCell) -> bool:
    return cell.can_take and not cell.starting and cell.is_alive


def _ways_to_take(cell: ConfiguredCell, envelope: MessageEnvelope | None) -> list[SimulatedEvent]:
    """List who may get a message. Live, the worker that has just ended one may take the next."""
    router = cell.own_router
    others = [] if router is None or envelope is None else router.idle_workers()[1:]
    return [TakingFromInbox(cell, envelope, worker) for worker in (None, *others)]


_DEFAULT_ORDER: Final = attrgetter("order")


class EventsInFlight:
    """All events that may still happen, but for timers."""

    __slots__ = ("_inboxes", "_is_network", "_lines", "_loose", "_remote", "_unstashed")

    def __init__(self, delivery: Delivery) -> None:
        self._is_network = delivery == "network"
        self._remote: set[tuple[str, Cell]] = set()  # senders in another process than this cell's
        self._lines: dict[Channel, list[MessageArrival]] = {}  # none is empty
        self._unstashed: dict[Cell, deque[Unstashed]] = {}  # before other messages, in order
        self._loose: list[SimulatedEvent] = []  # replies, and programs that begin
        self._inboxes: dict[ConfiguredCell, None] = {}  # those that have something

    # ------------------------------------------------------------ who shares a line

    def sends_from_afar(self, source: str, cell: Cell) -> None:
        """Learn that a sender is in another process than an actor."""
        self._remote.add((source, cell))

    def line_of(self, source: str, cell: Cell) -> str:
        """Name the line of a sender to an actor: its own path, or `LOCAL`."""
        has_own = self._is_network or (self._remote and (source, cell) in self._remote)
        return source if has_own else LOCAL

    def become_network(self) -> None:
        """Give each sender its own line from now on, so that a fault holds up no other sender."""
        self._is_network = True
        sent = [event for line in self._lines.values() for event in line]
        self._lines.clear()
        for event in sent:
            self.send(event)

    # ------------------------------------------------------------ what is sent

    def send(self, event: MessageArrival, *, first: bool = False) -> None:
        """Let a message arrive.

        Args:
            first: Whether it is an item of the runtime's own that arrives before what is under
                way from the same sender, and not behind it.
        """
        channel = (self.line_of(event.source, event.cell), event.cell, event.urgent)
        event.channel = channel
        event.line = line = self._lines.setdefault(channel, [])
        line.insert(0 if first else len(line), event)

    def send_back(self, event: Return) -> None:
        """Let a reply arrive."""
        self._loose.append(event)

    def begin(self, event: Beginning) -> None:
        """Let a program begin."""
        self._loose.append(event)

    def put_back(self, cell: Cell, events: list[Unstashed]) -> None:
        """Let an actor handle stashed messages again, in order, before all other messages."""
        self._unstashed.setdefault(cell, deque()).extendleft(reversed(events))

    def inbox_has_messages(self, cell: ConfiguredCell) -> None:
        """Learn that an actor's own inbox has something."""
        self._inboxes[cell] = None

    # ------------------------------------------------------------ what may happen

    def ready(self, held: Callable[[Any], bool] | None) -> list[SimulatedEvent]:
        """List what may happen next, in the default order.

        Args:
            held: Says of an envelope in an inbox whether a fault holds it up; None if none does.
        """
        ready: list[SimulatedEvent] = []
        unstashed = self._unstashed
        if unstashed:
            ready += self._put_back_first()
        for line in self._lines.values():
            first = line[0]
            if first.is_cancelled():
                # That changes the dict which this loop reads, so it begins again.
                self._forget_cancelled()
                return self.ready(held)
            if unstashed and first.cell in unstashed and not first.urgent:
                continue
            if first.enabled():
                ready.append(first)
        if self._inboxes:
            ready += self._takings(held)
        loose = self._loose
        if loose:
            before = len(ready)
            for event in loose:
                if type(event) is not Return or not event.reply.done():
                    ready.append(event)
            # Replies for which nobody waits any more are dropped.
            if len(ready) - before != len(loose):
                self._loose = ready[before:]
        if len(ready) > 1:
            ready.sort(key=_DEFAULT_ORDER)
        return ready

    def _put_back_first(self) -> list[SimulatedEvent]:
        found: list[SimulatedEvent] = []
        for cell, line in list(self._unstashed.items()):
            while line and line[0].is_cancelled():
                line.popleft()
            if not line:
                del self._unstashed[cell]
            elif line[0].enabled():
                found.append(line[0])
        return found

    def _takings(self, held: Callable[[Any], bool] | None) -> list[SimulatedEvent]:
        found: list[SimulatedEvent] = []
        for taker in list(self._inboxes):
            queue = taker.queue
            if queue is None or not (queue.waiting or queue):
                del self._inboxes[taker]
            elif taker not in self._unstashed and _can_take(taker):
                for envelope in self._next_in_inbox(taker, held):
                    found += _ways_to_take(taker, envelope)
        return found

    def _next_in_inbox(
        self, cell: ConfiguredCell, held: Callable[[Any], bool] | None
    ) -> list[MessageEnvelope | None]:
        """List the first message of each line, among those of the highest priority.

        None stands for whatever the inbox hands out next. One that is not of this package has its
        own order.
        """
        queue: Any = cell.queue
        candidates = getattr(queue.inbox, "candidates", None)
        if candidates is None or not queue.waiting:
            return [None]
        first: dict[str, MessageEnvelope | None] = {}
        cancelled: MessageEnvelope | None = None
        for envelope in candidates(held):
            if envelope.reply is not None and envelope.reply.done():
                cancelled = envelope
            else:
                first.setdefault(self.line_of(envelope.source, cell), envelope)
        if first:
            return list(first.values())
        # Only cancelled asks are left, and to take them frees their room. While a fault holds some
        # messages up, the inbox must not choose by itself.
        if held is None:
            return [None]
        return [] if cancelled is None else [cancelled]

    def _forget_cancelled(self) -> None:
        for channel, line in list(self._lines.items()):
            while line and line[0].is_cancelled():
                del line[0]
            if not line:
                del self._lines[channel]

    def pending(self) -> list[SimulatedEvent]:
        """List all that may still happen, now or later."""
        events: list[SimulatedEvent] = [*self._messages()]
        for taker in self._inboxes:
            queue: Any = taker.queue
            if queue is None:
                continue
            candidates = getattr(queue.inbox, "candidates", None)
            shown = 0 if candidates is None else queue.waiting
            if len(queue) > shown:  # a request to stop, or messages in a user's own inbox
                events.append(TakingFromInbox(taker, None))
            if candidates is not None:
                wanted = (e for e in candidates() if e.reply is None or not e.reply.done())
                events += [way for each in wanted for way in _ways_to_take(taker, each)]
        return events + [event for event in self._loose if not _is_void(event)]

    def receivers(self, system: System) -> list[str]:
        """List the path of the receiver for each message to an actor of a system."""
        cells = [event.cell for line in self._lines.values() for event in line]
        return [cell.ref.path for cell in cells if cell.system is system]

    def is_any_to(self, system: System) -> bool:
        """Tell whether a message is under way to an actor of a system."""
        return any(event.cell.system is system for event in self._messages())

    def is_any_for(self, cell: Cell) -> bool:
        """Tell whether a message or an item of the runtime is under way to an actor."""
        return any(self._messages_to(cell))

    def has_outcome_for(self, reply: object) -> bool:
        """Tell whether something is under way that settles a reply object."""
        return any(type(event) is Return and event.reply is reply for event in self._loose)

    def count_to(self, cell: Cell) -> int:
        """Count the messages under way to an actor, without those of the runtime."""
        return sum(not isinstance(each.subject, SystemMessage) for each in self._messages_to(cell))

    def _channels_to(self, cell: Cell) -> list[Channel]:
        if self._is_network or self._remote:
            return [channel for channel in self._lines if channel[1] is cell]
        # Without a search, because a shutdown asks this for each actor.
        both: list[Channel] = [(LOCAL, cell, False), (LOCAL, cell, True)]
        return [channel for channel in both if channel in self._lines]

    def _messages_to(self, cell: Cell) -> Iterator[MessageArrival]:
        lines: list[Iterable[MessageArrival]] = [self._unstashed.get(cell, ())]
        lines += [self._lines[channel] for channel in self._channels_to(cell)]
        return (event for line in lines for event in line if not event.is_cancelled())

    def _messages(self) -> Iterator[MessageArrival]:
        lines: list[Iterable[MessageArrival]] = [*self._unstashed.values(), *self._lines.values()]
        return (event for line in lines for event in line if not event.is_cancelled())

    # ------------------------------------------------------------ what happens, or is lost

    def over(self, event: SimulatedEvent) -> None:
        """Take out what has arrived, or is lost."""
        if type(event) is MessageArrival:
            line = event.line
            line.remove(event)
            if not line:
                del self._lines[event.channel]
        elif isinstance(event, Unstashed):
            _ = self._unstashed[event.cell].popleft()
        elif not isinstance(event, TakingFromInbox):
            self._loose.remove(event)

    def take_messages(
        self, cell: Cell, is_held: Callable[[SimulatedEvent], bool]
    ) -> list[MessageArrival]:
        """Remove the users' messages to an actor, up to the first of each line that is held up."""
        taken: list[MessageArrival] = [*self._unstashed.pop(cell, ())]
        for channel in self._channels_to(cell):
            line = self._lines[channel]
            free = list(takewhile(lambda event: not is_held(event), line))
            taken += [event for event in free if not isinstance(event.subject, SystemMessage)]
            line[: len(free)] = [each for each in free if isinstance(each.subject, SystemMessage)]
            if not line:
                del self._lines[channel]
        return [event for event in taken if not event.is_cancelled()]

    def lose_messages(self, cell: Cell) -> list[MessageArrival]:
        """Remove all messages to an actor; the runtime's own items stay."""
        sent = [event for line in self._lines.values() for event in line if event.cell is cell]
        lost = [e for e in sent if not isinstance(e.subject, SystemMessage) or e.subject is START]
        for event in lost:
            self.over(event)
        lost += self._unstashed.pop(cell, ())
        return [event for event in lost if not event.is_cancelled()]

    def redirect(self, cell: Cell, made: Cell) -> None:
        """Send what is under way to a crashed actor to the one that has replaced it."""
        for channel, line in list(self._lines.items()):
            source, target, urgent = channel
            if target is cell:
                del self._lines[channel]
                self._lines[source, made, urgent] = line
                for event in line:
                    event.cell = made
                    event.channel = (source, made, urgent)
