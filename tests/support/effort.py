"""How much the tests search, and from which seed. `make campaign` sets both; the gate neither."""

import os
from typing import Final

FACTOR: Final = int(os.environ.get("EFFACTOR_SCHEDULES", "1"))
SEED: Final = int(os.environ.get("EFFACTOR_SEED", "0"))


def scaled(amount: int) -> int:
    """Multiply the amount that the gate uses by the factor."""
    return amount * FACTOR


def sample(*, gate: int, campaign: int) -> int:
    """Return an amount of which the gate takes less, even if the campaign's factor is 1."""
    return scaled(campaign if SEED else gate)


def seeds(count: int, *, gate: int | None = None) -> range:
    """Return so many seeds, and more and other ones in a campaign.

    A slow generator gives the gate only *gate* seeds, which show that it still works.
    """
    return range(SEED, SEED + sample(gate=gate or count, campaign=count))
