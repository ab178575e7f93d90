"""Let effactor and detangle look for published bugs, in the releases before and after each fix.

Each release gets an environment of the running Python, in a folder outside of the repository.
"""

import argparse
import json
import os
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from statistics import median_high
from typing import Final

from benchmarks.bugs.actorbugs.arguments import count
from benchmarks.bugs.actorbugs.tables import table
from benchmarks.bugs.published_bugs.catalogue import BUGS, Bug, Release
from benchmarks.bugs.published_bugs.searching import TOOLS

ROOT: Final = Path(__file__).parents[3]
EVERYWHERE: Final = ("detangle==0.1.0", "returns", "typing-extensions")
PURE_PYTHON: Final = {"AIOHTTP_NO_EXTENSIONS": "1"}
"""The old releases of aiohttp have no wheel for our Python, and are built without their C code."""
TIMEOUT: Final = 300
"""Seconds for the searches of one tool in one release."""


@dataclass(frozen=True)
class Search:
    """How many schedules were run, and the error of the last one; empty if all passed."""

    schedules: int
    error: str


@dataclass(frozen=True)
class Result:
    """What one tool did: its searches in the release with the bug, and one in the fixed release."""

    before: Sequence[Search]
    after: Search

    @property
    def has_failed(self) -> bool:
        """Whether the tool can run the test, and some search failed."""
        return any(search.error for search in self.before) and not self.cannot_run

    @property
    def is_found(self) -> bool:
        """Whether each search failed, and the fix ends that."""
        return all(search.error for search in self.before) and not self.after.error

    @property
    def cannot_run(self) -> bool:
        """Whether the first schedule fails each time, with the fix or without it."""
        return all(search.error and search.schedules == 1 for search in (*self.before, self.after))

    def cell(self) -> str:
        """Write the median of the schedules until a failure."""
        if self.cannot_run:
            return "cannot run"
        missed = sum(not search.error for search in self.before)
        if missed == len(self.before):
            return "not found"
        found = f"{median_high(search.schedules for search in self.before):,}"
        found = f"> {found}" if 2 * missed >= len(self.before) else found
        return f"{found} ({missed} missed)" if missed else found


def install(release: Release, cache: Path) -> Path:
    """Make an environment with a release, unless that was done, and return its Python."""
    folder = cache / sys.implementation.cache_tag / release.name.replace(" ", "-")
    needs = [*release.packages.split(), *EVERYWHERE]
    done = folder / "installed.txt"
    if not (done.exists() and done.read_text(encoding="utf-8").split() == needs):
        venv = [sys.executable, "-m", "venv", "--clear", "--without-pip"]
        subprocess.run([*venv, folder], check=True)
        pip = [sys.executable, "-m", "pip", "--quiet", "--python", str(folder)]
        subprocess.run([*pip, "install", *needs], env=os.environ | PURE_PYTHON, check=True)
        done.write_text("\n".join(needs), encoding="utf-8")
    return folder / "bin" / "python"


def search(
    tool: str, bug: Bug, release: Release, searches: int, options: argparse.Namespace
) -> list[Search]:
    """Search in a process that has the release, and tell each error."""
    python = install(release, options.cache.resolve())
    arguments = [tool, bug.name, release.module, str(options.limit), str(searches)]
    lines = subprocess.check_output(
        [python, "-m", "benchmarks.bugs.published_bugs.searching", *arguments],
        env=os.environ | {"PYTHONPATH": f"{ROOT}{os.pathsep}{ROOT / 'interpreters'}"},
        text=True,
        timeout=TIMEOUT,
    )
    found = [Search(*json.loads(line)) for line in lines.splitlines()]
    for one in found:
        print(f"{release.name}, {tool}: {one.schedules}: {one.error or 'passes'}", file=sys.stderr)
    return found


def row(bug: Bug, tools: Sequence[str], results: Sequence[Result]) -> list[str]:
    repository, number = bug.report
    failing = [
        tool
        for tool, result in zip(tools, results, strict=True)
        if result.after.error and not result.cannot_run
    ]
    return [
        bug.before.name,
        f"[{bug.title}](https://github.com/{repository}/issues/{number})",
        ", ".join(bug.needs) or "-",
        *(result.cell() for result in results),
        f"{bug.after.name} {'fails with ' + ' and '.join(failing) if failing else 'passes'}",
    ]


def main(arguments: Sequence[str] | None = None) -> int:
    """Print a table in Markdown; the status is 1 if the first tool finds some bug in no search."""
    parser = argparse.ArgumentParser(
        "python -m benchmarks.bugs.published_bugs", description=__doc__
    )
    names = [bug.name for bug in BUGS]
    parser.add_argument("--only", choices=names, action="append", help="may be given again")
    parser.add_argument("--tool", choices=TOOLS, action="append", help="may be given again")
    parser.add_argument("--seeds", type=count, default=5, help="how many searches")
    parser.add_argument("--limit", type=count, default=1000, help="schedules to try in each")
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "effactor-releases")
    parser.add_argument("--cache", type=Path, default=cache, help="folder for the releases")
    options = parser.parse_args(arguments)
    bugs = [bug for bug in BUGS if bug.name in (options.only or names)]
    tools: list[str] = options.tool or list(TOOLS)

    def measure(tool: str, bug: Bug) -> Result:
        before = search(tool, bug, bug.before, options.seeds, options)
        return Result(before, *search(tool, bug, bug.after, 1, options))

    results = [[measure(tool, bug) for tool in tools] for bug in bugs]
    rows = [row(bug, tools, each) for bug, each in zip(bugs, results, strict=True)]
    by_tool: list[Sequence[Result]] = list(zip(*results, strict=True))
    once = [sum(result.has_failed for result in mine) for mine in by_tool]
    always = [sum(result.is_found for result in mine) for mine in by_tool]
    for name, numbers in (("in some search", once), ("in all, and the fix passes", always)):
        rows.append(["**found**", name, "", *(f"**{n} of {len(bugs)}**" for n in numbers), ""])
    print(table(["release", "bug", "needs", *tools, "fixed release"], rows))
    return int(once[0] < len(bugs))


if __name__ == "__main__":
    sys.exit(main())
