"""Carry out a fault between two steps: pause, partition, or lose and reorder messages."""

from __future__ import annotations

from copy import copy as duplicated
from typing import TYPE_CHECKING, Any

from effactor.errors import AskLost
from effactor_interpreters.fibers.synchronous import SECOND
from effactor_interpreters.runtime.messages.envelope import MessageEnvelope
from effactor_interpreters.runtime.messages.system_messages import SystemMessage
from effactor_interpreters.simulation.events.events import (
    Delivery,
    Event,
    Return,
    Returning,
    Taking,
)
from effactor_interpreters.simulation.faults.events import in_words
from effactor_interpreters.simulation.faults.state import Cut

if TYPE_CHECKING:
    from collections.abc import Callable

    from typing_extensions import TypeIs

    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.simulation.choices.script import RecordedFault
    from effactor_interpreters.simulation.events.events import Key
    from effactor_interpreters.simulation.faults.injection import FaultInjector
    from effactor_interpreters.simulation.world.world import SimulatedWorld


def is_message(event: Event) -> TypeIs[Delivery | Return]:
    """Tell whether an event is a message, or a reply, that a network carries.

    Notices of start, stop and watch are not, nor the error `AskLost`, nor what a user's own inbox
    will hand out: that is not known before. What waits in an inbox of effactor's is: it was put
    there at once, because its sender has to learn whether there is room.
    Nor is the last step of a message on its host: faults act on it at home.
    """
    item: Any = event.item if type(event) is Taking else event
    reply = getattr(item, "reply", None)
    if getattr(getattr(reply, "asked", reply), "is_on_host", False):
        return False
    if type(event) is Delivery:
        return not event.urgent and not isinstance(event.subject, SystemMessage)
    if type(event) is Taking:
        return event.item is not None and event.item.place is not None
    return type(event) is Return and not event.is_notice and not isinstance(event.subject, AskLost)


def lose(world: SimulatedWorld, event: Delivery | Return) -> None:
    """Lose a message or a reply: it never arrives.

    An ask ends all the same: with its timeout, or with the error `AskLost` if it has none.

    Args:
        event: The message; it is taken out.
    """
    world.take_out(event)
    if isinstance(event, Return):
        reply, target, asker = event.reply, event.source, event.target
        message = getattr(reply, "message", event.subject)
    else:
        if event.reply is None:
            return
        reply, target, asker, message = event.reply, event.target, event.source, event.subject
        if isinstance(reply, Returning):
            reply = reply.asked
    if reply.done() or has_time_limit(world, reply, asker, target, message):
        return
    full = f"/{world.system.name}{target}"
    world.send_back(target, asker, AskLost(full, message), reply, "refusal")


def has_time_limit(
    world: SimulatedWorld, reply: Any, asker: str, target: str, message: Any
) -> bool:
    """Tell whether an ask ends by itself when its timeout is over."""
    if hasattr(reply, "timer"):
        return reply.timer is not None
    # A future has no reference to its timer, which is found by its description.
    what = f"timeout of {type(message).__name__} to {target}"
    return any(timer.what == what and timer.source == asker for timer in world.timers.pending())


def has_room(event: Event) -> bool:
    """Tell whether a message could arrive once more: its inbox may be full."""
    if type(event) is not Taking:
        return True
    cell: Any = event.cell
    capacity = capacity_of(cell)
    return capacity is None or cell.queue.waiting < capacity


def capacity_of(cell: Cell) -> int | None:
    """Return how many messages fit into an actor's mailbox; None for any number."""
    configuration = cell.configuration
    mailbox = None if configuration is None else configuration.props.mailbox
    capacity: int | None = getattr(mailbox, "capacity", None)
    return capacity


def copy(world: SimulatedWorld, event: Delivery) -> Key:
    """Let a message arrive once more, behind what is on its way from the same sender.

    No sender waits for the reply to the copy.
    """
    key = (*event.key, "copy")
    step, seq, item = -event.order[0], world.number(), _again(event.item)
    if type(event) is Taking:
        item.place = (step, seq, key)
        world.run_step(lambda _: event.cell.accept(item))
    else:
        made = Delivery(step, seq, key, event.source, event.cell, item, None, urgent=False)
        world.under_way.send(made)
    return key


def _again(item: Any) -> Any:
    if type(item) is not MessageEnvelope:
        return item
    _ = item.id  # drawn now, so that the copy has the same
    made = duplicated(item)
    made.reply = None
    return made


def next_in_line(event: Event) -> Delivery | None:
    """Find the message behind another one, if it may overtake.

    Returns:
        The next of the same sender to the same receiver; None if there is none.
    """
    if type(event) is Taking:
        return _next_in_inbox(event)
    if type(event) is not Delivery:
        return None
    line = event.line
    if len(line) < 2 or line[0] is not event:  # noqa: PLR2004
        return None
    following = line[1]
    return following if is_message(following) else None


def _next_in_inbox(event: Taking) -> Taking | None:
    cell: Any = event.cell
    line = [each for each in cell.queue.inbox.candidates() if each.source == event.source]
    if len(line) < 2 or line[0] is not event.item:  # noqa: PLR2004
        return None
    following = Taking(cell, line[1])
    return following if is_message(following) else None


def overtake(event: Delivery, following: Delivery) -> None:
    """Let a message change places with the next in line."""
    if type(event) is Taking:
        cell: Any = event.cell
        cell.queue.inbox.swap(event.item, following.item)
        return
    line = event.line
    line[0], line[1] = line[1], line[0]


def perform(
    injector: FaultInjector, world: SimulatedWorld, fault: RecordedFault, about: Event | None
) -> bool:
    """Let a fault happen between two steps; return False if its actor or message is gone."""
    state, path = injector.state, fault.target
    if fault.kind in {"crash", "restart"}:
        cell = world.cell_at(path)
        if cell is None:
            return False
        if fault.kind == "crash":
            world.crashes.cut(cell)
        else:
            state.forgetful[path] = None
            world.crashes.restart(cell)
        return True
    if fault.kind in {"drop", "duplicate", "delay", "reorder"}:
        return _on_message(injector, world, fault, about)
    end: Callable[[], object]
    if fault.kind in {"pause", "slow"}:
        affected = state.paused if fault.kind == "pause" else state.slow
        affected[path] = None
        end = lambda: affected.pop(path, None)  # noqa: E731
    elif fault.kind == "partition":
        number = max(state.cuts, default=0) + 1
        state.cuts[number] = Cut.read(fault.detail)
        end = lambda: state.cuts.pop(number, None)  # noqa: E731
    elif fault.kind == "clock":
        skew, drift = map(float, fault.detail.split(" "))
        world.clocks.change(path, lambda c, now: c.worsen(now, round(skew * SECOND), drift))
        end = _nothing
    else:
        return False  # the others happen within a step
    _begin(world, fault, about, end)
    return True


def _on_message(
    injector: FaultInjector, world: SimulatedWorld, fault: RecordedFault, about: Event | None
) -> bool:
    if about is None or not is_message(about):
        return False
    if fault.kind == "drop":
        _begin(world, fault, about, _nothing)
        lose(world, about)
        return True
    if fault.kind == "delay":
        held, key = injector.state.held, about.key
        held[key] = about
        _begin(world, fault, about, lambda: held.pop(key, None))
        return True
    if not isinstance(about, Delivery):
        return False  # a reply settles its ask once, and no other message follows it
    if fault.kind == "duplicate":
        if not has_room(about):
            return False
        _begin(world, fault, about, _nothing)
        injector.copies |= {copy(world, about), about.key}
        return True
    following = next_in_line(about)
    if following is None:
        return False
    _begin(world, fault, about, _nothing)
    overtake(about, following)
    return True


def _begin(
    world: SimulatedWorld, fault: RecordedFault, about: Event | None, end: Callable[[], object]
) -> None:
    world.note("fault", fault.target, fault.target, in_words(fault, about))
    if fault.lasting >= 0:
        what = "" if about is None else f" that delayed {about.describe()}"
        what = f"end of the {fault.kind}{what}"
        world.fault_timer(world.nanoseconds + fault.lasting, end, what)


def _nothing() -> None:
    """There is nothing to end."""
