"""`FaultBudget`: which faults a run may still choose."""

from collections.abc import Generator, Sequence
from typing import TYPE_CHECKING

from effactor._internal.context_managers import contextmanager
from effactor.faults._budget import Situation
from effactor.faults._fault import Kind, Recorded
from effactor_interpreters.fibers.synchronous import SECOND
from effactor_interpreters.simulation.choices.script import (
    RecordedFault,
)
from effactor_interpreters.simulation.faults.actions import (
    REPLICA_FAULTS,
)
from effactor_interpreters.simulation.faults.events import (
    FaultHistory,
    FaultState,
    NetworkPartition,
)

if TYPE_CHECKING:
    from effactor_interpreters.simulation.choices.conditions import Conditions
    from effactor_interpreters.simulation.faults.crashes import Crashes
    from effactor_interpreters.simulation.faults.replicas import Replicas


class FaultBudget:
    """Applies the limits of `Faults`.

    Attributes:
        permitted: The fault kinds that the search may choose.
        is_closed: Whether the run's fault phase has ended, so that no more faults are chosen.
        suspensions: How many blocks of `sim.no_faults()` are open.
    """

    def __init__(
        self,
        *,
        conditions: Conditions,
        state: FaultState,
        history: FaultHistory,
        crashes: Crashes,
        replicas: Replicas,
    ) -> None:
        self.permitted: frozenset[Kind] = frozenset(conditions.chosen)
        self.is_closed: bool = False
        self.suspensions: int = 0
        self._state = state
        self._history = history
        self._crashes = crashes
        self._replicas = replicas
        self._faults = conditions.faults
        self._left: int | None = 0 if conditions.faults is None else conditions.faults.budget
        self._spent: dict[Kind, int] = {}
        # The answers of `allowed`, which change only when a fault is chosen.
        self._allowed: dict[tuple[Kind, ...], list[Kind]] = {}

    @property
    def allows_none(self) -> bool:
        """Whether the search cannot choose any fault now."""
        return self.is_closed or self.suspensions > 0 or not self.permitted or self._left == 0

    @contextmanager
    def suspended(self) -> Generator[None]:
        """Within the `with` block, the budget allows no fault."""
        self.suspensions += 1
        try:
            yield
        finally:
            self.suspensions -= 1

    def allows(self, kind: Kind) -> bool:
        """Return whether the budget allows one more fault of this kind."""
        if kind not in self.permitted or self.allows_none:
            return False
        most = None if self._faults is None else self._faults._most.get(kind)
        return most is None or self._spent.get(kind, 0) < most

    def allowed(self, kinds: tuple[Kind, ...]) -> Sequence[Kind]:
        """Return those of *kinds* of which the budget allows one more fault."""
        if self.allows_none:
            return ()
        if kinds not in self._allowed:
            self._allowed[kinds] = [kind for kind in kinds if self.allows(kind)]
        return self._allowed[kinds]

    def may_affect(self, kind: Kind, target: str) -> bool:
        """Return whether faults of this kind are allowed to affect *target*."""
        faults = self._faults
        return faults is not None and faults._permits(kind, target)

    def spend(self, kind: Recorded) -> None:
        """Count a fault that was chosen."""
        if kind == "heal":
            return
        if self._left is not None:
            self._left -= 1
        self._spent[kind] = self._spent.get(kind, 0) + 1
        self._allowed.clear()

    def down(self) -> frozenset[str]:
        """Return the actors and replicas that do not work now, as `recoverable` sees them."""
        return frozenset((*self._crashes.crashed, *self._state.down(), *self._replicas.down()))

    def is_recoverable(self, fault: RecordedFault) -> bool:
        """Ask the user's `recoverable` whether the system can be expected to survive a fault."""
        recoverable = None if self._faults is None else self._faults.recoverable
        kind = fault.kind
        if recoverable is None or kind == "heal":
            return True
        crashes = self._crashes
        down = self.down()
        if kind == "partition":
            down |= NetworkPartition.read(fault.detail).minority()
        elif kind in {"crash", "pause", *REPLICA_FAULTS}:
            down |= {fault.target}
        forgetful = frozenset((*crashes.restarted, *crashes.crashed))
        if kind in {"crash", "restart"}:
            forgetful |= {fault.target}
        seconds = None if kind in {"crash", "kill_replica"} else max(0, fault.lasting) / SECOND
        situation = Situation(
            kind, fault.target, seconds, down, forgetful, len(self._history.taken)
        )
        return bool(recoverable(situation))
