"""Each benchmark runs in a tiny size, so that we notice a broken one. No figure is judged.

They need the environments of `make bench-setup`, which only `make campaign-hosts` installs.
"""

import shlex
import subprocess
from pathlib import Path
from typing import Final

import pytest
from kafka_node import KafkaAddress
from tiny_benchmarks import COMMANDS, COMMANDS_ON_KAFKA

pytestmark = [pytest.mark.process, pytest.mark.campaign]

ROOT: Final = Path(__file__).parents[2]
PYTHON: Final = ROOT / ".venv/share/bench/bin/python"


def run(command: str) -> None:
    assert PYTHON.exists(), "run `make bench-setup`"
    subprocess.run([PYTHON, "-m", *shlex.split(command)], cwd=ROOT, check=True)


@pytest.mark.parametrize("command", COMMANDS)
def test_a_benchmark_runs_in_a_tiny_size(
    command: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))  # for the releases with published bugs
    run(command)


@pytest.mark.parametrize("command", COMMANDS_ON_KAFKA)
def test_a_benchmark_on_kafka_runs_in_a_tiny_size(
    command: str, kafka_server: KafkaAddress, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("EFFACTOR_TEST_KAFKA", kafka_server.address)
    run(command)
