"""Code that polls a socket in a loop, instead of waiting for it."""

import asyncio
import select
import selectors
import socket
import threading
import time
from collections.abc import Callable
from contextlib import suppress

import pytest

from effactor.errors import EscapedEffect, Livelock
from effactor.interpreters import explore, simulate

ADDRESS = ("127.0.0.1", 80)


def by_select(end: socket.socket) -> bool:
    return bool(select.select([end], [], [], 0)[0])


def by_recv(end: socket.socket) -> bool:
    end.setblocking(False)
    return succeeds(lambda: end.recv(1))


def by_flag(end: socket.socket) -> bool:
    return succeeds(lambda: end.recv(1, socket.MSG_DONTWAIT))


def by_poll(end: socket.socket) -> bool:
    poll = select.poll()
    poll.register(end, select.POLLIN)
    return bool(poll.poll(0))


def by_selector(end: socket.socket) -> bool:
    with selectors.PollSelector() as selector:
        selector.register(end, selectors.EVENT_READ)
        return bool(selector.select(0))


def succeeds(call: Callable[[], object]) -> bool:
    with suppress(BlockingIOError):
        call()
        return True
    return False


def spin_until(condition: Callable[[], bool]) -> None:
    while not condition():
        pass


each_poll = pytest.mark.parametrize(
    "has_input", [by_select, by_recv, by_flag, by_poll, by_selector]
)


@each_poll
def test_a_thread_that_polls_gets_the_reply_of_another_thread(
    has_input: Callable[[socket.socket], bool],
) -> None:
    def ask() -> None:
        client, server = socket.socketpair()
        threading.Thread(target=lambda: server.send(server.recv(1))).start()
        client.send(b"x")
        spin_until(lambda: has_input(client))

    async def scenario() -> None:
        await asyncio.to_thread(ask)

    verdict = explore(scenario, 5)
    assert verdict.ok, verdict


@each_poll
def test_time_passes_while_a_thread_polls(has_input: Callable[[socket.socket], bool]) -> None:
    async def scenario() -> float:
        reader, writer = socket.socketpair()
        asyncio.get_running_loop().call_later(0.01, writer.send, b"x")
        await asyncio.to_thread(spin_until, lambda: has_input(reader))
        return time.monotonic()

    assert simulate(scenario, max_steps=500).value == pytest.approx(0.01, abs=0.002)


def test_a_thread_polls_for_a_datagram() -> None:
    async def scenario() -> None:
        with socket.socket(type=socket.SOCK_DGRAM) as end:
            end.bind(ADDRESS)
            asyncio.get_running_loop().call_later(0.01, end.sendto, b"x", ADDRESS)
            await asyncio.to_thread(spin_until, lambda: by_recv(end))

    assert simulate(scenario, max_steps=500).ok


def test_a_thread_polls_for_a_connection() -> None:
    async def scenario() -> None:
        with socket.create_server(ADDRESS) as listener:
            listener.setblocking(False)
            asyncio.get_running_loop().call_later(0.01, socket.create_connection, ADDRESS)
            await asyncio.to_thread(spin_until, lambda: succeeds(listener.accept))

    assert simulate(scenario, max_steps=500).ok


def test_a_thread_polls_for_room_to_send() -> None:
    data = bytes(6_000_000)

    async def scenario() -> None:
        reader, writer = socket.socketpair()
        writer.setblocking(False)
        assert writer.send(data) < len(data)
        asyncio.get_running_loop().call_later(0.01, reader.recv, len(data))
        await asyncio.to_thread(spin_until, lambda: succeeds(lambda: writer.send(b"x")))

    assert simulate(scenario, max_steps=500).ok


def test_others_run_while_a_thread_selects_a_socket_that_is_always_writable() -> None:
    def ask() -> None:
        client, server = socket.socketpair()
        threading.Thread(target=server.send, args=[b"x"]).start()
        spin_until(lambda: bool(select.select([client], [client], [])[0]))

    async def scenario() -> None:
        await asyncio.to_thread(ask)

    assert simulate(scenario).ok


@pytest.mark.thorough
def test_a_single_poll_may_or_may_not_find_the_reply() -> None:
    results: set[bool] = set()

    def ask() -> None:
        client, server = socket.socketpair()
        sender = threading.Thread(target=server.send, args=[b"x"])
        sender.start()
        results.add(by_select(client))
        sender.join()

    async def scenario() -> None:
        await asyncio.to_thread(ask)

    assert explore(scenario, 20).ok
    assert results == {False, True}


@pytest.mark.thorough
def test_a_check_of_the_connection_before_each_request_takes_no_time() -> None:
    def ask_often() -> None:
        client, server = socket.socketpair()
        for _ in range(120):
            assert not by_select(client)
            server.send(b"x")
            client.recv(1)

    async def scenario() -> float:
        await asyncio.to_thread(ask_often)
        return time.monotonic()

    assert simulate(scenario).value == 0


def test_a_socket_that_is_closed_during_a_poll_raises() -> None:
    async def scenario() -> None:
        reader, _writer = socket.socketpair()
        asyncio.get_running_loop().call_later(0.01, reader.close)
        with pytest.raises(OSError, match="Bad file descriptor"):
            await asyncio.to_thread(spin_until, lambda: by_flag(reader))

    assert simulate(scenario, max_steps=500).ok


def test_a_thread_that_polls_in_vain_is_a_livelock() -> None:
    async def scenario() -> None:
        reader, _writer = socket.socketpair()
        await asyncio.to_thread(spin_until, lambda: by_select(reader))

    assert isinstance(simulate(scenario, max_steps=100).error, Livelock)


@pytest.mark.thorough
@pytest.mark.parametrize("has_input", [by_select, by_recv])
def test_a_task_that_polls_without_an_await_is_refused(
    has_input: Callable[[socket.socket], bool],
) -> None:
    async def scenario() -> None:
        reader, _writer = socket.socketpair()
        for _ in range(10_001):
            has_input(reader)

    error = simulate(scenario).error
    assert isinstance(error, EscapedEffect)
    assert "test_socket_polls.py:" in str(error)
    assert "poll in a thread" in str(error)


@pytest.mark.thorough
@pytest.mark.parametrize("blocks", [False, True])
def test_a_task_may_poll_often_if_it_pauses_in_between(*, blocks: bool) -> None:
    async def scenario() -> None:
        reader, _writer = socket.socketpair()
        for _ in range(2):
            for _ in range(5_001):
                by_select(reader)
            if blocks:
                time.sleep(1)  # noqa: ASYNC251 - on the virtual clock
            else:
                await asyncio.sleep(0)

    assert simulate(scenario).ok
