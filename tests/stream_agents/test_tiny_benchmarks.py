"""The benchmarks about this folder's subject still run."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest
from tiny_benchmarks import each_command_of, run

if TYPE_CHECKING:
    from kafka_node import KafkaAddress


@pytest.mark.process
@each_command_of("stream_agents")
def test_a_benchmark_runs_in_a_tiny_size(
    command: str, kafka_server: KafkaAddress, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("EFFACTOR_TEST_KAFKA", kafka_server.address)
    run(command)
