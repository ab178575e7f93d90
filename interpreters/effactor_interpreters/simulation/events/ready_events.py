"""`ReadyEvents`: keep the messages, replies and program starts that may happen next.

A step changes only a few of them, so we keep their list from step to step, and update it when we
are notified of a change:

* `EventsInFlight` reports each change of a queue, and `MessageDelivery` each change of an inbox.
* The runtime reports each actor that becomes busy or idle; see `System.on_turn_change`.
* The reply object of a program, handler or task reports that its wait has ended; see `on_done`.

Whatever sends no notice is examined before each step: the workers of a pool, an actor with
unstashed messages, the notice of an actor's death, any other kind of reply object, and an inbox
that a user has written or that a fault may change.

Invariant: after `update`, `events` is what a walk over all pending events would find. A forgotten
notice would lose orders in silence, so `test_ready_events.py` compares the two at every step.
"""

from bisect import bisect_left, insort
from collections.abc import Callable, Container
from operator import attrgetter
from typing import Any, Final

from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.system_messages import DeathNotice, SystemMessage
from effactor_interpreters.simulation.events.events import (
    LineKey,
    MessageArrival,
    ReplyProxy,
    Return,
    SimulatedEvent,
    TakingFromInbox,
)

DEFAULT_ORDER: Final = attrgetter("order")


class MessageQueues:
    """The undelivered messages of each line.

    Attributes:
        lines: The messages by sender and receiver. No list is empty.
        line_keys: The keys of `lines`, by receiver.
    """

    __slots__ = ("line_keys", "lines")

    def __init__(self) -> None:
        self.lines: dict[LineKey, list[MessageArrival]] = {}
        self.line_keys: dict[Cell, dict[LineKey, None]] = {}

    def open(self, line_key: LineKey) -> list[MessageArrival]:
        """Return the queue of *line_key*, which the caller must not leave empty."""
        line = self.lines.get(line_key)
        if line is None:
            line = self.lines[line_key] = []
            self.line_keys.setdefault(line_key[1], {})[line_key] = None
        return line

    def close(self, line_key: LineKey) -> None:
        """Remove the queue of *line_key*."""
        del self.lines[line_key]
        line_keys = self.line_keys[line_key[1]]
        del line_keys[line_key]
        if not line_keys:
            del self.line_keys[line_key[1]]


class ReadyEvents:
    """The first messages of the queues whose actors can take them, and the unordered events.

    Args:
        unstashed: The actors that must first handle their unstashed messages.

    Attributes:
        events: The ready events, in the default order.
        unordered: The replies and program starts, oldest first.
        takings: For some actors with an inbox, what they can take from it. Each entry is dropped
            when its actor changes.
        changed_lines: The keys of the lines that have changed since the last `update`.
        changed_cells: The actors whose state or inbox may have changed since then.
        on_line_change: If set, it is called with the first message of each queue that has changed.
    """

    def __init__(self, queues: MessageQueues, unstashed: Container[Cell]) -> None:
        self.events: list[SimulatedEvent] = []
        self.unordered: dict[SimulatedEvent, None] = {}
        self.takings: dict[Cell, list[TakingFromInbox]] = {}
        self.changed_lines: set[LineKey] = set()
        self.changed_cells: set[Any] = set()
        self.on_line_change: Callable[[SimulatedEvent], object] | None = None
        self._queues = queues
        self._unstashed = unstashed
        self._firsts: dict[LineKey, MessageArrival] = {}  # the messages among `events`
        # For actors with several queues: their condition when we last examined all of these.
        self._conditions: dict[Cell, tuple[int, bool, bool]] = {}
        # The event that becomes void if a wait ends, by the `id` of that wait's reply object.
        self._watched: dict[int, SimulatedEvent] = {}
        self._ended_waits: list[object] = []
        self._unwatched_replies: dict[Return, None] = {}

    def update(self) -> None:
        """Bring `events` up to date."""
        if self._ended_waits:
            for reply in self._ended_waits:
                self._on_wait_ended(reply)
            self._ended_waits.clear()
        if self._unwatched_replies:
            for event in [each for each in self._unwatched_replies if each.reply.done()]:
                self.remove_unordered(event)
        if self.changed_cells:
            if self._queues.lines or self._conditions:
                self._update_cells()
            if self.takings:
                for cell in self.changed_cells:
                    self.forget_takings(cell)
            self.changed_cells.clear()
        if self.changed_lines:
            line_keys = self.changed_lines
            self.changed_lines = set()
            for line_key in line_keys:
                self._update_line(line_key)

    # ------------------------------------------------------------ replies and program starts

    def add_unordered(self, event: SimulatedEvent) -> None:
        """Add a reply or the start of a program."""
        self.unordered[event] = None
        insort(self.events, event, key=DEFAULT_ORDER)
        if type(event) is Return and (event.reply.done() or not self._watch(event, event.reply)):
            self._unwatched_replies[event] = None
            # An ask that is answered while it still waits in a queue will not be delivered.
            ask = self._watched.get(id(event.reply))
            if isinstance(ask, MessageArrival):
                self._on_ask_ended(ask)

    def remove_unordered(self, event: SimulatedEvent) -> None:
        """Remove a reply or the start of a program."""
        del self.unordered[event]
        self._withdraw(event)
        if type(event) is Return:
            self._unwatched_replies.pop(event, None)
            self._unwatch(event, event.reply)

    def has_outcome_for(self, reply: object) -> bool:
        """Return whether an undelivered reply is going to complete the future *reply*."""
        if type(self._watched.get(id(reply))) is Return:
            return True
        return any(event.reply is reply for event in self._unwatched_replies)

    # ------------------------------------------------------------ messages

    def on_removed(self, event: MessageArrival) -> None:
        """Note that a message has left its queue."""
        line_key = event.line_key
        if self._firsts.get(line_key) is event:
            del self._firsts[line_key]
            self._withdraw(event)
        if event.line or line_key in self._firsts:
            self.changed_lines.add(line_key)
        if type(event.reply) is ReplyProxy:
            self._unwatch(event, event.reply.asked)

    def _update_cells(self) -> None:
        for cell in self.changed_cells:
            line_keys = self._queues.line_keys.get(cell, ())
            before = self._conditions.pop(cell, None)
            if len(line_keys) > 1:
                # Most handlers end within their step, which changes nothing for the other senders.
                condition = self._conditions[cell] = (cell.state, cell.starting, cell.is_alive)
                if condition == before:
                    continue
            self.changed_lines.update(line_keys)

    def _update_line(self, line_key: LineKey) -> None:
        first = self._first_wanted(line_key)
        ready = None
        if first is not None:
            cell = first.cell
            is_behind_stash = cell in self._unstashed and not first.urgent
            if not is_behind_stash and first.enabled():
                ready = first
            if is_behind_stash or cell.own_router is not None or not self._watch_message(first):
                self.changed_lines.add(line_key)
            if self.on_line_change is not None:
                self.on_line_change(first)
        before = self._firsts.get(line_key)
        if ready is before:
            return
        if before is not None:
            del self._firsts[line_key]
            self._withdraw(before)
        if ready is not None:
            self._firsts[line_key] = ready
            insort(self.events, ready, key=DEFAULT_ORDER)

    def _first_wanted(self, line_key: LineKey) -> MessageArrival | None:
        """Drop the cancelled messages from the front of a queue, and return its first message."""
        line = self._queues.lines.get(line_key)
        if line is None:
            return None
        while line and line[0].is_cancelled():
            self.on_removed(line.pop(0))
        if line:
            return line[0]
        self._queues.close(line_key)
        return None

    def _withdraw(self, event: SimulatedEvent) -> None:
        events = self.events
        # A message that has moved to another queue may be there twice until `update` is through.
        del events[0 if events[0] is event else bisect_left(events, event.order, key=DEFAULT_ORDER)]

    # ------------------------------------------------------------ inboxes

    def keep_takings(self, cell: Cell, events: list[TakingFromInbox]) -> None:
        """Keep what an actor can take from its inbox, if we would be notified of each change."""
        self.takings[cell] = events
        # The variants of an event differ from it only in the worker that gets the message.
        messages = (event for event in events if not event.is_variant)
        if not all(event.item is not None and self._watch_message(event) for event in messages):
            self.forget_takings(cell)

    def forget_takings(self, cell: Cell) -> None:
        """Have the actor's inbox examined again."""
        for event in self.takings.pop(cell, ()):
            if type(event.reply) is ReplyProxy:
                self._unwatch(event, event.reply.asked)

    # ------------------------------------------------------------ waits that end

    def _watch_message(self, event: MessageArrival) -> bool:
        """Ask for a notice if the message is cancelled. Return False if none can be had."""
        reply = event.reply
        if reply is None:
            return type(event.subject) is not DeathNotice
        if isinstance(event.subject, SystemMessage):
            return True  # it is delivered even if nobody waits
        return type(reply) is ReplyProxy and self._watch(event, reply.asked)

    def _watch(self, event: SimulatedEvent, reply: Any) -> bool:
        """Ask *reply* for a notice when it is done. Return False if none can be had."""
        if not hasattr(reply, "on_done"):
            return False
        reply.on_done = self._ended_waits.append
        return self._watched.setdefault(id(reply), event) is event

    def _unwatch(self, event: SimulatedEvent, reply: Any) -> None:
        if self._watched.get(id(reply)) is event:
            del self._watched[id(reply)]
            reply.on_done = None

    def _on_wait_ended(self, reply: object) -> None:
        event = self._watched.get(id(reply))
        if isinstance(event, MessageArrival):
            self._on_ask_ended(event)
        elif event is not None:
            self.remove_unordered(event)

    def _on_ask_ended(self, ask: MessageArrival) -> None:
        if type(ask) is TakingFromInbox:
            self.changed_cells.add(ask.cell)
        else:
            self.changed_lines.add(ask.line_key)
