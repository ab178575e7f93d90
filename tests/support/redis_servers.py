"""A private redis-server for tests, and a proxy that can fail.

The root conftest.py loads the fixtures. `make test` leaves out the tests that use them.
"""

import math
import select
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Literal

import pytest
from waiting import block_until


def free_port() -> int:
    """Return a port of the loopback interface that nobody uses now."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port: int = free.getsockname()[1]
        return port


class RedisServer:
    """A redis-server on a free port of the loopback interface, and on a socket in its folder."""

    def __init__(self, folder: Path, *options: str) -> None:
        self.port: Final = free_port()
        self.folder: Final = folder
        self.options: Final = options
        self.url: Final = f"redis://127.0.0.1:{self.port}"
        self.path: Final = str(folder / "redis.sock")
        self.start()

    def start(self) -> None:
        """Start it, and wait until it accepts connections."""
        settings = {"port": self.port, "bind": "127.0.0.1", "unixsocket": self.path, "save": ""}
        settings["repl-diskless-sync-delay"] = 0  # a replica gets its first copy at once
        options = [part for name, value in settings.items() for part in (f"--{name}", str(value))]
        self.process = subprocess.Popen(
            ["redis-server", *options, *self.options],  # noqa: S607 - wherever it is installed
            cwd=self.folder,
            stdout=subprocess.PIPE,
            encoding="utf-8",
        )
        assert self.process.stdout is not None
        log: list[str] = []
        line = ""
        while "Ready to accept connections" not in line:
            line = self.process.stdout.readline()
            assert line, f"redis-server has ended: {''.join(log)}"
            log.append(line)
        self._socket = socket.socket(socket.AF_UNIX)
        self._socket.connect(self.path)
        self.is_up = True

    def stop(self) -> None:
        """Kill it."""
        self.is_up = False
        self._socket.close()
        self.process.kill()
        self.process.communicate()

    def do(self, *command: object) -> bytes:
        """Do a command whose reply is one line, or one text."""
        parts = [str(part).encode() for part in command]
        packed = b"".join(b"$%d\r\n%b\r\n" % (len(part), part) for part in parts)
        self._socket.sendall(b"*%d\r\n%b" % (len(parts), packed))
        reply = b""
        while not reply.endswith(b"\r\n"):
            reply += self._socket.recv(1000)
        if reply.startswith(b"$"):
            head = reply.partition(b"\r\n")[0]
            while len(reply) < len(head) + int(head[1:]) + 3:
                reply += self._socket.recv(1000)
        return reply[:-2]

    def info(self, name: str) -> str:
        """Return a value of INFO, such as "role"; "" if there is none."""
        for line in self.do("INFO", "everything").decode().splitlines():
            key, _, value = line.partition(":")
            if key == name:
                return value
        return ""

    def follow(self, port: int) -> None:
        """Become a replica of a server, or of a `Proxy` before it, and wait for the first copy."""
        self.do("REPLICAOF", "127.0.0.1", port)
        block_until(lambda: self.info("master_link_status") == "up")

    def hand_over(self, replica: RedisServer) -> None:
        """Change roles with a replica, and lose nothing: a planned failover."""
        block_until(lambda: "state=online" in self.info("slave0"))
        assert self.do("FAILOVER") == b"+OK"
        block_until(lambda: replica.info("role") == "master")
        block_until(lambda: self.info("master_failover_state") == "no-failover")


@dataclass(eq=False)
class _Link:
    """A connection through a `Proxy`."""

    is_cut: bool
    loses: Literal["nothing", "replies", "all"]


class Proxy:
    """Passes connections on to a port. It has threads of its own, so the test's loop may block.

    Attributes:
        target: The port for new connections. It can be changed, as the address of a name can.
        refuses: Whether new connections are closed at once.
        bytes_per_second: The limit of each connection; 0 for none.
        connections: How many have been accepted.
    """

    def __init__(self, target: int) -> None:
        self.target = target
        self.refuses = False
        self.bytes_per_second = 0
        self.connections = 0
        self._links: set[_Link] = set()
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port: Final[int] = self._listener.getsockname()[1]
        self.url: Final = f"redis://127.0.0.1:{self.port}"
        self._threads = [threading.Thread(target=self._accept, daemon=True)]
        self._is_open = True
        self._threads[0].start()

    def cut(self) -> None:
        """Close the present connections. Nothing more is passed on."""
        for link in list(self._links):
            link.is_cut = True

    def silence(self, *, only_replies: bool = False) -> None:
        """Let the present connections stay open and lose what is sent, for good."""
        for link in list(self._links):
            link.loses = "replies" if only_replies else "all"

    def close(self) -> None:
        """Close the port and all connections."""
        self._is_open = False
        for thread in self._threads:
            thread.join()

    def _accept(self) -> None:
        with self._listener:
            while self._is_open:
                readable, _, _ = select.select([self._listener], [], [], 0.02)
                if readable:
                    near, _ = self._listener.accept()
                    link = _Link(self.refuses, "nothing")
                    self._links.add(link)
                    self.connections += 1
                    thread = threading.Thread(target=self._pass, args=(near, link), daemon=True)
                    thread.start()
                    self._threads.append(thread)

    def _pass(self, near: socket.socket, link: _Link) -> None:
        with suppress(OSError), near, socket.create_connection(("127.0.0.1", self.target)) as far:
            for side in near, far:
                side.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                side.settimeout(10)  # a process that is paused reads nothing
            while self._is_open and not link.is_cut:
                readable, _, _ = select.select([near, far], [], [], 0.02)
                for source in readable:
                    destination = far if source is near else near
                    data = source.recv(self.bytes_per_second // 50 or 1 << 18)
                    if not data or link.is_cut:
                        link.is_cut = True
                    elif link.loses == "nothing" or (link.loses == "replies" and source is near):
                        destination.sendall(data)
                        time.sleep(len(data) / (self.bytes_per_second or math.inf))
        self._links.discard(link)


@pytest.fixture(scope="session")
def redis_server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RedisServer]:
    """A server for all tests that do no harm to it."""
    server = RedisServer(tmp_path_factory.mktemp("redis"))
    yield server
    server.stop()


@pytest.fixture
def start_redis(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Callable[..., RedisServer]]:
    """Start a server for this test alone, with options."""
    servers: list[RedisServer] = []

    def start(*options: str) -> RedisServer:
        servers.append(RedisServer(tmp_path_factory.mktemp("redis"), *options))
        return servers[-1]

    yield start
    for server in servers:
        if server.is_up:
            server.stop()


@pytest.fixture
def start_proxy() -> Iterator[Callable[[int], Proxy]]:
    """Start a proxy before a port."""
    proxies: list[Proxy] = []

    def start(target: int) -> Proxy:
        proxies.append(Proxy(target))
        return proxies[-1]

    yield start
    for proxy in proxies:
        proxy.close()
