"""`HostPacket`: a pickle whose large buffers travel out of band, and are not copied into it.

Protocol 5 offers this only to objects that ask for it, such as arrays, and not to `bytes` and
`bytearray`. But a pickler passes a large `bytes` or `bytearray` to `write` unchanged, directly
after the opcode that announces it. `PacketWriter` replaces that opcode with the one for a buffer
out of band. If a pickler writes in another way, the value stays in band: that is slower, but still
correct.

The trick can go once pickle offers `bytes` and `bytearray` to `buffer_callback`. It relies on the
behavior of `_Framer.write_large_bytes`:
https://github.com/python/cpython/blob/v3.14.8/Lib/pickle.py

Invariant: changing a value does not affect a packet made from it, unless `borrows` was set.

Rejected: persistent ids, which cost a call of Python code for each number of a long list.
"""

import io
import pickle
from collections.abc import Iterator
from typing import Any, Final, final

from effactor_interpreters.runtime.state.hosts import Buffer, HostPacket

PROTOCOL: Final = 5

LARGE_BUFFER_SIZE: Final = 256 << 10
"""Buffers of at least this many bytes are sent separately instead of being copied into the pickle.
The chunks in which a pickler writes ordinary data are always smaller than this.
"""

PIECE_SIZE: Final = 1 << 20
"""How many bytes of a buffer we copy at a time. Each copy holds the GIL."""


@final
class PacketWriter:
    """A file-like object for `pickle.Pickler` that keeps large buffers out of band.

    Pass its `buffer_callback` method to the pickler as well.
    """

    def __init__(self, *, borrows: bool) -> None:
        """If *borrows* is true, mutable buffers are not copied, so they must not be changed."""
        self._borrows = borrows
        self._chunks: list[bytes] = []
        self._buffers: list[Buffer] = []

    def write(self, chunk: Buffer, /) -> None:
        if isinstance(chunk, pickle.PickleBuffer):
            self._chunks.append(bytes(chunk.raw()))
        elif (
            len(chunk) >= LARGE_BUFFER_SIZE
            and self._chunks
            and self._chunks[-1].endswith(_opcode_of(chunk))
        ):
            before = self._chunks[-1].removesuffix(_opcode_of(chunk))
            self._chunks[-1] = before + pickle.NEXT_BUFFER
            self._keep(chunk)
        else:
            self._chunks.append(bytes(chunk))

    def buffer_callback(self, buffer: pickle.PickleBuffer) -> bool:
        """Keep a large buffer out of band. Return True for a small buffer, to pickle it inline."""
        if buffer.raw().nbytes < LARGE_BUFFER_SIZE:
            return True
        self._keep(buffer)
        return False

    def _keep(self, buffer: Buffer) -> None:
        # Skip the copy only if we may borrow buffers, or if this is immutable `bytes`. A read-only
        # array is not safe, because it may be a view of a mutable array.
        if self._borrows or isinstance(buffer, bytes):
            self._buffers.append(buffer)
        else:
            self._buffers.append(copy_of(buffer))

    def packet(self) -> HostPacket:
        return HostPacket(b"".join(self._chunks), self._buffers)


def _opcode_of(value: bytes | bytearray) -> bytes:
    """Return the opcode and length that a pickler writes before the bytes of a large *value*."""
    size = len(value)
    if isinstance(value, bytearray):
        return pickle.BYTEARRAY8 + size.to_bytes(8, "little")
    if size < 1 << 32:
        return pickle.BINBYTES + size.to_bytes(4, "little")
    return pickle.BINBYTES8 + size.to_bytes(8, "little")


def pack(packets: object) -> HostPacket:
    """Pickle a structure that contains packets into one packet, without copying their buffers."""
    writer = PacketWriter(borrows=True)
    pickle.Pickler(writer, PROTOCOL, buffer_callback=writer.buffer_callback).dump(packets)
    return writer.packet()


def unpack(packet: HostPacket) -> Any:
    """Unpickle a packet. The result shares the packet's buffers instead of copying them."""
    return pickle.loads(packet.data, buffers=packet.buffers)  # noqa: S301 - the ends trust each other


def view_of(buffer: Buffer) -> memoryview:
    """Return a flat view of the buffer's bytes."""
    return pickle.PickleBuffer(buffer).raw()


def copy_of(buffer: Buffer) -> bytes | bytearray:
    """Copy a buffer into `bytes` if it is read-only, otherwise into a `bytearray`."""
    view = view_of(buffer)
    return bytes(view) if view.readonly else bytearray(view)


def pieces_of(view: memoryview) -> Iterator[memoryview]:
    """Split a buffer without copying it."""
    for start in range(0, view.nbytes, PIECE_SIZE):
        yield view[start : start + PIECE_SIZE]


@final
class ArrivingBuffer:
    """Reassembles a large buffer from its pieces.

    The buffer grows piece by piece, so that no single call has to initialize all of its memory.
    """

    def __init__(self, size: int, *, is_readonly: bool) -> None:
        self.missing: int = size
        # `BytesIO` is the only way to fill a `bytes` object without a copy at the end.
        self._content: io.BytesIO | bytearray = io.BytesIO() if is_readonly else bytearray()

    def add(self, piece: bytes) -> None:
        if isinstance(self._content, bytearray):
            self._content += piece
        else:
            self._content.write(piece)
        self.missing -= len(piece)

    def result(self) -> bytes | bytearray:
        """Return the complete buffer. Call this only after all pieces have arrived."""
        if isinstance(self._content, bytearray):
            return self._content
        return self._content.getvalue()
