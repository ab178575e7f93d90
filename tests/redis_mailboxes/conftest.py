"""What the tests of lost consumers share."""

from contextlib import nullcontext

import pytest

from effactor_interpreters.simulation.stepping.simulated_world import SimulatedWorld


@pytest.fixture
def serve_without_signals(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let a simulation call `serve`, which it refuses because no signal could end that."""
    monkeypatch.setattr(SimulatedWorld, "signals", lambda *_: nullcontext())
