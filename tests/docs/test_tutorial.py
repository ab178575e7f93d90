"""The fix of the tutorial works, and the page on the ticket service ends at its example.

`.ci/distributions.py` follows the tutorial with only the wheel and pytest.
"""

import re
import subprocess
import sys
from pathlib import Path

import pytest

DOCS = Path(__file__).parents[2] / "docs"
TUTORIAL = (DOCS / "start/tutorial.md").read_text("utf-8")
TICKET_SERVICE = (DOCS / "start/ticket-service.md").read_text("utf-8")


def files_of_the_tutorial() -> dict[str, str]:
    """Return each file as the reader has it at the end of the page."""
    files: dict[str, str] = {}
    name = ""
    for header, code in re.findall(r"(?ms)^```python\n(?:# (\w+\.py)\n)?(.*?)^```$", TUTORIAL):
        name = header or name
        files[name] = code if header else files[name] + code
    return files


@pytest.mark.process
def test_the_fixed_workflow_is_drawn_as_the_tutorial_says(tmp_path: Path) -> None:
    for name, code in files_of_the_tutorial().items():
        (tmp_path / name).write_text(code.replace("Seat.is_free", "Seat.take"), "utf-8")
    command = [sys.executable, "-W", "error", "-X", "utf8", "try_theatre.py"]
    printed = subprocess.check_output(command, cwd=tmp_path, encoding="utf-8")
    assert "Ada: bought\nBob: too late\n" in printed
    assert printed.endswith("returns 'bought'\n")


@pytest.mark.process
def test_a_forgotten_yield_from_fails_at_import_as_the_tutorial_says(tmp_path: Path) -> None:
    code = files_of_the_tutorial()["theatre.py"]
    (tmp_path / "theatre.py").write_text(code.replace("yield from free_call", "free_call"), "utf-8")
    command = [sys.executable, "-X", "utf8", "-c", "import theatre"]
    done = subprocess.run(command, cwd=tmp_path, encoding="utf-8", capture_output=True, check=False)
    assert re.search(r"TypeError: .* at theatre\.py:\d+ .*yield from", done.stderr)


@pytest.mark.parametrize("file", ["seats.py", "purchase.py", "service.py"])
def test_the_last_version_of_a_file_is_that_of_the_example(file: str) -> None:
    *_, last = re.findall(rf"(?ms)^```python\n# {file}\n(.*?)^```$", TICKET_SERVICE)
    _docstring, _, code = (DOCS / "examples/tickets" / file).read_text("utf-8").partition("\n\n")
    assert last == code
