"""The version of this checkout, and the code of earlier commits, which we take from git."""

import io
import os
import subprocess
import tarfile
import tomllib
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).parents[3]
_PROJECT: Final = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
VERSION: Final[str] = _PROJECT["version"]

FORMAT_6: Final = "0cfd336ad"
"""Version 0.1, which defines format 6. Its samples are called "0.1.0"."""
FORMAT_7: Final = "c4f140cba"
"""Version 0.2, which defines format 7. Its samples are called "format-7" and "inboxes"."""
FORMAT_8: Final = "5fc4ec7d8"
"""Version 0.3, which defines format 8. Its samples are called "format-8"."""
OLDEST: Final = "d51329ad0"
"""The oldest commit whose stores still open. Its samples have its name."""
PREVIOUS: Final = FORMAT_8
"""The last commit before the latest change to what we store."""

# In a hook of git, these would send the commands for a scratch repository to the real one.
_OF_GIT_HOOKS: Final = {"GIT_DIR", "GIT_COMMON_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE"}
_CODE: Final = ("effactor", "interpreters", "tests/support", "tests/durable/journals")


def git(repository: Path, *arguments: str) -> bytes:
    variables = {name: text for name, text in os.environ.items() if name not in _OF_GIT_HOOKS}
    command = ["git", *arguments]
    return subprocess.check_output(command, cwd=repository, env=variables)


def code_of(commit: str, parent: Path) -> Path:
    """Return a folder in *parent* with the code of a commit. Unpack it, unless it is there."""
    folder = parent / commit
    if folder.exists():
        return folder
    try:
        packed = git(ROOT, "archive", commit, "pyproject.toml", *_CODE)
    except subprocess.CalledProcessError:
        advice = "use a full clone, or run `git fetch --unshallow`"
        raise LookupError(f"this checkout lacks the commit {commit}; {advice}") from None
    with tarfile.open(fileobj=io.BytesIO(packed)) as archive:
        for member in archive:
            content = archive.extractfile(member) if member.isfile() else None
            if content is not None:
                file = folder / member.name
                file.parent.mkdir(parents=True, exist_ok=True)
                file.write_bytes(content.read())
    return folder


def environment_for(code: Path) -> dict[str, str]:
    """Return the variables with which Python imports effactor and its test helpers from *code*."""
    folders = [code, code / "interpreters", code / "tests/support"]
    return os.environ | {"PYTHONPATH": os.pathsep.join(map(str, folders))}
