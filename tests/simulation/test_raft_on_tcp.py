"""The benchmark of a Raft on TCP: the search finds each planted bug, and none in the twin."""

import pytest
from effort import SEED, scaled

from benchmarks.bugs.raft.figures import ORDERS
from benchmarks.bugs.raft.server import Bug
from benchmarks.bugs.raft.simulators import search

pytestmark = [pytest.mark.search, pytest.mark.campaign]


@pytest.mark.parametrize("bug", Bug)
def test_the_default_search_finds_the_bug(bug: Bug) -> None:
    assert search("effactor", bug, ORDERS, SEED).has_failed


def test_the_correct_raft_stays_safe() -> None:
    assert not search("effactor", None, scaled(20), SEED).has_failed
