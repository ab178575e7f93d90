"""A correct journal service, in several styles. It knows nothing of effactor.

Each writer appends its numbered entries to a server's journal, and repeats a request until it is
answered. The server stores an entry only if it is the writer's next, so each is stored once.

The servers rely on what a real crash guarantees. They read the journal only at their start, so a
surviving task or thread of an earlier incarnation would store an entry twice. They bind a fixed
port, and they wait inside a transaction or a lock. They catch only errors of the network.
"""

import asyncio
import socket
import sqlite3
import ssl
import threading
import time
from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import closing, suppress
from pathlib import Path
from typing import Any, Final, NamedTuple

ADDRESS: Final = ("127.0.0.1", 7000)
ENTRIES: Final = 2
_TIMEOUT: Final = 3.0  # seconds, like the next two
_BACKOFF: Final = 1.0
_WRITING: Final = 0.2

_PEM: Final = Path(__file__).with_name("localhost.pem")
_SERVER_TLS: Final = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
_SERVER_TLS.load_cert_chain(_PEM)
_CLIENT_TLS: Final = ssl.create_default_context(cafile=_PEM)


class Entry(NamedTuple):
    writer: str
    number: int

    def encode(self) -> bytes:
        return f"{self.writer} {self.number}\n".encode()

    @classmethod
    def decode(cls, line: bytes) -> Entry:
        writer, number = line.decode().split()
        return cls(writer, int(number))


class Disk:
    """What survives the server's crash. *journal* has the entries that are stored for good."""

    def __init__(self, database: Path) -> None:
        self.database = database
        self.journal: list[Entry] = []


class _Journal:
    """A journal in the disk's list."""

    def __init__(self, disk: Disk) -> None:
        self._disk = disk
        self._lengths = Counter(entry.writer for entry in disk.journal)

    def begin(self, entry: Entry) -> bool:
        """Begin to store the entry, and return True, if it is its writer's next."""
        return entry.number == self._lengths[entry.writer] + 1

    def commit(self, entry: Entry) -> None:
        self._lengths[entry.writer] += 1
        self._disk.journal.append(entry)


class _SqliteJournal(_Journal):
    """A journal in SQLite. An entry or a lock that a crash left behind would make `begin` fail."""

    def __init__(self, disk: Disk) -> None:
        super().__init__(disk)
        self._connection = sqlite3.connect(disk.database, timeout=0, check_same_thread=False)
        self._connection.execute("PRAGMA synchronous = OFF")
        self._connection.execute(
            "CREATE TABLE IF NOT EXISTS journal (writer, number, UNIQUE (writer, number))"
        )
        # A crash can fall between the commit and the line after it.
        rows = self._connection.execute("SELECT * FROM journal ORDER BY rowid").fetchall()
        assert rows[: len(disk.journal)] == disk.journal
        for row in rows[len(disk.journal) :]:
            super().commit(Entry(*row))

    def begin(self, entry: Entry) -> bool:
        if not super().begin(entry):
            return False
        self._connection.execute("INSERT INTO journal VALUES (?, ?)", entry)
        return True

    def commit(self, entry: Entry) -> None:
        self._connection.commit()
        super().commit(entry)


class _AsyncStore:
    def __init__(self, journal: _Journal) -> None:
        self._journal = journal
        self._lock = asyncio.Lock()

    async def append(self, entry: Entry) -> None:
        async with self._lock:
            if self._journal.begin(entry):
                await asyncio.sleep(_WRITING)
                self._journal.commit(entry)


class _BlockingStore:
    def __init__(self, journal: _Journal) -> None:
        self._journal = journal
        self._lock = threading.Lock()

    def append(self, entry: Entry) -> None:
        with self._lock:
            if self._journal.begin(entry):
                time.sleep(_WRITING)
                self._journal.commit(entry)


def _start_thread(function: Callable[..., None], *args: object) -> None:
    threading.Thread(target=function, args=args, daemon=True).start()


# ---------------------------------------------------------------- servers


async def _serve_streams(
    append: Callable[[Entry], Awaitable[None]], tls: ssl.SSLContext | None = None
) -> None:
    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError, EOFError):
            while True:
                line = await reader.readuntil()
                await append(Entry.decode(line))
                writer.write(line)
                await writer.drain()

    server = await asyncio.start_server(answer, *ADDRESS, ssl=tls)
    await server.serve_forever()


async def _serve_with_tasks(disk: Disk) -> None:
    await _serve_streams(_AsyncStore(_Journal(disk)).append)


async def _serve_tls(disk: Disk) -> None:
    await _serve_streams(_AsyncStore(_Journal(disk)).append, _SERVER_TLS)


async def _serve_sqlite_on_the_loop(disk: Disk) -> None:
    await _serve_streams(_AsyncStore(_SqliteJournal(disk)).append)


async def _serve_sqlite_in_a_pool(disk: Disk) -> None:
    store = _BlockingStore(await asyncio.to_thread(_SqliteJournal, disk))
    await _serve_streams(lambda entry: asyncio.to_thread(store.append, entry), _SERVER_TLS)


def _serve_blocking(new_journal: Callable[[Disk], _Journal], disk: Disk) -> None:
    store = _BlockingStore(new_journal(disk))

    def answer(connection: socket.socket) -> None:
        with connection, connection.makefile("rb") as lines, suppress(OSError):
            while (line := lines.readline()).endswith(b"\n"):
                store.append(Entry.decode(line))
                connection.sendall(line)

    with socket.create_server(ADDRESS) as listener:
        while True:
            _start_thread(answer, listener.accept()[0])


async def _serve_with_threads(disk: Disk) -> None:
    _start_thread(_serve_blocking, _Journal, disk)


async def _serve_sqlite_with_threads(disk: Disk) -> None:
    _start_thread(_serve_blocking, _SqliteJournal, disk)


class _Inbox(asyncio.DatagramProtocol):
    def __init__(self) -> None:
        self.datagrams: asyncio.Queue[tuple[bytes, Any]] = asyncio.Queue()

    def datagram_received(self, data: bytes, addr: Any) -> None:
        self.datagrams.put_nowait((data, addr))


async def _serve_datagrams(disk: Disk) -> None:
    store = _AsyncStore(_Journal(disk))
    loop = asyncio.get_running_loop()
    transport, inbox = await loop.create_datagram_endpoint(_Inbox, local_addr=ADDRESS)
    with closing(transport):
        while True:
            line, origin = await inbox.datagrams.get()
            await store.append(Entry.decode(line))
            transport.sendto(line, origin)


# ---------------------------------------------------------------- writers


def _entries_left(name: str, confirmed: list[Entry]) -> list[Entry]:
    entries = (Entry(name, number + 1) for number in range(ENTRIES))
    return [entry for entry in entries if entry not in confirmed]


async def _write_streams(
    name: str, confirmed: list[Entry], tls: ssl.SSLContext | None = None
) -> None:
    while entries := _entries_left(name, confirmed):
        try:
            async with asyncio.timeout(_TIMEOUT):
                reader, writer = await asyncio.open_connection(*ADDRESS, ssl=tls)
            with closing(writer):
                for entry in entries:
                    writer.write(entry.encode())
                    async with asyncio.timeout(_TIMEOUT):
                        assert await reader.readuntil() == entry.encode()
                    confirmed.append(entry)
        except OSError, EOFError:
            await asyncio.sleep(_BACKOFF)


async def _write_tls(name: str, confirmed: list[Entry]) -> None:
    await _write_streams(name, confirmed, _CLIENT_TLS)


def _write_blocking(name: str, confirmed: list[Entry]) -> None:
    while entries := _entries_left(name, confirmed):
        try:
            with socket.create_connection(ADDRESS, _TIMEOUT) as server:
                for entry in entries:
                    server.sendall(entry.encode())
                    assert _receive_line(server) == entry.encode()
                    confirmed.append(entry)
        except OSError, EOFError:
            time.sleep(_BACKOFF)


def _receive_line(connection: socket.socket) -> bytes:
    line = b""
    while not line.endswith(b"\n"):
        more = connection.recv(100)
        if not more:
            raise EOFError
        line += more
    return line


async def _write_in_a_thread(name: str, confirmed: list[Entry]) -> None:
    _start_thread(_write_blocking, name, confirmed)


def _write_datagrams(name: str, confirmed: list[Entry]) -> None:
    with socket.socket(type=socket.SOCK_DGRAM) as own:
        own.settimeout(_TIMEOUT)
        while entries := _entries_left(name, confirmed):
            own.sendto(entries[0].encode(), ADDRESS)
            with suppress(TimeoutError):
                while own.recv(100) != entries[0].encode():
                    pass  # the answer to an earlier request
                confirmed.append(entries[0])


async def _write_datagrams_in_a_pool(name: str, confirmed: list[Entry]) -> None:
    await asyncio.to_thread(_write_datagrams, name, confirmed)


class Service(NamedTuple):
    """The `main` of the server, and that of a writer, which notes the confirmed entries."""

    serve: Callable[[Disk], Awaitable[None]]
    write: Callable[[str, list[Entry]], Awaitable[None]]


SERVICES: Final = {
    "tasks": Service(_serve_with_tasks, _write_streams),
    "threads": Service(_serve_with_threads, _write_in_a_thread),
    "TLS": Service(_serve_tls, _write_tls),
    "SQLite on the loop": Service(_serve_sqlite_on_the_loop, _write_streams),
    "SQLite in threads": Service(_serve_sqlite_with_threads, _write_in_a_thread),
    "SQLite in a pool, over TLS": Service(_serve_sqlite_in_a_pool, _write_tls),
    "UDP": Service(_serve_datagrams, _write_datagrams_in_a_pool),
}
