"""How much the tests search: one setting for schedules, generated examples and depths.

`EFFACTOR_SCHEDULES` is a factor. It is 1 in `.ci/run`, and 10 before a release.
"""

import os
from typing import Final

FACTOR: Final = int(os.environ.get("EFFACTOR_SCHEDULES", "1"))


def scaled(amount: int) -> int:
    """Multiply the amount that `.ci/run` uses by the factor."""
    return amount * FACTOR
