"""The lines `not tried` have one home, and the reference explains each of them."""

from __future__ import annotations

import re
from pathlib import Path

from effactor_interpreters.simulation.events import not_tried

SIMULATOR = Path(not_tried.__file__).parents[1]
REFERENCE = Path(__file__).parents[2] / "docs/reference/simulator-limits.md"
WRITES_A_LINE = re.compile(
    r"(?:left_out\[|left_out\.append\(|\.leave_out\(|\.note_server_choice\()\s*([^\s\])]+)"
)


def test_the_reference_has_one_row_for_each_line() -> None:
    section = REFERENCE.read_text(encoding="utf-8").split("### What was not tried")[1]
    rows = re.findall(r"^\| `(.+?)`", section.partition("\n#")[0], re.MULTILINE)
    names = [name for name in vars(not_tried) if name.isupper()]
    lines = [line for name in names if isinstance(line := getattr(not_tried, name), str)]
    # A line belongs to the longest row with which it begins. A line without a row remains itself.
    explained = [max(filter(line.startswith, rows), key=len, default=line) for line in lines]
    assert sorted(explained) == sorted(rows)


def test_no_other_module_writes_a_line_of_its_own() -> None:
    files = [*SIMULATOR.rglob("*.py"), SIMULATOR.parent / "testing/races/comparing/exploring.py"]
    elsewhere = {
        (file.name, line)
        for file in files
        for line in WRITES_A_LINE.findall(file.read_text(encoding="utf-8"))
        if not line.startswith("not_tried.")
    }
    # These are the parameters of two methods that pass a line on.
    assert elsewhere == {("connections.py", "words"), ("connections.py", "others")}
