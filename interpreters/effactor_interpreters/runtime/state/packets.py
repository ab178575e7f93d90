"""`LinkPacket`: a pickle whose large buffers travel out of band, and are not copied into it.

Protocol 5 offers this only to objects that ask for it, such as arrays, and not to `bytes` and
`bytearray`. But a pickler hands a large one to `write` as it is, directly after the opcode that
announces it. `PacketWriter` replaces that opcode with the one for a buffer out of band. If a
pickler writes in another way, the value stays in band: that is slower, and still right.

Invariant: a packet does not change with the value that it was made from, unless it borrows.

Rejected: persistent ids, which cost a call of Python code for each number of a long list.
"""

from __future__ import annotations

import io
import pickle
from typing import TYPE_CHECKING, Any, Final, final

from effactor_interpreters.runtime.state.hosts import Buffer, LinkPacket

if TYPE_CHECKING:
    from collections.abc import Iterator

PROTOCOL: Final = 5

LARGE: Final = 256 << 10
"""Bytes from which a buffer travels out of band. The frames of a pickle are smaller."""

PIECE: Final = 1 << 20
"""Bytes of a buffer that are copied in one step, which holds the GIL."""


@final
class PacketWriter:
    """The file of a pickler. `buffer_callback` is for the pickler's option of that name."""

    def __init__(self, *, borrows: bool) -> None:
        """If it *borrows*, it does not copy mutable buffers; nobody may change them then."""
        self._borrows = borrows
        self._chunks: list[bytes] = []
        self._buffers: list[Buffer] = []

    def write(self, chunk: Buffer, /) -> None:
        """Take the next part of the pickle."""
        if isinstance(chunk, pickle.PickleBuffer):
            self._chunks.append(bytes(chunk.raw()))
        elif len(chunk) >= LARGE and self._chunks and self._chunks[-1].endswith(_opcode_of(chunk)):
            before = self._chunks[-1].removesuffix(_opcode_of(chunk))
            self._chunks[-1] = before + pickle.NEXT_BUFFER
            self._keep(chunk)
        else:
            self._chunks.append(bytes(chunk))

    def buffer_callback(self, buffer: pickle.PickleBuffer) -> bool:
        """Take the buffer of an object such as an array; return whether it stays in band."""
        if buffer.raw().nbytes < LARGE:
            return True
        self._keep(buffer)
        return False

    def _keep(self, buffer: Buffer) -> None:
        # A read-only array is no exception: it may be a view of one that changes.
        if self._borrows or isinstance(buffer, bytes):
            self._buffers.append(buffer)
        else:
            self._buffers.append(copy_of(buffer))

    def packet(self) -> LinkPacket:
        """Return what was written."""
        return LinkPacket(b"".join(self._chunks), self._buffers)


def _opcode_of(value: bytes | bytearray) -> bytes:
    """Return what a pickler writes before the content of a large value."""
    size = len(value)
    if isinstance(value, bytearray):
        return pickle.BYTEARRAY8 + size.to_bytes(8, "little")
    if size < 1 << 32:
        return pickle.BINBYTES + size.to_bytes(4, "little")
    return pickle.BINBYTES8 + size.to_bytes(8, "little")


def pack(packets: object) -> LinkPacket:
    """Make one packet of plain data that contains other packets. It borrows their buffers."""
    writer = PacketWriter(borrows=True)
    pickle.Pickler(writer, PROTOCOL, buffer_callback=writer.buffer_callback).dump(packets)
    return writer.packet()


def unpack(packet: LinkPacket) -> Any:
    """Return the value of a packet, which uses the buffers of the packet without a copy."""
    return pickle.loads(packet.data, buffers=packet.buffers)  # noqa: S301 - the ends trust each other


def view_of(buffer: Buffer) -> memoryview:
    """Return the bytes of a buffer, whatever its shape is."""
    return pickle.PickleBuffer(buffer).raw()


def copy_of(buffer: Buffer) -> bytes | bytearray:
    """Return a buffer as it would arrive at the other end."""
    view = view_of(buffer)
    return bytes(view) if view.readonly else bytearray(view)


def pieces_of(view: memoryview) -> Iterator[memoryview]:
    """Split a buffer without copying it."""
    for start in range(0, view.nbytes, PIECE):
        yield view[start : start + PIECE]


@final
class ArrivingBuffer:
    """Joins the pieces of a buffer. It grows with them, so no step touches all of its memory."""

    def __init__(self, size: int, *, is_readonly: bool) -> None:
        self.missing: int = size
        # `BytesIO` is the only way to fill a `bytes` object without a copy at the end.
        self._content: io.BytesIO | bytearray = io.BytesIO() if is_readonly else bytearray()

    def add(self, piece: bytes) -> None:
        """Take the next piece."""
        if isinstance(self._content, bytearray):
            self._content += piece
        else:
            self._content.write(piece)
        self.missing -= len(piece)

    def result(self) -> bytes | bytearray:
        """Return the buffer, when nothing is missing."""
        if isinstance(self._content, bytearray):
            return self._content
        return self._content.getvalue()
