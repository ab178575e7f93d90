"""`ServerSentEvents`: read server-sent events, as the HTML standard defines them.

httpx-sse does not bound what it keeps, and takes a byte order mark for a part of the first line.
"""

from __future__ import annotations

from codecs import BOM_UTF8
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator


class ServerSentEvents:
    """Takes the bytes of a stream in chunks of any size, and returns the data of its events."""

    def __init__(self) -> None:
        self._line: bytearray = bytearray()  # what has come of the line that has not ended
        self._data: bytearray = bytearray()  # of the event that has not ended
        self._is_new: bool = True
        self._is_after_return: bool = False

    @property
    def pending(self) -> int:
        """How many bytes are kept of the event that has not ended."""
        return len(self._line) + len(self._data)

    def feed(self, chunk: bytes) -> Iterator[str]:
        """Take more of the stream.

        Args:
            chunk: The next bytes.
        """
        if self._is_after_return:
            chunk = chunk.removeprefix(b"\n")  # the second half of the end of a line
        self._is_after_return = chunk.endswith(b"\r")
        # Only the chunk is searched: a long line in many chunks must not take quadratic time.
        *lines, rest = chunk.replace(b"\r\n", b"\n").replace(b"\r", b"\n").split(b"\n")
        if lines:
            lines[0] = bytes(self._line) + lines[0]
            self._line.clear()
            if self._is_new:
                lines[0] = lines[0].removeprefix(BOM_UTF8)
                self._is_new = False
        self._line += rest
        for line in lines:
            if line:
                field, _, value = line.partition(b":")
                if field == b"data":
                    self._data += value.removeprefix(b" ") + b"\n"
            elif self._data:
                yield self._data[:-1].decode(errors="replace")
                self._data.clear()
