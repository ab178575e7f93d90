"""The manual shows how each step is written, and what it shows is true."""

import re
from itertools import product
from pathlib import Path
from typing import Any, Final

import pytest
from flow.flows import F, G, f, g, is_even, onward, same
from ruamel.yaml import YAML

from effactor import exponential, flow, recurs
from effactor.flow import BadFlow, from_dict
from effactor.flow._step_table import STEPS

GUIDE: Final = Path(__file__).parents[2] / "docs" / "llm-agents" / "flows.md"
TABLE: Final = GUIDE.read_text(encoding="utf-8").partition("### Each step in YAML")[2]
ROWS: Final = re.findall(r"(?m)^\| `(.+)` \| `(.+)` \|$", TABLE)
AGENTS: Final = {"Search": F, "Write": G}
FUNCTIONS: Final = {"choose": onward, "excuse": same, "improve": g, "is_long": is_even, "join": f}
NAMES: Final[dict[str, Any]] = {**AGENTS, **FUNCTIONS}
PYTHON: Final = {name: getattr(flow, name) for name in flow.__all__} | NAMES
SCHEDULES: Final = {"exponential": exponential, "recurs": recurs}


@pytest.mark.parametrize(("python", "written"), ROWS)
def test_a_row_says_the_same_twice(python: str, written: str) -> None:
    steps = YAML(typ="safe").load(written)
    if python.startswith("."):  # a method needs a step before it
        python = f"agent(Search){python}"
        steps = ["Search", steps]
    expected = eval(python, PYTHON | SCHEDULES)  # noqa: S307 - the text is from our page
    assert from_dict({"flow": steps}, NAMES) == expected


def test_no_step_is_missing() -> None:
    shown = {written.partition(":")[0].strip("{") for _, written in ROWS}
    # A flow with a name has a part of the page of its own.
    assert shown >= {"agent", *STEPS}


def problems_of(step: object) -> str:
    try:
        from_dict({"flow": ["Search", step]}, {**NAMES, "three": 3, "int": int, "Any": Any})
    except BadFlow as error:
        return str(error)
    return ""


@pytest.mark.parametrize("name", ["agent", *STEPS])
def test_a_problem_names_its_step_once(name: str) -> None:
    values: list[object] = ["Search", "three", "int", -1, None, [], ["Search"], {}]
    values += [{"Any": "Search"}, {"three": "Search"}, {"function": "three"}]
    fields = ["agent", "timeout"] if name == "agent" else list(STEPS[name].fields)
    for chosen in product(values, repeat=len(fields)):
        content = dict(zip(fields, chosen, strict=True)) if len(fields) > 1 else chosen[0]
        step = content if name == "agent" else {name: content}
        assert f"{name}: {name}: " not in problems_of(step)
