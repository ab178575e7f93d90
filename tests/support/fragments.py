"""The code blocks of the manual's pages, as code that a test can run.

A `text` block is a few lines without their surroundings, so no page runs it. A test reads the lines
with `fragment`, supplies the surroundings, and checks what the page promises. `blocks` and
`file_of` read the other blocks, for tests that put a recipe through more than its page does.
"""

import ast
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

DOCS: Final = Path(__file__).parents[2] / "docs"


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
