"""The tutorial ends at the code of the tickets example."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

DOCS = Path(__file__).parents[2] / "docs"
PAGES = ("first-workflow", "find-race-conditions", "run-as-a-service")


@pytest.mark.parametrize("file", ["seats.py", "payments.py", "purchase.py", "service.py"])
def test_the_last_version_of_a_file_is_that_of_the_example(file: str) -> None:
    tutorial = "".join((DOCS / f"start/{page}.md").read_text("utf-8") for page in PAGES)
    *_, last = re.findall(rf"(?ms)^```python\n# {file}\n(.*?)^```$", tutorial)
    _docstring, _, code = (DOCS / "examples/tickets" / file).read_text("utf-8").partition("\n\n")
    assert last == code
