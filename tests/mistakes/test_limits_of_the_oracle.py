"""What the oracle says about a mistake does not depend on the speed of the machine."""

import json
import re
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest

pytestmark = pytest.mark.process

OUTCOMES: Final = {
    "fails": "explained",
    "changes nothing": "harmless",
    "spins in the application": "misleading",
    "spins in a test": "misleading",
    "searches too long": "misleading",
    "spins live": "silent",
    "polls forever live": "silent",
    "waits forever live": "silent",
    # These two are errors of the oracle, because only real time could decide them.
    "starts a thread live": "a live run has started a thread",
    "blocks": "SIGALRM has ended a fork",
}


@pytest.mark.parametrize("factor", [pytest.param(1, marks=pytest.mark.campaign), 1000])
def test_each_outcome_is_the_same_however_fast_the_clocks_run(tmp_path: Path, factor: int) -> None:
    file = tmp_path / "outcomes.json"
    script = Path(__file__).with_name("mistakes_at_the_limits.py")
    output = subprocess.check_output([sys.executable, script, str(factor), file], text=True)
    assert json.loads(file.read_text(encoding="utf-8")) == OUTCOMES
    stopped = re.findall(r"pytest has needed over [\d,]+ steps: (.*)", output)
    assert stopped == ["spins in the application", "spins in a test", "searches too long"]
