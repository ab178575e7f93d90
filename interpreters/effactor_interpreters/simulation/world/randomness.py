"""The random numbers of a simulated run, all from its seed: for programs, handlers and names."""

from __future__ import annotations

from random import Random
from typing import TYPE_CHECKING

from effactor_interpreters.simulation.footprints.footprint import RANDOM

if TYPE_CHECKING:
    from effactor_interpreters.simulation.footprints.recorder import Footprints


class Randomness:
    """Generators for programs, for handlers and for names: none disturbs another.

    Args:
        footprints: Records each draw; None if not needed.

    Attributes:
        drawn_from_module: Whether the functions of the module `random` were used.
    """

    __slots__ = (
        "_footprints",
        "_identities",
        "_of_handlers",
        "_of_programs",
        "_seed",
        "drawn_from_module",
    )

    def __init__(self, seed: int, footprints: Footprints | None) -> None:
        self.drawn_from_module: bool = False
        self._seed = seed
        self._footprints = footprints
        self._of_programs: Random | None = None
        self._of_handlers: Random | None = None
        self._identities: Random | None = None

    @property
    def of_programs(self) -> Random:
        """What `free_random` and the like draw from."""
        self._touch()
        if self._of_programs is None:
            self._of_programs = Random(f"{self._seed}:program")
        return self._of_programs

    @property
    def of_handlers(self) -> Random:
        """What replaces the randomness of the operating system."""
        self._touch()
        if self._of_handlers is None:
            self._of_handlers = Random(f"{self._seed}:entropy")
        return self._of_handlers

    def identity(self) -> str:
        """Draw 32 hexadecimal digits."""
        self._touch()
        if self._identities is None:
            self._identities = Random(f"{self._seed}:identities")
        return f"{self._identities.getrandbits(128):032x}"

    @property
    def was_drawn(self) -> bool:
        """Whether anything was drawn that a program or a handler has seen."""
        return (
            self._of_programs is not None or self._of_handlers is not None or self.drawn_from_module
        )

    def _touch(self) -> None:
        if self._footprints is not None:
            self._footprints.write(RANDOM)
