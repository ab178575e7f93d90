"""`make release-check` refuses each thing that a maintainer can forget, in a copy of the files."""

import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest
from releases.versions import ROOT, git

pytestmark = pytest.mark.process

PYPROJECT: Final = """
[project]
version = "1.4.0"

[project.urls]
Documentation = "https://docs.effactor.dev"
Repository = "https://code.effactor.dev/effactor"
"""
READY: Final = {
    "pyproject.toml": PYPROJECT,
    "CITATION.cff": "cff-version: 1.2.0\nversion: 1.4.0\n",
    "CHANGELOG.md": "# Changelog\n\n## 1.4 (2031-05-06)\n\n## 1.3 (2031-01-02)\n",
    "README.md": "# effactor\n",
    "docs/start/install.md": "# Install\n\nUse pip.\n",
}


class Repository:
    """A repository of its own, whose commit can be released."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.git("init", "--quiet", "--initial-branch=main")
        for path, text in READY.items():
            self.write(path, text)
        self.commit()

    def git(self, *arguments: str) -> None:
        settings = ["user.name=Ada", "user.email=ada@example.com", f"core.hooksPath={os.devnull}"]
        settings += ["commit.gpgSign=false", "tag.gpgSign=false", "gc.auto=0"]
        git(self.root, *(part for each in settings for part in ("-c", each)), *arguments)

    def write(self, path: str, text: str) -> None:
        file = self.root / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text, encoding="utf-8")

    def commit(self) -> None:
        self.git("add", "--all")
        self.git("commit", "--quiet", "--allow-empty", "--message=A change")

    def replace(self, path: str, old: str, new: str) -> None:
        text = (self.root / path).read_text(encoding="utf-8")
        assert old in text
        self.write(path, text.replace(old, new, 1))

    def problems(self, *tag: str) -> list[str]:
        command = [sys.executable, str(ROOT / ".ci/release.py"), *tag]
        done = subprocess.run(command, cwd=self.root, capture_output=True, text=True, check=False)
        problems = re.findall(r"(?m)^- (.*)", done.stderr)
        assert done.returncode == (1 if problems else 0), done.stderr
        return problems


@pytest.fixture
def repository(tmp_path: Path) -> Repository:
    return Repository(tmp_path)


def test_a_ready_commit_passes_before_and_after_it_is_tagged(repository: Repository) -> None:
    assert repository.problems() == []
    repository.git("tag", "--annotate", "--message", "A release", "v1.4.0")
    assert repository.problems("v1.4.0") == []


@pytest.mark.parametrize(
    ("path", "old", "new", "expected"),
    [
        ("pyproject.toml", "docs.effactor.dev", "effactor.example/docs", "Documentation is the"),
        ("pyproject.toml", "code.effactor.dev", "git.example.com", "Repository is the placeholder"),
        ("pyproject.toml", "1.4.0", "1.4.0.dev0", "1.4.0.dev0 is a development version"),
        ("CITATION.cff", "1.4.0", "1.3.0", "the version is 1.3.0; set it to 1.4.0"),
        ("CHANGELOG.md", "2031-05-06", "not released yet", 'call it "## 1.4 (YYYY-MM-DD)"'),
        ("CHANGELOG.md", "## 1.4 (2031-05-06)", "", 'the first section is "## 1.3 '),
        ("CHANGELOG.md", "## 1.4", "## Next\n\n## 1.4", 'the first section is "## Next"'),
        ("docs/start/install.md", "Use pip.", "It is not on PyPI yet.", "install.md:3: this says"),
        ("README.md", "# effactor", "No release is on PyPI yet.", "README.md:1: this says"),
    ],
)
def test_a_forgotten_step_is_named(
    repository: Repository, path: str, old: str, new: str, expected: str
) -> None:
    repository.replace(path, old, new)
    repository.commit()
    [problem] = repository.problems()
    assert problem.startswith(path)
    assert expected in problem


def test_all_problems_are_listed_at_once(repository: Repository) -> None:
    repository.replace("pyproject.toml", "1.4.0", "1.4.1")
    repository.commit()
    citation, changelog, tag = repository.problems("v1.4.0")
    assert citation.startswith("CITATION.cff")
    assert changelog.startswith("CHANGELOG.md")
    assert changelog.endswith('call it "## 1.4.1 (YYYY-MM-DD)"')
    assert tag == "the tag is v1.4.0, but pyproject.toml has the version 1.4.1; tag it v1.4.1"


def test_a_version_is_not_released_from_a_second_commit(repository: Repository) -> None:
    repository.git("tag", "v1.4.0")
    repository.commit()
    [problem] = repository.problems()
    assert problem.startswith("another commit has the tag v1.4.0")


def test_a_change_that_is_not_committed_is_refused(repository: Repository) -> None:
    repository.replace("README.md", "effactor", "a draft")
    [problem] = repository.problems()
    assert problem.startswith("the files would differ from the commit")
