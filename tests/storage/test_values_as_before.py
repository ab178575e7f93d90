"""Bytes, digests and refusals are those of the code that had no function for each class."""

import subprocess
import sys
from pathlib import Path

import pytest
from effort import SEED, scaled
from releases.versions import ROOT, code_of, environment_for

REFERENCE = "0a90150a6"
SCRIPT = Path(__file__).with_name("generated_values.py")


def lines_of(code, count, folder):
    command = [sys.executable, SCRIPT, str(SEED), str(SEED + count)]
    environment = environment_for(code) | {"PYTHONHASHSEED": "0"}
    return subprocess.check_output(command, env=environment, cwd=folder, text=True).splitlines()


@pytest.mark.process
@pytest.mark.parametrize("count", [400, pytest.param(scaled(1000), marks=pytest.mark.campaign)])
def test_generated_values_and_damaged_texts_have_the_same_outcomes(
    count, tmp_path, tmp_path_factory
):
    before = lines_of(code_of(REFERENCE, tmp_path_factory.getbasetemp()), count, tmp_path)
    now = lines_of(ROOT, count, tmp_path)
    for old, new in zip(before, now, strict=True):
        assert new == old
    assert any("Undecodable" in line for line in now)
    assert any("cannot be part of a key" in line and '"dumps"' in line for line in now)
