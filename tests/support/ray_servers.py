"""Tests on Ray have the mark `ray`, and run in a session of their own; conftest.py loads this.

That session is in a namespace (see ray_cluster.py), and runs no other tests. Each other session
leaves them out; its test `test_the_tests_on_ray_pass` starts that session.
"""

import os
from collections.abc import Iterator
from typing import Any

import hanging
import pytest
from ray_cluster import INSIDE, new_cluster


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    on_ray = {item for item in items if item.get_closest_marker("ray") is not None}
    left_out = set(items) - on_ray if INSIDE in os.environ else on_ray
    if left_out:
        config.hook.pytest_deselected(items=[item for item in items if item in left_out])
        items[:] = [item for item in items if item not in left_out]


@pytest.fixture(scope="session", autouse=INSIDE in os.environ)
def ray_cluster(request: pytest.FixtureRequest) -> Iterator[Any]:
    """Ray's `Cluster`, to which this process is connected. Only the campaign needs two nodes."""
    is_campaign = any(item.get_closest_marker("campaign") for item in request.session.items)
    nodes = 2 if is_campaign else 1
    with pytest.MonkeyPatch.context() as patch, new_cluster(nodes, cpus=2) as cluster:
        # The start of a host can take a minute, in which the event loop has no events.
        patch.setattr(hanging, "SILENCE_TIMEOUT", 70.0)
        yield cluster
