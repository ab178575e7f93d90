"""The benchmarks about this folder's subject still run."""

from __future__ import annotations

import pytest
from tiny_benchmarks import each_command_of, run


@pytest.mark.process
@each_command_of("durable/own_database")
def test_a_benchmark_runs_in_a_tiny_size(command: str) -> None:
    run(command)
