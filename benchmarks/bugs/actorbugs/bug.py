"""What a program of the benchmark is: a bug, its fixed twin, and what is known about it."""

import math
from collections.abc import Callable, Coroutine
from dataclasses import dataclass
from typing import Any, Literal

from effactor.faults import Faults
from effactor.interpreters import Simulation

Scenario = Callable[[Simulation], None] | Callable[[], Coroutine[Any, Any, None]]

# The kinds of message-passing bugs of Torres Lopez, Marr, Gonzalez Boix and Mossenboeck, "A
# Study of Concurrency Bugs and Advanced Development Support for Actor-based Programs" (2018),
# and what faults add to them.
Kind = Literal[
    "order violation",
    "atomicity violation",
    "communication deadlock",
    "behavioural deadlock",
    "timeout race",
    "lost message",
    "duplicated message",
    "lost state",
    "broken agreement",
]


@dataclass(frozen=True, slots=True)
class Bug:
    """A program with a real concurrency bug, and the same program without it.

    Attributes:
        name: Identifies it, as in `--only`.
        title: What goes wrong, in a few words.
        source: Where the bug, or the algorithm that it breaks, is from.
        kind: The class of the bug.
        faults: What may fail, and must for it to show; None where it is a matter of order alone.
        depth: The least number of deviations from the default order with which it shows, each
            fault among them.
        scenario: The program. It passes in the default order, and without its faults in any.
        fixed: The twin, which passes in every order, and survives the faults.
        max_delay: See `explore`: its default, unless the bug needs more. With 0 a timeout means
            that something has failed, and the twin relies on that.
        delivery: See `explore`: "network" where the actors stand for machines, and the messages of
            one sender have to overtake those of another.
    """

    name: str
    title: str
    source: str
    kind: Kind
    faults: Faults | None
    depth: int
    scenario: Scenario
    fixed: Scenario
    max_delay: float = 1.0
    delivery: Literal["local", "network"] = "local"

    @property
    def conditions(self) -> dict[str, Any]:
        """Under which conditions it shows, as `explore` and `simulate` take them."""
        return {"faults": self.faults, "max_delay": self.max_delay, "delivery": self.delivery}

    @property
    def twin_conditions(self) -> dict[str, Any]:
        """Under which conditions the twin passes: any delay, unless it relies on timeouts."""
        return self.conditions | {"max_delay": math.inf if self.max_delay else 0}

    @property
    def kinds(self) -> tuple[str, ...]:
        """The kinds of its faults."""
        return () if self.faults is None else tuple(self.faults._most)  # noqa: SLF001 - no public list
