"""A real process is killed in each call of an agent."""

from __future__ import annotations

import json
import subprocess
import sys
from typing import TYPE_CHECKING

import agent_worker
import pytest
from agent_worker import AgentSettings

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.campaign

CALLS = list(range(1, 12))


@pytest.mark.parametrize("engine", ["sqlite", "postgres", "temporal"])
def test_no_finished_call_is_repeated_and_each_has_one_key(
    engine: str, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    log = tmp_path / "calls"
    file = str(tmp_path / "shop.db")
    settings = AgentSettings(str(log), CALLS, file, {})
    if engine == "postgres":
        url = request.getfixturevalue("postgres_server").new_schema()
        settings = settings._replace(where=url, options={"lease": 1})
    elif engine == "temporal":
        # Each loss takes seconds. Without progress, five would make the run stuck.
        url = request.getfixturevalue("temporal_server").new_url()
        settings = settings._replace(fatal=CALLS[1:7], where=url, options={"store": file})

    command = [sys.executable, agent_worker.__file__, json.dumps(settings)]
    subprocess.run(command, check=True, timeout=250)

    lines = log.read_text(encoding="utf-8").splitlines()
    calls = [int(line.split()[0]) for line in lines]
    keys = {line.split()[1] for line in lines}
    assert calls == sorted([*CALLS, *settings.fatal])
    assert len(set(lines)) == len(keys) == len(CALLS)
