"""The lines `not tried` have one home, and each says what a user can do about it."""

import re
from pathlib import Path

from effactor_interpreters.simulation.events import not_tried

SIMULATOR = Path(not_tried.__file__).parents[1]
WRITES_A_LINE = re.compile(
    r"(?:left_out\[|left_out\.append\(|\.leave_out\(|\.note_server_choice\()\s*([^\s\])]+)"
)


def test_each_line_has_advice_unless_no_test_can_avoid_it() -> None:
    lines = {
        name: line for name, line in vars(not_tried).items() if re.fullmatch("[A-Z][A-Z_]+", name)
    }
    without_advice = {
        name
        for name, line in lines.items()
        if isinstance(line, str) and not re.search(r"; \w|\(see ", line)
    }
    assert without_advice == {
        *("SHARED_COMMITS", "CANCELLED_CALL", "BETWEEN_WAITS", "GENERATED_VALUES"),
        *("PARALLEL_STATEMENTS", "WOKEN_STATEMENTS", "DEADLOCK_VICTIMS"),
    }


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
