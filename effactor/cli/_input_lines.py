"""`InputLines`: read the file that is passed to `effactor run --input`."""

import sys
from collections.abc import Iterator
from io import TextIOWrapper
from pathlib import Path
from typing import BinaryIO

from effactor.cli._console import (
    WrongInput,
)
from effactor.cli._targets import suggest


class InputLines:
    """The lines of an input file, without line endings. Supports `len` and repeated iteration.

    A line may end with LF, CRLF or CR. A regular file is read again for each iteration, so it
    need not fit into memory.
    """

    def __init__(self, path: str) -> None:
        """Read the input once, to count its lines and check that it is valid UTF-8.

        Args:
            path: A file name, or `-` for standard input.
        """
        self._path = path
        self._lines_in_memory: list[str] | None = None
        try:
            if path == "-":
                if sys.stdin is None:  # the shell has closed stdin, as in `effactor ... <&-`
                    raise WrongInput("cannot read -: the standard input is closed")
                self._lines_in_memory = list(_decoded(path, sys.stdin.buffer))
            elif not Path(path).is_file():
                # Keep the lines in memory, because a pipe can be read only once.
                self._lines_in_memory = list(self._read())
            self._count = sum(1 for _ in self)
        except FileNotFoundError:
            neighbors = [file.name for file in Path(path).parent.glob("*")]
            suggestion = suggest(Path(path).name, neighbors)
            raise WrongInput(f"there is no file {path}{suggestion}") from None
        except OSError as error:
            raise WrongInput(f"cannot read {path}: {error.strerror}") from None

    def __len__(self) -> int:
        return self._count

    def __iter__(self) -> Iterator[str]:
        return self._read() if self._lines_in_memory is None else iter(self._lines_in_memory)

    def _read(self) -> Iterator[str]:
        with Path(self._path).open("rb") as file:
            yield from _decoded(self._path, file)


def _decoded(path: str, file: BinaryIO) -> Iterator[str]:
    # With "strict", an error would not tell the line, because a whole block is decoded at once.
    lines = TextIOWrapper(file, encoding="utf-8-sig", errors="surrogateescape")
    try:
        for number, line in enumerate(lines, 1):
            try:
                line.encode()
            except UnicodeEncodeError as error:
                byte = len(line[: error.start].encode()) + 1
                raise WrongInput(
                    f"{path}, line {number}: not UTF-8 (byte {byte}); save the file as UTF-8"
                ) from None
            if "\0" in line:  # UTF-16 without a byte order mark is often valid UTF-8
                raise WrongInput(
                    f"{path}, line {number}: has a NUL byte, as UTF-16 does; save the file as UTF-8"
                )
            yield line.removesuffix("\n")
    finally:
        lines.detach()  # otherwise it would close the file, which may be the standard input
