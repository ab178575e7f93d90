"""Print the parts of the gate that the arguments of .ci/run choose, in one line.

    python tests/support/chosen_parts.py [PART... | --changed [COMMIT]]

It runs before any set-up, so it imports only the standard library. parts.py has the table.
"""

import re
import subprocess
import sys
from argparse import ArgumentParser
from functools import cache
from pathlib import Path, PurePosixPath
from typing import Final

from parts import GATE, NEEDED_BY, parts_of_file

ROOT: Final = Path(__file__).parents[2]


def _git(*arguments: str) -> str:
    command = ["git", *arguments]
    return subprocess.check_output(command, cwd=ROOT, encoding="utf-8", errors="surrogateescape")


def changed_paths(commit: str) -> list[str]:
    """List the untracked files, and those changed since this branch has left *commit*."""
    base = _git("merge-base", "--end-of-options", commit, "HEAD").strip()
    # A file that has moved needs the parts of both places.
    tracked = _git("diff", "--name-only", "--no-renames", "-z", base, "--")
    untracked = _git("ls-files", "--others", "--exclude-standard", "-z")
    return [path for path in (tracked + untracked).split("\0") if path]


@cache
def _code_of_tests() -> dict[str, str]:
    files = (ROOT / "tests").rglob("*.py")
    return {file.relative_to(ROOT).as_posix(): file.read_text("utf-8", "replace") for file in files}


def _users_of(path: PurePosixPath) -> list[str]:
    """List the modules in tests/ that import this module, or read this page."""
    if path.suffix == ".md":
        use = re.compile(rf'{re.escape(path.name)}"')
    else:
        stem = re.escape(path.stem)
        use = re.compile(rf'(?:from|import) [\w., ]*\b{stem}\b|"\w[\w.]*\.{stem}"')
    return [
        user for user, code in _code_of_tests().items() if path.stem in code and use.search(code)
    ]


def _parts_of_test_module(path: str) -> set[str]:
    """Name the parts of a module in tests/, and of all modules that import it in any way."""
    modules = [path]
    for module in modules:  # the list grows
        if module.startswith("tests/support/"):
            return set(GATE)
        modules.extend(user for user in _users_of(PurePosixPath(module)) if user not in modules)
    return {part for module in modules for part in parts_of_file(module)}


def _parts_of_path(path: PurePosixPath) -> set[str]:
    if path.is_relative_to("tests") and path.suffix == ".py":
        return _parts_of_test_module(str(path))
    entries = [entry for entry in NEEDED_BY if path.is_relative_to(entry)]
    if not entries:
        return set(GATE)
    parts: set[str] = set(NEEDED_BY[max(entries, key=len)])
    if path.suffix == ".md":
        parts.update(part for reader in _users_of(path) for part in parts_of_file(reader))
    return parts


def parts_needed_by(paths: list[str]) -> set[str]:
    """Name the parts that a change of these paths needs, from the root of the repository."""
    parts: set[str] = set()
    for path in paths:
        parts |= {"check", *_parts_of_path(PurePosixPath(path))}
        if parts == set(GATE):
            break
    return parts


def _chosen_parts() -> set[str]:
    parser = ArgumentParser(".ci/run", description="Run the gate; without arguments, all of it.")
    parser.add_argument("parts", nargs="*", metavar="PART", help=", ".join(GATE))
    parser.add_argument(
        "--changed",
        nargs="?",
        const="@{upstream}",
        metavar="COMMIT",
        help="run the parts that your changes need: the uncommitted ones, and the commits that "
        "COMMIT lacks (default: the upstream of this branch)",
    )
    options = parser.parse_args()
    for part in options.parts:
        if part not in GATE:
            parser.error(
                f"the gate has no part {part!r}: name some of {', '.join(GATE)}; "
                "or none, to run all"
            )
    if options.changed is None:
        return set(options.parts or GATE)
    try:
        return set(options.parts) | parts_needed_by(changed_paths(options.changed))
    except subprocess.CalledProcessError:
        parser.error(
            f"git cannot compare with {options.changed!r}: name a commit, as in `--changed main`, "
            "or `--changed HEAD` for only the uncommitted changes"
        )


if __name__ == "__main__":
    chosen = _chosen_parts()
    sys.stdout.write(" ".join(part for part in GATE if part in chosen) + "\n")
