"""The rarer socket calls of servers with threads give the same results live and simulated."""

from __future__ import annotations

import asyncio
import errno
import select
import selectors
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import TYPE_CHECKING

import pytest
from simulation.nodes import passes

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.interpreters import Simulation

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the simulator follows Linux")

ANY_PORT = ("127.0.0.1", 0)


def udp(address: tuple[str, int] = ANY_PORT, *, is_shared: bool = False) -> socket.socket:
    end = socket.socket(type=socket.SOCK_DGRAM | getattr(socket, "SOCK_CLOEXEC", 0))
    end.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, is_shared)
    end.bind(address)
    return end


def flags_of_recv() -> None:
    with (
        socket.create_server(ANY_PORT) as listener,
        socket.create_connection(listener.getsockname()) as client,
        listener.accept()[0] as server,
        ThreadPoolExecutor(1) as other,
    ):
        with pytest.raises(BlockingIOError):
            server.recv(1, socket.MSG_DONTWAIT)
        assert server.getblocking()
        client.send(b"a")
        assert server.recvfrom(1, socket.MSG_PEEK) == (b"a", None)
        whole = other.submit(server.recv, 2, socket.MSG_WAITALL)
        client.send(b"bc")
        assert whole.result() == b"ab"
        client.shutdown(socket.SHUT_WR)
        assert server.recv(9, socket.MSG_WAITALL) == b"c"


def messages() -> None:
    with udp() as end:
        end.sendmsg([b"a", b"bc"], [], 0, end.getsockname())
        with pytest.raises(BlockingIOError):
            end.recvmsg(9, 99, getattr(socket, "MSG_ERRQUEUE", 0))
        assert end.recvmsg(2, 99) == (b"ab", [], socket.MSG_TRUNC, end.getsockname())


def the_address_of_arrival() -> None:
    with socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as server, udp() as client:
        server.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_RECVPKTINFO, 1)
        server.bind(("::ffff:127.0.0.1", 0))
        client.sendto(b"a", ("127.0.0.1", server.getsockname()[1]))
        _, ancillary, _, origin = server.recvmsg(9, 99)
        ((_, kind, info),) = ancillary
        assert kind == socket.IPV6_PKTINFO
        assert socket.inet_ntop(socket.AF_INET6, info[:16]) == "::ffff:127.0.0.1"
        server.sendmsg([b"b"], ancillary, 0, origin)
        assert client.recv(9) == b"b"


def a_shared_address() -> None:
    with udp(is_shared=True) as old, udp(old.getsockname(), is_shared=True) as new:
        new.settimeout(30)
        old.sendto(b"a", old.getsockname())
        assert new.recv(1) == b"a"


def a_shutdown_wakes_a_thread() -> None:
    with socket.create_server(ANY_PORT) as listener, udp() as end, ThreadPoolExecutor(2) as others:
        accepting = others.submit(listener.accept)
        receiving = others.submit(end.recv, 1)
        listener.shutdown(socket.SHUT_RDWR)
        with suppress(OSError):
            end.shutdown(socket.SHUT_RDWR)
        with pytest.raises(OSError, match="Invalid argument"):
            accepting.result()
        assert receiving.result() == b""


def waiting_for_a_closed_socket() -> None:
    with udp() as closed, udp() as end, selectors.EpollSelector() as selector:
        fd = closed.fileno()
        poll = select.poll()
        poll.register(fd, select.POLLIN)
        selector.register(closed, selectors.EVENT_READ)
        key = selector.register(end, selectors.EVENT_WRITE)
        closed.close()
        assert poll.poll() == [(fd, select.POLLNVAL)]
        assert selector.select() == [(key, selectors.EVENT_WRITE)]
        with pytest.raises(OSError, match=f"Errno {errno.EBADF}"):
            select.select([fd], [], [])


def waiting_for_no_socket() -> None:
    began = time.monotonic()
    assert select.select([], [], [], 0.002) == ([], [], [])
    assert select.poll().poll(2) == []
    assert time.monotonic() - began > 0.003


@pytest.mark.parametrize(
    "calls",
    [
        flags_of_recv,
        messages,
        the_address_of_arrival,
        a_shared_address,
        a_shutdown_wakes_a_thread,
        waiting_for_a_closed_socket,
        waiting_for_no_socket,
    ],
)
def test_the_simulator_answers_as_linux_does(calls: Callable[[], None]) -> None:
    async def scenario(_sim: Simulation) -> None:
        await asyncio.to_thread(calls)

    calls()
    passes(scenario, schedules=10)
