"""Save the replay tokens of failed schedules in a file next to the tests.

Each line holds a token and a test name, and the line above it holds a comment. The file is meant
for version control, so it contains no dates, and unchanged lines stay as they are.

If a saved token has another format, pytest prints a note, and explores as usual.
`--effactor-forget-fixed` never deletes a token of a later format.
"""

import os
import tempfile
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

FOLDER: Final = Path(".effactor") / "regressions"

_HEADER: Final = (
    "# Schedules in which these tests failed. pytest replays them first; keep this file.",
    "# To delete the tokens of fixed tests, run: pytest --effactor-forget-fixed",
)
_COMMENT: Final = 120
_TOKEN: Final = 200


@dataclass(frozen=True, slots=True)
class SavedToken:
    """A replay token that was saved because a test failed with it.

    Attributes:
        test: The test's name, such as `TestShop::test_sells[tea]`.
        comment: A one-line description of the failure.
    """

    token: str
    test: str
    comment: str = ""

    @property
    def shown(self) -> str:
        """The token for use in messages, shortened to one line in case the file is corrupt."""
        # Imported lazily, because pytest sessions without simulations do not need it.
        from effactor._internal.quoting import one_line

        return one_line(self.token, _TOKEN)


def file_of(test_file: Path) -> Path:
    """Return the path of the file that stores the replay tokens for *test_file*."""
    return test_file.parent / FOLDER / f"{test_file.stem}.txt"


def saved_tokens(test_file: Path, test: str) -> list[SavedToken]:
    """Return the saved replay tokens of one test.

    Raises:
        OSError: If the token file exists but cannot be read, or is not UTF-8 text.
    """
    return [
        SavedToken(parts[0], parts[1])
        for line in _lines(file_of(test_file))
        if (parts := _parts(line)) is not None and parts[1] == test
    ]


def change(
    test_file: Path, *, add: Iterable[SavedToken] = (), drop: Sequence[SavedToken] = ()
) -> None:
    """Add and remove saved tokens, replacing the token file atomically.

    If no token remains, the file is deleted.

    Raises:
        OSError: If the file cannot be read or written, or is not UTF-8 text.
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
    """Split a line into the token and the test name. Return None for a comment or a blank line."""
    text = line.strip()
    if not text or text.startswith("#"):
        return None
    token, _, test = text.partition(" ")
    return token, test.strip()


def _write(file: Path, text: str) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    handle, name = tempfile.mkstemp(dir=file.parent, prefix=file.stem, suffix=".tmp")
    try:
        # Use "backslashreplace", because an error message may contain a lone surrogate, which UTF-8
        # cannot encode.
        with os.fdopen(handle, "w", -1, "utf-8", "backslashreplace", "\n") as new:
            new.write(text)
        Path(name).replace(file)
    except BaseException:
        Path(name).unlink(missing_ok=True)
        raise
