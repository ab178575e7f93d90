"""`EventsInFlight`: messages, replies and beginnings under way, and in which order they may arrive.

`fifo` keeps the order of one sender and one receiver; `causal` also that of a message and
all that its sender knew of when it was sent (Birman, Joseph, "Reliable Communication in the
Presence of Failures", 1987); `unordered` keeps none.
"""

from __future__ import annotations

from collections import deque
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final, Literal, TypeAlias, get_args

from effactor_interpreters.runtime.state.system_messages import START, SystemMessage
from effactor_interpreters.simulation.events.events import (
    SCENARIO,
    Beginning,
    MessageArrival,
    Return,
    SimulatedEvent,
    TakingFromInbox,
    Unstashed,
    takings,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from effactor_interpreters.runtime.actors.configured import ConfiguredCell
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.runs import ProgramRun
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.simulation.events.events import Channel


Order: TypeAlias = Literal["fifo", "causal", "unordered"]
ORDERS: Final[tuple[Order, ...]] = get_args(Order)


def any_of(line: list[MessageArrival]) -> list[MessageArrival]:
    """List what may arrive next from one sender where messages are unordered.

    The runtime's own items stay where they are, and so does what is behind them.
    """
    found: list[MessageArrival] = []
    for event in line:
        if isinstance(event.subject, SystemMessage):
            if not found:
                found.append(event)
            break
        if not event.is_cancelled():
            found.append(event)
    return [event for event in found if event.enabled()]


class Causality:
    """Knows on which messages that are still under way each actor and run causally depends."""

    def __init__(self) -> None:
        # Dicts in place of sets: their order is that of insertion, everywhere.
        self._pending: dict[SimulatedEvent, None] = {}
        self._known: dict[str, dict[SimulatedEvent, None]] = {}
        self._carried: dict[SimulatedEvent, dict[SimulatedEvent, None]] = {}
        self._runs: list[ProgramRun] = []

    def sent(self, event: SimulatedEvent) -> None:
        """Learn that a message has been sent."""
        known = self._of(event.source)
        self._carried[event] = dict(known)
        known[event] = None
        self._pending[event] = None

    def begins(self, run: ProgramRun) -> None:
        """Learn that the scenario begins a program: it knows what the scenario knows."""
        known = self._of(SCENARIO)
        # The scenario has the results of the programs that have ended, and so knows what they knew.
        for each in [each for each in self._runs if each.fiber.outcome is not None]:
            self._runs.remove(each)
            known.update(self._of(each.path))
        self._known[run.path] = dict(known)
        self._runs.append(run)

    def may_happen(self, event: SimulatedEvent) -> bool:
        """Tell whether all messages to the same target have arrived that its sender knew of."""
        return not any(
            before.target == event.target and before in self._pending and not _is_void(before)
            for before in self._carried.get(event, ())
        )

    def over(self, event: SimulatedEvent, *, happened: bool) -> None:
        """Learn that a message has arrived, or is lost."""
        self._pending.pop(event, None)
        carried = self._carried.pop(event, None)
        if happened and carried:
            self._of(event.target).update(carried)

    def _of(self, path: str) -> dict[SimulatedEvent, None]:
        known = self._known.get(path, {})
        # What has arrived holds nothing up any more; without this, the dicts would only grow.
        known = {event: None for event in known if event in self._pending}
        self._known[path] = known
        return known


def _is_void(event: SimulatedEvent) -> bool:
    if isinstance(event, MessageArrival):
        return event.is_cancelled()
    return isinstance(event, Return) and bool(event.reply.done())


_DEFAULT_ORDER: Final = attrgetter("order")


class EventsInFlight:
    """All events that may still happen, but for timers."""

    __slots__ = ("_causality", "_in_order", "_inboxes", "_lines", "_loose", "_unstashed")

    def __init__(self, order: Order) -> None:
        self._in_order = order != "unordered"
        self._causality: Causality | None = Causality() if order == "causal" else None
        self._lines: dict[Channel, list[MessageArrival]] = {}  # none is empty
        self._unstashed: dict[Cell, deque[Unstashed]] = {}  # before other messages, in order
        self._loose: list[SimulatedEvent] = []  # replies, and programs that begin
        self._inboxes: dict[ConfiguredCell, None] = {}  # those that have something

    # ------------------------------------------------------------ what is sent

    def send(self, event: MessageArrival, *, first: bool = False) -> None:
        """Let a message arrive.

        Args:
            first: Whether it is an item of the runtime's own that arrives before what is under
                way from the same sender, and not behind it.
        """
        if self._causality is not None and not first:
            self._causality.sent(event)
        event.channel = channel = (event.source, event.cell, event.urgent)
        event.line = line = self._lines.setdefault(channel, [])
        line.insert(0 if first else len(line), event)

    def send_back(self, event: Return) -> None:
        """Let a reply arrive."""
        if self._causality is not None:
            self._causality.sent(event)
        self._loose.append(event)

    def begin(self, run: ProgramRun, event: Beginning) -> None:
        """Let a program begin."""
        if self._causality is not None:
            self._causality.begins(run)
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
        in_order = self._in_order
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
            if not in_order:
                ready += any_of(line)
            elif first.enabled():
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
        if self._causality is not None:
            ready = [e for e in ready if self._causality.may_happen(e)]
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
            takes = takings(taker, held, in_order=self._in_order)
            if takes is None:
                del self._inboxes[taker]
            elif taker not in self._unstashed:
                found += takes
        return found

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
                wanted = (e for e in candidates() if e.reply is None or not e.reply.is_over)
                events += [TakingFromInbox(taker, envelope) for envelope in wanted]
        return events + [event for event in self._loose if not _is_void(event)]

    def receivers(self, system: System) -> list[str]:
        """List the path of the receiver for each message to an actor of a system."""
        cells = [event.cell for line in self._lines.values() for event in line]
        return [cell.ref.path for cell in cells if cell.system is system]

    def is_any_to(self, system: System) -> bool:
        """Tell whether a message is under way to an actor of a system."""
        return any(event.cell.system is system for event in self._messages())

    def count_to(self, cell: Cell) -> int:
        """Count the messages under way to an actor, without those of the runtime."""
        to_cell = (event for event in self._messages() if event.cell is cell)
        return sum(not isinstance(event.subject, SystemMessage) for event in to_cell)

    def _messages(self) -> Iterator[MessageArrival]:
        lines: list[Iterable[MessageArrival]] = [*self._unstashed.values(), *self._lines.values()]
        return (event for line in lines for event in line if not event.is_cancelled())

    # ------------------------------------------------------------ what happens, or is lost

    def over(self, event: SimulatedEvent, *, happened: bool) -> None:
        """Take out what is not under way any more.

        Args:
            happened: Whether it arrives; it is lost otherwise.
        """
        if type(event) is MessageArrival:
            line = event.line
            line.remove(event)
            if not line:
                del self._lines[event.channel]
        elif isinstance(event, Unstashed):
            _ = self._unstashed[event.cell].popleft()
        elif not isinstance(event, TakingFromInbox):
            self._loose.remove(event)
        if self._causality is not None:
            self._causality.over(event, happened=happened)

    def lose_messages(self, cell: Cell) -> list[MessageArrival]:
        """Remove all messages to an actor; the runtime's own items stay."""
        sent = [event for line in self._lines.values() for event in line if event.cell is cell]
        lost = [e for e in sent if not isinstance(e.subject, SystemMessage) or e.subject is START]
        for event in lost:
            self.over(event, happened=False)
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
