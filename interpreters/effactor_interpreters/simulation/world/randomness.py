"""`Randomness`: the random numbers of a run, except those of its schedule and its faults."""

from __future__ import annotations

from random import Random
from typing import TYPE_CHECKING, Final, Literal

from effactor_interpreters.simulation.footprints.footprint import RANDOM
from effactor_interpreters.simulation.internals.current import Current

if TYPE_CHECKING:
    from effactor_interpreters.simulation.footprints.recorder import Footprints


class Randomness:
    """Generators for programs, for handlers and for names: none disturbs another.

    Args:
        footprints: Records each draw; None if not needed.

    Attributes:
        drawn_from_module: Whether the functions of the module `random` were used.
    """

    def __init__(self, seed: int, footprints: Footprints | None) -> None:
        self.drawn_from_module: bool = False
        self._seed = seed
        self._footprints = footprints
        self._generators: dict[str, Random] = {}

    @property
    def was_drawn(self) -> bool:
        """Whether anything was drawn that a program or a handler has seen."""
        return self.drawn_from_module or not self._generators.keys() <= {"identities"}

    def generator(self, name: Literal["program", "entropy", "identities"]) -> Random:
        """Return that of `free_random` and the like, of the operating system, or of names."""
        if self._footprints is not None:
            self._footprints.write(RANDOM)
        if name not in self._generators:
            self._generators[name] = Random(f"{self._seed}:{name}")
        return self._generators[name]


current_randomness: Final = Current[Randomness]()
