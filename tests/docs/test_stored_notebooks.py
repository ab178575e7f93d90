"""The notebooks can be read in the repository. The build of the documentation runs them."""

import json
import re
from pathlib import Path
from typing import Any, Final

import pytest

NOTEBOOKS: Final = sorted((Path(__file__).parents[2] / "notebooks").glob("*.ipynb"))


@pytest.fixture(params=NOTEBOOKS, ids=[path.stem for path in NOTEBOOKS])
def cells(request: pytest.FixtureRequest) -> Any:
    return json.loads(request.param.read_text("utf-8"))["cells"]


def test_a_notebook_is_stored_after_one_run_from_top_to_bottom(cells: Any) -> None:
    counts = [cell["execution_count"] for cell in cells if cell["cell_type"] == "code"]
    assert counts == list(range(1, len(counts) + 1)), "run `make notebooks`"


def test_a_notebook_has_outputs_without_the_path_of_a_file(cells: Any) -> None:
    outputs = [output for cell in cells for output in cell.get("outputs", ())]
    assert outputs, "run `make notebooks`"
    assert re.findall(r"/\S+\.(?:py|db)\b", json.dumps(outputs)) == []


def test_a_notebook_begins_with_the_extras_that_it_needs(cells: Any) -> None:
    assert re.search("needs (no|the) extra", "".join(cells[0]["source"]))
