"""The version of a checkout, and its published versions, which are the tags such as `v0.1.0`.

The journals in tests/durable/journals are named after the release that the version leads to. So
0.2.0.dev0 writes the journals "0.2.0", and the release commit changes none of them.

Invariants:

* A version without ".dev" belongs to one commit: the one with its tag, or until that tag exists,
  the one that has set the version. So the release commit passes the gate before it is tagged.
* A missing tag never lets a check pass. If a checkout may lack tags, we raise `UnknownHistory`.
"""

from __future__ import annotations

import io
import os
import re
import subprocess
import tarfile
import tomllib
from pathlib import Path, PurePosixPath
from typing import Final

from effactor_interpreters.storage.schema import changes_in

ROOT: Final = Path(__file__).parents[3]
JOURNALS: Final = "tests/durable/journals"
MIGRATIONS: Final = "interpreters/effactor_interpreters/storage/migrations"

_NUMBERS: Final = r"\d+\.\d+\.\d+"
_BEFORE_ALL_RELEASES: Final = "0.1.0.dev0"
# In a hook of git, these would send the commands for a scratch repository to the real one.
_OF_GIT_HOOKS: Final = {"GIT_DIR", "GIT_COMMON_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE"}
_FETCH: Final = "use a full clone with its tags, or run `git fetch --unshallow --tags`"
_SET_NEXT: Final = "set the next development version in pyproject.toml and CITATION.cff"


class UnknownHistory(Exception):
    """A checkout lacks the commits or tags that would tell what was published."""


def _version_in(pyproject: str) -> str:
    return str(tomllib.loads(pyproject)["project"]["version"])


def _numbers_of(release: str) -> list[int]:
    return [int(number) for number in release.split(".")]


class Checkout:
    """A working tree of effactor: this one, or the scratch repository of a test.

    Attributes:
        version: From pyproject.toml. The installed metadata is stale until the next set-up.
        release: The version without its suffix ".dev0".
    """

    def __init__(self, root: Path) -> None:
        self.root = root
        self.version = _version_in((root / "pyproject.toml").read_text(encoding="utf-8"))
        if not re.fullmatch(rf"{_NUMBERS}(\.dev\d+)?", self.version):
            raise ValueError(f"the version must be like 0.2.0 or 0.2.0.dev0, got {self.version!r}")
        self.release = self.version.partition(".dev")[0]

    def git(self, *arguments: str) -> str:
        return self._git_bytes(*arguments).decode()

    def _git_bytes(self, *arguments: str) -> bytes:
        command = ["git", *arguments]
        variables = {name: text for name, text in os.environ.items() if name not in _OF_GIT_HOOKS}
        return subprocess.check_output(command, cwd=self.root, env=variables)

    @property
    def _has_git(self) -> bool:
        # Do not ask git, which would find the repository of a packager around an unpacked sdist.
        return (self.root / ".git").exists()

    @property
    def _is_sdist(self) -> bool:
        """Whether this is an unpacked sdist. The gate has checked the commit that it came from."""
        metadata = self.root / "PKG-INFO"
        if self._has_git or not metadata.exists():
            return False
        return f"\nVersion: {self.version}\n" in metadata.read_text(encoding="utf-8")

    def published(self) -> list[str]:
        """List the versions that have a tag, up to this checkout's release, the oldest first."""
        if self._is_sdist:
            return []
        is_complete = self._has_git and "false" in self.git("rev-parse", "--is-shallow-repository")
        if not is_complete and self.version != _BEFORE_ALL_RELEASES:
            raise UnknownHistory(f"this checkout lacks the history of the repository; {_FETCH}")
        tags = self.git("tag", "--list") if self._has_git else ""
        tagged: list[str] = re.findall(rf"(?m)^v({_NUMBERS})$", tags)
        own = _numbers_of(self.release)
        published = sorted((each for each in tagged if _numbers_of(each) <= own), key=_numbers_of)
        self._check_that_no_tag_is_missing(published)
        return published

    def _check_that_no_tag_is_missing(self, published: list[str]) -> None:
        """Notice a clone that has all commits but not all tags, as after `git clone --no-tags`."""
        with_journals = {path.stem for path in (self.root / JOURNALS).glob("*.sql")}
        untagged = sorted(with_journals - {*published, self.release})
        if untagged:
            raise UnknownHistory(
                f"{JOURNALS} has the version {untagged[0]}, which is not an earlier tag; "
                f"{_FETCH}, or rename its journals to {self.release} if it was never released"
            )
        if not published and not _BEFORE_ALL_RELEASES.startswith(f"{self.release}."):
            raise UnknownHistory(f"no tag precedes the version {self.version}; {_FETCH}")

    def previous_release(self) -> str | None:
        """Return the latest published version before this checkout's release, if there is one."""
        earlier = [each for each in self.published() if each != self.release]
        return earlier[-1] if earlier else None

    def why_version_is_wrong(self) -> str:
        """Return "" if this commit may have its version."""
        is_published = self.release in self.published()
        if self.version != self.release:
            return f"{self.release} is published; {_SET_NEXT}" if is_published else ""
        if self._is_sdist:
            return ""
        tag = f"v{self.release}"
        if is_published:
            is_at_tag = tag in self.git("tag", "--points-at", "HEAD").split()
            return "" if is_at_tag else f"this commit is not {tag}; {_SET_NEXT}"
        # In a pull request, the hosted CI tests a merge whose first parent is the main branch.
        is_old = all(self._version_at(commit) == self.version for commit in ("HEAD", "HEAD^"))
        if is_old:
            return (
                f"an earlier commit has set the version {self.version}, and there is no tag {tag}; "
                "fetch the tags, or set that version in the last commit before the release"
            )
        return ""

    def _version_at(self, commit: str) -> str:
        return _version_in(self.git("show", f"{commit}:pyproject.toml"))

    def why_journals_are_final(self) -> str:
        """Return "" if the journals of this checkout's release may be written again."""
        if self.version == self.release:
            return f"{self.version} is not a development version; {_SET_NEXT}"
        if self.release in self.published():
            return f"{self.release} is published; {_SET_NEXT}"
        return ""

    def changed_journals(self) -> list[str]:
        """List the journal files of published versions that differ from their tag."""
        changed: list[str] = []
        for release in self.published():
            paths = [f"{JOURNALS}/{release}{suffix}" for suffix in ("/", ".sql", ".json")]
            changed += self.git("diff", "--name-only", f"v{release}", "--", *paths).splitlines()
            changed += self.git("ls-files", "--others", "--exclude-standard", *paths).splitlines()
        return changed

    def changed_migrations(self) -> list[str]:
        """List the migrations whose statements differ from those at a tag. Comments may differ."""
        changed: set[str] = set()
        for release in self.published():
            tag = f"v{release}"
            for path in self.git("ls-tree", "--name-only", tag, f"{MIGRATIONS}/").splitlines():
                name = PurePosixPath(path).name
                file = self.root / path
                today = file.read_text(encoding="utf-8") if file.exists() else ""
                released = self.git("show", f"{tag}:{path}")
                if changes_in({name: today}) != changes_in({name: released}):
                    changed.add(name)
        return sorted(changed)

    def install(self, release: str, folder: Path) -> None:
        """Install a published version into *folder*, for use with `PYTHONPATH`.

        We unpack the tag and write its metadata. A build would need the network, for the build
        backend of that time.
        """
        with tarfile.open(fileobj=io.BytesIO(self._git_bytes("archive", f"v{release}"))) as archive:
            for member in archive:
                content = archive.extractfile(member) if member.isfile() else None
                if content is not None:
                    file = folder / member.name
                    file.parent.mkdir(parents=True, exist_ok=True)
                    file.write_bytes(content.read())
        metadata = folder / f"effactor-{release}.dist-info/METADATA"
        metadata.parent.mkdir()
        metadata.write_text(f"Name: effactor\nVersion: {release}\n", encoding="utf-8")


class ScratchRepository:
    """A new git repository in a temporary folder, in which a test may publish versions."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.set_version(_BEFORE_ALL_RELEASES)
        self.git("init", "--quiet", "--initial-branch=main")

    @property
    def checkout(self) -> Checkout:
        return Checkout(self.root)

    def git(self, *arguments: str) -> None:
        settings = ["user.name=Ada", "user.email=ada@example.com", f"core.hooksPath={os.devnull}"]
        settings += ["commit.gpgSign=false", "tag.gpgSign=false", "gc.auto=0"]
        self.checkout.git(*(part for each in settings for part in ("-c", each)), *arguments)

    def write(self, path: str, text: str) -> None:
        file = self.root / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text, encoding="utf-8")

    def set_version(self, version: str) -> None:
        self.write("pyproject.toml", f'[project]\nversion = "{version}"\n')

    def commit(self, version: str | None = None) -> None:
        if version is not None:
            self.set_version(version)
        self.git("add", "--all")
        self.git("commit", "--quiet", "--allow-empty", "--message=A change")

    def publish(self, release: str) -> None:
        self.commit(release)
        self.git("tag", "--annotate", "--message=A release", f"v{release}")


VERSION: Final = Checkout(ROOT).version
RELEASE: Final = Checkout(ROOT).release
