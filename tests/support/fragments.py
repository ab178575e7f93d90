"""The `text` blocks of the guides, as code that a test can run.

Such a block is a few lines without their surroundings, most often a wrong and a right way. A test
reads the lines from the page, supplies the surroundings, and checks what their comments promise.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Callable
from inspect import isgenerator
from pathlib import Path
from typing import Any, Final, NamedTuple

import pytest

from effactor import Do, Program, program

DOCS: Final = Path(__file__).parents[2] / "docs"
WRONG: Final = re.compile(r"(#|--) Wrong")
RIGHT: Final = re.compile(r"(#|--) Right")


class Ways(NamedTuple):
    """The two halves of a block."""

    wrong: str
    right: str


def blocks(page: str, fence: str) -> list[str]:
    """Return the blocks of a page whose fence names this language."""
    text = (DOCS / page).read_text(encoding="utf-8")
    fenced = re.findall(r"(?ms)^ *```([^\n]*)\n(.*?)^ *```$", text)
    return [block for language, block in fenced if language == fence]


def fragment(page: str, start: str) -> str:
    """Return the `text` block of a page that begins with *start*."""
    found = [each for each in blocks(page, "text") if each.startswith(start)]
    if len(found) != 1:
        raise LookupError(f"{page} has {len(found)} text blocks that begin with {start!r}, not one")
    return found[0]


def file_of(page: str, name: str) -> str:
    """Return the first version of a file that a page shows."""
    return next(each for each in blocks(page, "python") if each.startswith(f"# {name}\n"))


def without(marker: re.Pattern[str], block: str, separator: str = "\n") -> str:
    """Leave out the lines, or other parts, that have a marker."""
    return separator.join(part for part in block.split(separator) if not marker.search(part))


def ways_of(block: str) -> Ways:
    """Split a block by paragraphs, or by lines if one paragraph has both ways."""
    has_both = any(WRONG.search(part) and RIGHT.search(part) for part in block.split("\n\n"))
    separator = "\n" if has_both else "\n\n"
    return Ways(without(RIGHT, block, separator), without(WRONG, block, separator))


def pair(page: str, start: str, *, wrong: object, right: object) -> pytest.MarkDecorator:
    """Call a test with each half of a block as `code`, and with its result as `expected`."""
    ways = ways_of(fragment(page, start))
    cases = [(ways.wrong, wrong), (ways.right, right)]
    return pytest.mark.parametrize(("code", "expected"), cases, ids=["wrong", "right"])


def define(code: str | ast.Module, **names: object) -> dict[str, Any]:
    """Execute code as a module that has *names*, and return all its names."""
    namespace: dict[str, Any] = {"__name__": __name__, **names}
    exec(compile(code, "<fragment>", "exec", dont_inherit=True), namespace)  # noqa: S102
    return namespace


def as_function(code: str, **names: object) -> Callable[[], Any]:
    """Make a function of code, an `async def` if it awaits.

    The function returns the last expression. If the code ends otherwise, it returns the variables.
    """
    *body, last = ast.parse(code).body
    if isinstance(last, ast.Expr):
        body.append(ast.copy_location(ast.Return(last.value), last))
    else:
        body += [last, *ast.parse("return locals()").body]

    def with_header(keyword: str) -> Callable[[], Any]:
        module = ast.parse(f"{keyword} lines(): ...")
        module.body[0].body = body
        return define(module, **names)["lines"]

    try:
        return with_header("def")
    except SyntaxError:
        return with_header("async def")


def evaluate(code: str, **names: object) -> Any:
    """Call the function of `as_function`."""
    return as_function(code, **names)()


def as_program(code: str, **names: object) -> Program[Any, Any]:
    """Make code the body of a workflow, whether or not it has a `yield from`."""
    lines = as_function(code, **names)

    @program
    def body() -> Do[Any, Any]:
        result = lines()
        if isgenerator(result):
            return (yield from result)
        return result

    return body()
