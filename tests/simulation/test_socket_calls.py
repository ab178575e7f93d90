"""The rarer socket calls of servers with threads give the same results live and simulated."""

import asyncio
import errno
import os
import select
import selectors
import socket
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from importlib import import_module
from pathlib import Path
from typing import Any, Never

import pytest
from simulation.nodes import passes

from effactor import Actor
from effactor.errors import Deadlock, EscapedEffect
from effactor.interpreters import Simulation, simulate
from effactor_interpreters.simulation.internals.current import is_simulated

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the simulator follows Linux")


ANY_PORT = ("127.0.0.1", 0)


def udp(address: tuple[str, int] = ANY_PORT, *, is_shared: bool = False) -> socket.socket:
    end = socket.socket(type=socket.SOCK_DGRAM | getattr(socket, "SOCK_CLOEXEC", 0))
    end.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, is_shared)
    end.bind(address)
    return end


def rebind(address: tuple[str, int]) -> None:
    with socket.socket(type=socket.SOCK_DGRAM) as end:
        end.bind(address)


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


def blocked_in[T](pool: ThreadPoolExecutor, call: Callable[[], T]) -> Future[T]:
    """Submit *call* to a pool of one thread, and return when that thread waits in the kernel."""
    thread = pool.submit(threading.get_native_id).result()
    future = pool.submit(call)
    if is_simulated():
        time.sleep(5)  # longer than the thread can be late
        return future
    # In any other wait, such as that for the GIL, the thread is in the function `futex`.
    waits_in = Path(f"/proc/self/task/{thread}/wchan")
    while not any(word in waits_in.read_text() for word in ("accept", "woken", "skb", "poll")):
        assert not future.done()
        os.sched_yield()
    return future


def a_closed_listener_accepts_for_the_thread_that_waits() -> None:
    with ThreadPoolExecutor(1) as other, socket.create_server(ANY_PORT) as listener:
        address = listener.getsockname()
        accepting = blocked_in(other, listener.accept)
        listener.close()
        assert listener.fileno() == -1
        with pytest.raises(OSError, match="Bad file descriptor"):
            listener.shutdown(socket.SHUT_RDWR)
        with pytest.raises(OSError, match="in use"):
            socket.create_server(address)
        with socket.create_connection(address):
            accepting.result()[0].close()
        socket.create_server(address).close()


def a_closed_connection_ends_when_its_reader_has_returned() -> None:
    with (
        ThreadPoolExecutor(1) as other,
        socket.create_server(ANY_PORT) as listener,
        socket.create_connection(listener.getsockname()) as client,
        listener.accept()[0] as server,
    ):
        receiving = blocked_in(other, partial(server.recv, 1))
        server.close()
        with pytest.raises(OSError, match="Bad file descriptor"):
            server.recv(1)
        with pytest.raises(BlockingIOError):
            client.recv(1, socket.MSG_DONTWAIT)
        client.send(b"a")
        assert receiving.result() == b"a"
        assert client.recv(1) == b""


def a_closed_socket_gets_a_datagram_for_the_thread_that_waits() -> None:
    with ThreadPoolExecutor(1) as other, udp() as end, udp() as sender:
        address = end.getsockname()
        receiving = blocked_in(other, partial(end.recv, 1))
        end.close()
        sender.sendto(b"a", address)
        assert receiving.result() == b"a"


def a_wait_with_a_timeout_fails_only_when_it_ends() -> None:
    with ThreadPoolExecutor(1) as other, udp() as end, udp() as sender:
        address = end.getsockname()
        end.settimeout(30)
        receiving = blocked_in(other, partial(end.recv, 1))
        end.close()
        with pytest.raises(OSError, match="in use"):
            rebind(address)
        sender.sendto(b"a", address)
        with pytest.raises(OSError, match="Bad file descriptor"):
            receiving.result()


def a_close_does_not_end_a_poll() -> None:
    with ThreadPoolExecutor(1) as other, udp() as end, udp() as sender:
        address = end.getsockname()
        fd = end.fileno()
        poll = select.poll()
        poll.register(fd, select.POLLIN)
        polling = blocked_in(other, poll.poll)
        end.close()
        with pytest.raises(OSError, match="in use"):
            rebind(address)
        sender.sendto(b"a", address)
        assert polling.result() == [(fd, select.POLLNVAL)]


def epoll_forgets_a_closed_socket() -> None:
    with (
        ThreadPoolExecutor(1) as other,
        udp() as closed,
        udp() as end,
        selectors.EpollSelector() as selector,
    ):
        address = closed.getsockname()
        selector.register(closed, selectors.EVENT_READ)
        key = selector.register(end, selectors.EVENT_READ)
        selecting = blocked_in(other, selector.select)
        closed.close()
        rebind(address)
        end.sendto(b"a", end.getsockname())
        assert selecting.result() == [(key, selectors.EVENT_READ)]


def the_flags_of_a_descriptor() -> None:
    fcntl: Any = import_module("fcntl")  # Windows lacks it
    with udp() as end, Path(__file__).open("rb") as file:
        fd = end.fileno()
        assert fcntl.fcntl(file, fcntl.F_GETFD) == fcntl.FD_CLOEXEC
        assert fcntl.fcntl(end, fcntl.F_GETFD) == fcntl.FD_CLOEXEC
        fcntl.fcntl(fd, fcntl.F_SETFD, 0)
        assert os.get_inheritable(fd)
        os.set_inheritable(fd, False)
        assert not end.get_inheritable()
        assert fcntl.fcntl(fd, fcntl.F_GETFL) == os.O_RDWR
        fcntl.fcntl(fd, fcntl.F_SETFL, os.O_RDWR | os.O_NONBLOCK)
        assert not os.get_blocking(fd)
        with pytest.raises(BlockingIOError):
            end.recv(1)
        os.set_blocking(fd, True)
        assert fcntl.fcntl(fd, fcntl.F_GETFL) == os.O_RDWR
    with pytest.raises(OSError, match="Bad file descriptor"):
        fcntl.fcntl(fd, fcntl.F_GETFD)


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
        a_closed_listener_accepts_for_the_thread_that_waits,
        a_closed_connection_ends_when_its_reader_has_returned,
        a_closed_socket_gets_a_datagram_for_the_thread_that_waits,
        a_wait_with_a_timeout_fails_only_when_it_ends,
        a_close_does_not_end_a_poll,
        epoll_forgets_a_closed_socket,
        the_flags_of_a_descriptor,
    ],
)
def test_the_simulator_answers_as_linux_does(calls: Callable[[], None]) -> None:
    async def scenario(_sim: Simulation) -> None:
        await asyncio.to_thread(calls)

    calls()
    passes(scenario, schedules=10)


def test_a_stop_that_only_closes_is_a_deadlock_that_names_shutdown() -> None:
    def scenario() -> None:
        listener = socket.create_server(ANY_PORT)
        thread = threading.Thread(target=listener.accept)
        thread.start()
        listener.close()
        thread.join()

    error = simulate(scenario).error
    assert isinstance(error, Deadlock)
    assert "only shutdown wakes a thread" in str(error)


@pytest.mark.parametrize("is_owner", [False, True])
def test_a_closed_socket_frees_its_port_when_the_thread_that_waits_crashes(
    *, is_owner: bool
) -> None:
    address = ("127.0.0.1", 7001)

    async def scenario(sim: Simulation) -> None:
        ends = [] if is_owner else [udp(address)]

        class Server(Actor[Never]):
            def __init__(self) -> None:
                if is_owner:
                    ends.append(udp(address))
                threading.Thread(target=ends[0].recv, args=(1,)).start()

        server = await sim.system.spawn(Server)
        ends[0].close()
        with pytest.raises(OSError, match="in use"):
            rebind(address)
        sim.crash(server)
        rebind(address)

    assert simulate(scenario).error is None


@pytest.mark.parametrize("function", ["fcntl", "ioctl", "flock", "lockf"])
def test_another_command_for_a_descriptor_names_the_limit(function: str) -> None:
    fcntl = import_module("fcntl")

    def scenario() -> None:
        with udp() as end:
            getattr(fcntl, function)(end, fcntl.F_DUPFD)

    error = simulate(scenario).error
    assert isinstance(error, EscapedEffect)
    assert "no real file descriptor" in str(error)
