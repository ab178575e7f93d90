"""Changes how many schedules `explore` runs twice, for the tests of the simulator itself."""

from collections.abc import Generator
from contextlib import contextmanager

import pytest

from effactor_interpreters.simulation.exploration import explore


@contextmanager
def auditing(share: float) -> Generator[None]:
    """Audit this share of the schedules: 1 for each, 0 for none."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(explore, "AUDITED_SHARE", share)
        yield
