"""The order in which messages arrive: `fifo`, `causal` or `unordered`.

`fifo` keeps the order of one sender and one receiver; `causal` also that of a message and
all that its sender knew of when it was sent (Birman, Joseph, "Reliable Communication in the
Presence of Failures", 1987); `unordered` keeps none.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Literal, TypeAlias, get_args

from effactor._quoting import quoted
from effactor_interpreters.runtime.messages.system_messages import SystemMessage
from effactor_interpreters.simulation.events.events import SCENARIO, Delivery, Return

if TYPE_CHECKING:
    from effactor_interpreters.runtime.scheduling.run import Run
    from effactor_interpreters.simulation.events.events import Event

Order: TypeAlias = Literal["fifo", "causal", "unordered"]
ORDERS: Final[tuple[Order, ...]] = get_args(Order)


def check_delivery(where: str, delivery: object) -> None:
    """Refuse an order that does not exist."""
    if delivery not in ORDERS:
        known = ", ".join(f'"{order}"' for order in ORDERS)
        raise ValueError(f"{where}: delivery must be one of {known}, got {quoted(delivery)}")


def any_of(line: list[Delivery]) -> list[Delivery]:
    """List what may arrive next from one sender where messages are unordered.

    The runtime's own items stay where they are, and so does what is behind them.
    """
    found: list[Delivery] = []
    for event in line:
        if isinstance(event.subject, SystemMessage):
            if not found:
                found.append(event)
            break
        if not event.withdrawn():
            found.append(event)
    return [event for event in found if event.enabled()]


class Causality:
    """Knows on which messages that are still under way each actor and run causally depends."""

    def __init__(self) -> None:
        # Dicts in place of sets: their order is that of insertion, everywhere.
        self._pending: dict[Event, None] = {}
        self._known: dict[str, dict[Event, None]] = {}
        self._carried: dict[Event, dict[Event, None]] = {}
        self._runs: list[Run] = []

    def sent(self, event: Event) -> None:
        """Learn that a message has been sent."""
        known = self._of(event.source)
        self._carried[event] = dict(known)
        known[event] = None
        self._pending[event] = None

    def begins(self, run: Run) -> None:
        """Learn that the scenario begins a program: it knows what the scenario knows."""
        known = self._of(SCENARIO)
        for each in [each for each in self._runs if each.fiber.outcome is not None]:
            self._runs.remove(each)
            known.update(self._of(each.path))
        self._known[run.path] = dict(known)
        self._runs.append(run)

    def may_happen(self, event: Event) -> bool:
        """Tell whether all messages to the same target have arrived that its sender knew of."""
        return not any(
            before.target == event.target and before in self._pending and not _is_void(before)
            for before in self._carried.get(event, ())
        )

    def over(self, event: Event, *, happened: bool) -> None:
        """Learn that a message has arrived, or is lost."""
        self._pending.pop(event, None)
        carried = self._carried.pop(event, None)
        if happened and carried:
            self._of(event.target).update(carried)

    def _of(self, path: str) -> dict[Event, None]:
        known = self._known.get(path, {})
        known = {event: None for event in known if event in self._pending}
        self._known[path] = known
        return known


def _is_void(event: Event) -> bool:
    if isinstance(event, Delivery):
        return event.withdrawn()
    return isinstance(event, Return) and bool(event.reply.done())
