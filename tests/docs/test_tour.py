"""`make demo` tells its story from the files of the tour, which begins with those of the README."""

import re
import shutil
import subprocess
import sys
from doctest import ELLIPSIS, NORMALIZE_WHITESPACE, OutputChecker
from pathlib import Path
from typing import Final

import pytest

ROOT: Final = Path(__file__).parents[2]
TOUR: Final = ROOT / "docs/examples/tour"

STORY: Final = """...
data: the observed value is -1 when run concurrently, and 0 when run sequentially
...
race (data): POST /payments twice
...
  differs: wallet.balance is 70 when run concurrently, and 40 when run sequentially
  status:  200 and 200 concurrently; 200 and 200 sequentially
  cause:   first ran `SELECT balance FROM wallet` before second committed
           `UPDATE wallet SET balance = 70`; in the other order, nothing goes wrong
           first   bank.py:13: balance = db.scalar(text("SELECT balance FROM wallet"))
...
The payout has finished, and the balance is still 70.
...
crash sweep with ... runs (seed 0): no failure
...debited twice...
"""

ON_A_SLOW_MACHINE: Final = """
import itertools
from effactor_interpreters.simulation.exploration import announcing

announcing.perf_counter = itertools.count(0, 60).__next__  # each rerun takes a minute
import try_shop
"""


def test_the_tour_has_the_files_of_the_readme() -> None:
    readme = (ROOT / "README.md").read_text("utf-8")
    shown = re.findall(r"(?ms)^```python\n(# (\w+\.py)\n.*?)^```$", readme)
    assert [name for _, name in shown] == ["shop.py", "try_shop.py"]
    for code, name in shown:
        assert (TOUR / name).read_text("utf-8") == code


def test_the_demo_installs_the_client_without_which_starlette_warns() -> None:
    makefile = (ROOT / "Makefile").read_text("utf-8")
    [packages] = re.findall(r"(?m)^demo-tour: PACKAGES = (.*)", makefile)
    assert "httpx2" in packages.split()


@pytest.mark.process
def test_the_readme_shows_all_that_its_example_prints_on_a_slow_machine(tmp_path: Path) -> None:
    for name in ("shop.py", "try_shop.py"):
        shutil.copy(TOUR / name, tmp_path)
    command = [sys.executable, "-Xutf8", "-c", ON_A_SLOW_MACHINE]
    printed = subprocess.check_output(
        command, cwd=tmp_path, stderr=subprocess.STDOUT, encoding="utf-8"
    )
    readme = (ROOT / "README.md").read_text("utf-8")
    assert [printed] == re.findall(r"(?ms)^```output\n(.*?)^```$", readme)


@pytest.mark.process
def test_the_demo_runs_each_file_of_the_tour(tmp_path: Path) -> None:
    command = [sys.executable, "-Xutf8", TOUR.with_name("demo_tour.py"), tmp_path]
    done = subprocess.run(command, capture_output=True, encoding="utf-8", check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert OutputChecker().check_output(STORY, done.stdout, ELLIPSIS | NORMALIZE_WHITESPACE)
    assert not re.search(r"\d warning", done.stdout)
    assert "came between" in (tmp_path / "race.html").read_text("utf-8")
    imported = {"shop.py", "bank.py", "payouts.py"}
    commands = set(re.findall(r"(?m)^\$ .* (\w+\.py)$", done.stdout))
    assert commands | imported == {file.name for file in TOUR.glob("*.py")}
