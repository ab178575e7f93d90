"""Where the text of a page says which module has a name, that module has it."""

import importlib
import re
from pathlib import Path

ROOT = Path(__file__).parents[2]

_NAME = r"`@?(\w+)(?:\([^`]*\))?`"
_STATEMENT = re.compile(
    rf"(?P<names>(?:{_NAME}(?:,|,? and|,? or)? )+)"
    r"(?:(?:is|are|comes?) )?(?:from|in|of) (?:the (?:module|package) )?"
    r"`(?P<module>effactor(?:\.[a-z_]+)*)`"
)


def statements(text: str) -> list[tuple[str, str]]:
    """List each module that a text names as the home of a name, with that name."""
    found = _STATEMENT.finditer(" ".join(text.split()))
    return [(each["module"], name) for each in found for name in re.findall(_NAME, each["names"])]


def test_a_statement_about_several_names_is_found() -> None:
    text = "It uses `a`, `b(x)` and\n`c` from `effactor.actors`. `D` is in `effactor`."
    assert [name for _, name in statements(text)] == ["a", "b", "c", "D"]


def test_each_name_is_in_the_module_that_a_page_names() -> None:
    pages = [*ROOT.glob("*.md"), *(ROOT / "docs").rglob("*.md")]
    wrong = [
        f"{page.relative_to(ROOT)}: {module} has no {name}"
        for page in pages
        for module, name in statements(page.read_text("utf-8"))
        if not hasattr(importlib.import_module(module), name)
    ]
    assert wrong == []


def test_each_name_in_the_index_is_in_the_module_of_its_row() -> None:
    index = (ROOT / "docs/api/index.md").read_text("utf-8")
    rows = re.findall(r"\| \[`(effactor[.\w]+)`\]\S+ \|(.*)", index)
    assert rows
    wrong = [
        f"{module} has no {name}"
        for module, contents in rows
        for name in re.findall(_NAME, contents)
        if not hasattr(importlib.import_module(module), name)
    ]
    assert wrong == []


def test_the_index_names_each_command() -> None:
    reference = (ROOT / "docs/api/command-line.md").read_text("utf-8")
    index = (ROOT / "docs/api/index.md").read_text("utf-8")
    [row] = re.findall(r"\(command-line\.md\) \|(.*)", index)
    commands = re.findall(r"(?m)^\| `effactor ([\w-]+)", reference)
    assert set(re.findall(r"`([\w-]+)`", row)) == set(commands)
