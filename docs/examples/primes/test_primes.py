"""Tests that both engines find the known number of primes."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

SCRIPT = Path(__file__).with_name("primes.py")


@pytest.mark.campaign
@pytest.mark.parametrize(
    "engine",
    [
        pytest.param([], id="process"),
        pytest.param(["--ray"], id="ray", marks=pytest.mark.ray),
    ],
)
def test_it_counts_the_primes_and_shows_its_progress(engine: list[str]) -> None:
    command = [sys.executable, str(SCRIPT), "100000", "--workers", "2", *engine]
    printed = subprocess.check_output(command, text=True, timeout=200)  # noqa: S603 - our own file
    assert re.findall(r"(\d+)% .* found", printed) == [str(n) for n in range(10, 101, 10)]
    assert "9,592 primes below 100,000" in printed
