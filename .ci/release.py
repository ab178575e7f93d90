"""Refuse to publish a commit whose addresses, versions or documents are not ready.

    python .ci/release.py [TAG]

`make release-check` calls it in the root of the repository, before it builds the files. Without a
tag it checks the commit that is about to be tagged. It lists all problems at once, because a
published file can never be changed.
"""

# ruff: noqa: S603, S607 - it starts git

import re
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from pathlib import Path

from packaging.version import Version
from ruamel.yaml import YAML

from effactor_interpreters.testing.addresses import is_placeholder

# Until effactor is first published, the pages on installing it say so with these words.
NOT_PUBLISHED = "on PyPI yet"


def git(*arguments: str) -> str:
    """Return the output of a command of git."""
    done = subprocess.run(["git", *arguments], stdout=subprocess.PIPE, text=True, check=True)
    return done.stdout.strip()


def read(path: str) -> str:
    """Return the text of a file."""
    return Path(path).read_text(encoding="utf-8")


def problems_of_addresses(addresses: dict[str, str]) -> Iterator[str]:
    """Name each address that is still a placeholder."""
    for label, address in addresses.items():
        if is_placeholder(address):
            yield f"pyproject.toml: {label} is the placeholder {address}; set the public address"


def problems_of_versions(version: str) -> Iterator[str]:
    """Name each file that does not state this version as released."""
    if Version(version).is_devrelease:
        yield f"pyproject.toml: {version} is a development version; set the version of the release"
        return
    cited = str(YAML(typ="safe").load(read("CITATION.cff"))["version"])
    if cited != version:
        yield f"CITATION.cff: the version is {cited}; set it to {version}, as in pyproject.toml"
    headings = re.findall(r"(?m)^## .*", read("CHANGELOG.md"))
    newest = headings[0] if headings else ""
    name = version.removesuffix(".0")  # the manual calls 0.3.0 "version 0.3"
    if not re.fullmatch(rf"## {re.escape(name)} \(\d{{4}}-\d\d-\d\d\)", newest):
        yield f'CHANGELOG.md: the first section is "{newest}"; call it "## {name} (YYYY-MM-DD)"'


def problems_of_tag(version: str, tag: str | None) -> Iterator[str]:
    """Check that the given tag is that of this version, and that no other commit has that tag."""
    expected = f"v{version}"
    if tag is not None and tag != expected:
        yield f"the tag is {tag}, but pyproject.toml has the version {version}; tag it {expected}"
    if git("tag", "--list", expected) != git("tag", "--list", expected, "--points-at", "HEAD"):
        yield f"another commit has the tag {expected}; a version is published once, so raise it"


def problems_of_pages() -> Iterator[str]:
    """Name each line which says that effactor is not on PyPI."""
    for path in git("ls-files", "README.md", "docs/*.md").splitlines():
        for number, line in enumerate(read(path).splitlines(), 1):
            if NOT_PUBLISHED in line:
                yield f'{path}:{number}: this says "not on PyPI"; delete that paragraph'


def problems_of_release(tag: str | None) -> Iterator[str]:
    """Name everything that keeps the current commit from being published."""
    project = tomllib.loads(read("pyproject.toml"))["project"]
    yield from problems_of_addresses(project["urls"])
    yield from problems_of_versions(project["version"])
    yield from problems_of_tag(project["version"], tag)
    yield from problems_of_pages()
    if changes := git("status", "--short"):
        yield f"the files would differ from the commit; commit or remove these changes:\n{changes}"


if __name__ == "__main__":
    problems = list(problems_of_release(sys.argv[1] if sys.argv[1:] else None))
    if problems:
        sys.exit("\n".join(["this commit cannot be released:", *(f"- {it}" for it in problems)]))
