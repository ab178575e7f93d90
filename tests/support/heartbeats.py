"""Lets the leases of consumer groups end, as if the processes of their members were paused."""

from collections.abc import Generator
from contextlib import contextmanager

import pytest

from effactor_interpreters.runtime.topics.group_retries import LeaseRenewals


def _renew_nothing(*_arguments: object) -> None:
    pass


@contextmanager
def without_heartbeats() -> Generator[None]:
    """Renew no lease of a batch that is taken inside the block, except by acknowledgements."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(LeaseRenewals, "keep", _renew_nothing)
        yield
