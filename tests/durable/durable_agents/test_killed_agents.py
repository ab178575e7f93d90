"""A real process is killed in each call of an agent."""

import json
import subprocess
from pathlib import Path

import pytest
from durable.durable_agents import agent_worker
from durable.durable_agents.agent_worker import AgentSettings
from run_module import command_for

pytestmark = pytest.mark.process

CALLS = list(range(1, 12))


@pytest.mark.parametrize(
    ("engine", "fatal"),
    [
        pytest.param("sqlite", [4], id="sqlite-once"),
        pytest.param("postgres", [4], id="postgres-once"),
        pytest.param("temporal", [4], id="temporal-once"),
        pytest.param("sqlite", CALLS, id="sqlite", marks=pytest.mark.campaign),
        pytest.param("postgres", CALLS, id="postgres", marks=pytest.mark.campaign),
        # Each loss takes seconds. Without progress, five would make the run stuck.
        pytest.param("temporal", CALLS[1:7], id="temporal", marks=pytest.mark.campaign),
    ],
)
def test_no_finished_call_is_repeated_and_each_has_one_key(
    engine: str, fatal: list[int], request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    log = tmp_path / "calls"
    file = str(tmp_path / "shop.db")
    settings = AgentSettings(str(log), fatal, file, {})
    if engine == "postgres":
        url = request.getfixturevalue("postgres_server").new_schema()
        # A replica that loses its lease repeats a call, and a busy machine can stall for a second.
        settings = settings._replace(where=url, options={"lease": 4})
    elif engine == "temporal":
        url = request.getfixturevalue("temporal_server").new_url()
        settings = settings._replace(where=url, options={"store": file})

    command = [*command_for(agent_worker.__name__), json.dumps(settings)]
    subprocess.run(command, check=True, timeout=250)

    lines = log.read_text(encoding="utf-8").splitlines()
    calls = [int(line.split()[0]) for line in lines]
    keys = {line.split()[1] for line in lines}
    assert calls == sorted([*CALLS, *settings.fatal])
    assert len(set(lines)) == len(keys) == len(CALLS)
