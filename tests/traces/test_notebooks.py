"""Values show themselves in notebooks, and in pages that are exported from them."""

import re
from typing import Any

import pytest
from IPython.core.formatters import DisplayFormatter
from racing_scenarios import never_many

from effactor import ActorRef, free_ask
from effactor.flow import pure
from effactor.interpreters import dry_run, explore, simulate

PROGRAM = free_ask(ActorRef.at("/shop"), "<tea>")
VERDICT = explore(never_many, schedules=10)


@pytest.mark.parametrize(
    ("value", "words"),
    [
        pytest.param(dry_run(PROGRAM, answers={"<tea>": 3}), "<tea>", id="Trace"),
        pytest.param(simulate(never_many), "SimulatedRun", id="SimulatedRun"),
        pytest.param(pure(len), "len", id="Flow"),
        pytest.param(VERDICT, "Violation", id="Verdict"),
        pytest.param(VERDICT.failure, "Violation", id="SimulationFailure"),
    ],
)
def test_a_notebook_shows_a_value_without_a_network(value: Any, words: str) -> None:
    formatter: Any = DisplayFormatter()
    shown: dict[str, str] = formatter.format(value)[0]
    page = shown["text/html"]
    assert words in page.replace("&lt;", "<").replace("&gt;", ">")
    outside = page.replace("http://www.w3.org/2000/svg", "")
    assert not re.search(r"<script|<link|@import|\bsrc=|\bhref=|https?:", outside)
