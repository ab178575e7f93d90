"""The name of a context variable decides whether it passes from a sender to a handler."""

import ast
from pathlib import Path
from typing import Final

import pytest

from effactor_interpreters.fibers.context.variables import INTERNAL_PREFIX

ROOT: Final = Path(__file__).parents[2]
PACKAGES: Final = (ROOT / "effactor", ROOT / "interpreters" / "effactor_interpreters")

NOT_INTERNAL: Final = {
    # Settings of a whole test or simulation, which its actors must inherit.
    "buggify",
    "hits",
    "pools of reset",
    "redact",
    "remarks",
    # It is task-bound.
    "replaced_by_event",
}


@pytest.fixture(scope="module")
def definitions() -> dict[str, ast.Call]:
    """Map the name of each variable of the library to the call that makes it."""
    calls: dict[str, ast.Call] = {}
    for package in PACKAGES:
        for file in package.rglob("*.py"):
            text = file.read_text("utf-8")
            if "ContextVar" not in text:
                continue
            for node in ast.walk(ast.parse(text)):
                if isinstance(node, ast.Call) and _makes_variable(node):
                    calls[ast.literal_eval(node.args[0])] = node
    return calls


def _makes_variable(call: ast.Call) -> bool:
    function = call.func.value if isinstance(call.func, ast.Subscript) else call.func
    return ast.unparse(function) in {"ContextVar", "contextvars.ContextVar"}


@pytest.mark.search
def test_each_variable_of_the_library_is_internal(definitions: dict[str, ast.Call]) -> None:
    others = {name for name in definitions if not name.startswith(INTERNAL_PREFIX)}
    assert others == NOT_INTERNAL, f"begin its name with {INTERNAL_PREFIX}, or handlers inherit it"


def test_each_variable_has_a_default(definitions: dict[str, ast.Call]) -> None:
    without = {name for name, call in definitions.items() if not call.keywords}
    assert without == {"effactor_copier"}  # which is never set across a wait
