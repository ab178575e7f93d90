"""Keep the tokens of schedules that failed in a file beside the tests.

One token and the test's name a line, its comment in the line before. The file is meant for
version control, so it contains no dates, and unchanged lines stay as they are.
"""

from __future__ import annotations

import os
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

FOLDER: Final = Path(".effactor") / "regressions"

_HEADER: Final = (
    "# Schedules in which these tests failed. pytest replays them first; keep this file.",
    "# To delete the tokens of fixed tests, run: pytest --effactor-forget-fixed",
)
_COMMENT: Final = 120
_TOKEN: Final = 200


@dataclass(frozen=True, slots=True)
class KeptToken:
    """One kept token.

    Attributes:
        token: The token.
        test: The test's name, such as `TestShop::test_sells[tea]`.
        comment: What went wrong, in one line.
    """

    token: str
    test: str
    comment: str = ""

    @property
    def shown(self) -> str:
        """The token on one line, whatever stands in the file."""
        from effactor._internal.quoting import one_line  # sessions without simulations need it not

        return one_line(self.token, _TOKEN)


def file_of(test_file: Path) -> Path:
    """Say where the tokens of a file of tests are kept."""
    return test_file.parent / FOLDER / f"{test_file.stem}.txt"


def kept(test_file: Path, test: str) -> list[KeptToken]:
    """Read the tokens of one test.

    Raises:
        OSError: If there is a file that cannot be read, or is no text.
    """
    return [
        KeptToken(parts[0], parts[1])
        for line in _lines(file_of(test_file))
        if (parts := _parts(line)) is not None and parts[1] == test
    ]


def change(
    test_file: Path, *, add: Iterable[KeptToken] = (), drop: Sequence[KeptToken] = ()
) -> None:
    """Rewrite the file atomically.

    A file that would hold no token any more is removed.

    Raises:
        OSError: If it cannot be read or written, or is no text.
    """
    file = file_of(test_file)
    before = _lines(file)
    gone = {(entry.token, entry.test) for entry in drop}
    lines: list[str] = []
    for line in before:
        if _parts(line) in gone:
            while lines and lines[-1].startswith("#") and lines[-1] not in _HEADER:
                lines.pop()
        else:
            lines.append(line)
    there = {_parts(line) for line in lines}
    for entry in add:
        if (entry.token, entry.test) not in there:
            there.add((entry.token, entry.test))
            if not lines:
                lines += _HEADER
            said = " ".join(entry.comment.split())[:_COMMENT]
            if said:
                lines.append(f"# {said}")
            lines.append(f"{entry.token} {entry.test}")
    if lines == before:
        return
    if any(_parts(line) for line in lines):
        _write(file, "".join(f"{line}\n" for line in lines))
    else:
        file.unlink(missing_ok=True)


def _lines(file: Path) -> list[str]:
    try:
        with file.open(encoding="utf-8-sig") as lines:
            return [line.removesuffix("\n") for line in lines]
    except FileNotFoundError:
        return []
    except UnicodeDecodeError:
        raise OSError(f"{file} is not a text file in UTF-8") from None


def _parts(line: str) -> tuple[str, str] | None:
    """Split a line into token and test; None for a comment or an empty line."""
    text = line.strip()
    if not text or text.startswith("#"):
        return None
    token, _, test = text.partition(" ")
    return token, test.strip()


def _write(file: Path, text: str) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    handle, name = tempfile.mkstemp(dir=file.parent, prefix=file.stem, suffix=".tmp")
    try:
        # The message of an error may have half a character of UTF-16.
        with os.fdopen(handle, "w", -1, "utf-8", "backslashreplace", "\n") as new:
            new.write(text)
        Path(name).replace(file)
    except BaseException:
        Path(name).unlink(missing_ok=True)
        raise
