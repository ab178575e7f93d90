"""Count each package's lines of code, and compare them with the budgets in pyproject.toml.

Docstrings, comments and blank lines do not count, so deleting them never helps.
"""

import ast
import sys
import tomllib
from collections import Counter
from pathlib import Path

ROOT = Path(__file__).parent.parent
PACKAGES = [ROOT / "effactor", ROOT / "interpreters" / "effactor_interpreters"]


def lines_of_code(source: str) -> int:
    """Return the number of lines that are not docstrings, comments or blank."""
    lines = dict(enumerate(source.split("\n"), 1))
    in_strings: set[int] = set()  # where "#" begins no comment
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.Expr(value=ast.Constant(value=str())):
                lines |= dict.fromkeys(range(node.lineno, (node.end_lineno or 0) + 1), "")
            case ast.Constant(value=str(text)) if "\n#" in text.replace(" ", ""):
                in_strings.update(range(node.lineno + 1, (node.end_lineno or 0) + 1))
            case _:
                pass
    return sum(
        bool(line.strip()) and (number in in_strings or not line.lstrip().startswith("#"))
        for number, line in lines.items()
    )


def main() -> int:
    """Print the table, and return 1 if a budget is exceeded or a package has none."""
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["tool"]["effactor"]
    budgets: dict[str, int] = settings["budgets"]
    row_of = {name: row for row in budgets for name in row.split(", ")}
    files = [(top, file) for top in PACKAGES for file in sorted(top.rglob("*.py"))]
    counts = Counter[str]()
    problems: list[str] = []
    for top, file in files:
        parts = file.relative_to(top.parent).with_suffix("").parts
        names = [".".join(parts[:end]) for end in range(len(parts), 1, -1)]
        rows = [row_of[name] for name in names if name in row_of]
        count = lines_of_code(file.read_text("utf-8"))
        if rows or file.parent == top:
            counts[rows[0] if rows else "effactor"] += count
        elif count:
            problems.append(f"{file.relative_to(ROOT)} is in a package without a budget")
    print(f"{'code':>6} {'budget':>6}")
    for row, budget in budgets.items():
        print(f"{counts[row]:6} {budget:6}  {row}")
        if counts[row] > budget:
            problems.append(f"{row}: {counts[row] - budget} lines of code over the budget")
    print(f"{counts.total():6} {sum(budgets.values()):6}  in {len(files)} files")
    if len(files) > settings["most-files"]:
        problems.append(f"{len(files)} files are more than {settings['most-files']}")
    for problem in problems:
        print(f"{problem}; see [tool.effactor] in pyproject.toml", file=sys.stderr)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
