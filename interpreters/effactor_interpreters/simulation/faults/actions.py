"""Carry out a fault between two steps: crash, pause, slow, partition, drop, delay and others."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from effactor_interpreters.fibers.virtual_clock import SECOND
from effactor_interpreters.simulation.events.events import Delivery
from effactor_interpreters.simulation.faults.events import in_words
from effactor_interpreters.simulation.faults.messages import (
    copy,
    has_room,
    is_message,
    lose,
    next_in_line,
    overtake,
)
from effactor_interpreters.simulation.faults.state import Cut

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.simulation.choices.script import RecordedFault
    from effactor_interpreters.simulation.events.events import Event
    from effactor_interpreters.simulation.faults.injection import FaultInjector
    from effactor_interpreters.simulation.world.world import SimulatedWorld

_FAULT: Final = "fault: "


def perform(
    injector: FaultInjector, world: SimulatedWorld, fault: RecordedFault, about: Event | None
) -> bool:
    """Let a fault happen, between two steps.

    Args:
        injector: Decides about faults.
        world: The world.
        fault: The fault.
        about: The message that it is about, or None.

    Returns:
        Whether it could happen: its actor or message may not be there any more.
    """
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
    if fault.kind == "pause":
        state.paused[path] = None
        end = lambda: state.paused.pop(path, None)  # noqa: E731
    elif fault.kind == "slow":
        state.slow[path] = None
        end = lambda: state.slow.pop(path, None)  # noqa: E731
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
        injector.copied(copy(world, about))
        injector.copied(about.key)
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
    said = in_words(fault, about).removeprefix(_FAULT)
    world.note("fault", fault.target, fault.target, said)
    if fault.lasting >= 0:
        what = "" if about is None else f" that delayed {about.describe()}"
        what = f"end of the {fault.kind}{what}"
        world.fault_timer(world.nanoseconds + fault.lasting, end, what)


def _nothing() -> None:
    """There is nothing to end."""
