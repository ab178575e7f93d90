"""Recoverable faults: predicates for `Faults(recoverable=...)`.

A predicate checks the situation after a possible fault. If it returns False, the fault does not
happen. So the simulator skips faults that no design could survive, as those of TigerBeetle and
FoundationDB do.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any, TypeAlias

from typing_extensions import override

from effactor._quoting import quoted
from effactor.faults._fault import Kind, Where, path_of


@dataclass(frozen=True, slots=True)
class Situation:
    """The situation after a possible fault.

    Attributes:
        kind: The fault's kind.
        target: Path of the affected actor; for a partition, one of them.
        lasting: The duration in seconds; None for no end.
        down: Paths of actors that would not work: crashed, paused or partitioned.
        forgetful: Paths of actors that would have lost their memory at least once.
        taken: The number of earlier faults.
    """

    kind: Kind
    target: str
    lasting: float | None
    down: frozenset[str]
    forgetful: frozenset[str]
    taken: int


Recoverable: TypeAlias = Callable[[Situation], bool]


# Values and no closures, so that plans of faults compare by what they permit.
@dataclass(frozen=True, slots=True, repr=False)
class _MinorityOf:
    members: frozenset[str]

    def __call__(self, situation: Situation) -> bool:
        return 2 * len(self.members & situation.down) < len(self.members)

    @override
    def __repr__(self) -> str:
        return f"minority_of({sorted(self.members)})"


@dataclass(frozen=True, slots=True, repr=False)
class _AtLeastOneCopy:
    members: frozenset[str]

    def __call__(self, situation: Situation) -> bool:
        return bool(self.members - situation.forgetful)

    @override
    def __repr__(self) -> str:
        return f"at_least_one_copy({sorted(self.members)})"


def minority_of(group: Iterable[Where]) -> Recoverable:
    """Allow only faults after which more than half of a group still works.

    Args:
        group: Refs or paths.

    Returns:
        A predicate for `Faults(recoverable=...)`.
    """
    return _MinorityOf(_paths("minority_of", group))


def eventually_heals(situation: Situation) -> bool:
    """Allow only temporary faults: a crashed actor must return.

    Args:
        situation: The situation after the fault.

    Returns:
        Whether the fault may happen.
    """
    return situation.lasting is not None


def at_least_one_copy(group: Iterable[Where]) -> Recoverable:
    """Allow only faults after which one member of a group has never lost its memory.

    Args:
        group: Refs or paths of actors with copies of the same data.

    Returns:
        A predicate for `Faults(recoverable=...)`.
    """
    return _AtLeastOneCopy(_paths("at_least_one_copy", group))


def _paths(where: str, group: Any) -> frozenset[str]:
    if isinstance(group, str) or not isinstance(group, Iterable):
        raise TypeError(f"{where}: group must be a list of refs or paths, got {quoted(group)}")
    members: list[Any] = list(group)  # pyright: ignore[reportUnknownArgumentType]
    paths = frozenset(path_of(where, member) for member in members)
    if not paths:
        raise ValueError(f"{where}: group must not be empty")
    return paths
