"""The benchmarks about this folder's subject still run."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest
from tiny_benchmarks import each_command_of, run

if TYPE_CHECKING:
    from pathlib import Path


@pytest.mark.process
@each_command_of("simulation")
def test_a_benchmark_runs_in_a_tiny_size(
    command: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))  # for the releases with published bugs
    run(command)
