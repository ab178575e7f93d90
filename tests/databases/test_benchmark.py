"""The scenarios of `benchmarks/bugs/databases` still run. `make bench` does the long searches."""

from pathlib import Path

import pytest
from postgres_node import PostgresNode
from redis_servers import RedisServer

from benchmarks.bugs.databases import searching
from benchmarks.bugs.databases.deployment import deployed
from benchmarks.bugs.databases.scenarios import SCENARIOS, Scenario
from effactor.interpreters import simulate

pytestmark = pytest.mark.campaign


@pytest.mark.parametrize("scenario", SCENARIOS, ids=lambda scenario: scenario.check.__name__)
def test_a_scenario_passes_with_the_fixes_and_without_them_fails_only_by_its_bug(
    scenario: Scenario, postgres_server: PostgresNode, redis_server: RedisServer, tmp_path: Path
) -> None:
    url = f"sqlite:///{tmp_path}/bank.db" if scenario.on_sqlite else postgres_server.new_database()
    # `reset` empties its database of Redis, so it must not be the one of the other tests.
    with deployed(url, f"{redis_server.url}/9") as deployment:
        verdict = searching.explore_fixed(scenario, deployment, schedules=1)
        assert verdict.ok, verdict
        if scenario.symptom is not None:
            test = scenario.test(deployment, fixed=False)
            run = simulate(test, servers=deployment.servers, reset=deployment.reset)
            assert run.error is None or scenario.is_symptom(run.error)
