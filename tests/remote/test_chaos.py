"""Three real processes and a real server under every kind of fault keep the guide's promises.

A round has each fault once, in a random order, and takes under a minute. The campaign runs some;
in every second one, a fault can come while the processes recover from the last one.
tests/support/chaos_history.py says how it is judged. A failure names the folder with the log.
"""

from __future__ import annotations

import asyncio
import os
import random
import signal
import socket
import threading
from collections import Counter
from collections.abc import Callable, Generator, Iterator
from contextlib import closing, contextmanager, suppress
from math import inf
from pathlib import Path
from time import monotonic, sleep
from typing import Final

import chaos_worker
import pytest
from chaos_history import (
    COLUMNS,
    CRASH,
    DATA_LOSS,
    EVERYBODY,
    FULL,
    LONG,
    SHORT,
    SHUTDOWN,
    Fault,
    History,
    Trace,
    promises,
)
from chaos_worker import LATE, LEASE, SESSION_TIMEOUT, SLOTS, STREAMS, TICK, deposit, live
from effort import scaled
from owners import Owners
from redis_servers import Proxy, RedisServer
from waiting import block_until

from effactor import ActorSystem

pytestmark = pytest.mark.process

HANG: Final = 45.0
"""Seconds after which something hangs. It takes a few, and an ask times out after 60."""


class Cluster:
    """The server, and for each slot a worker with a proxy of its own."""

    def __init__(
        self,
        folder: Path,
        start_redis: Callable[..., RedisServer],
        start_proxy: Callable[[int], Proxy],
    ) -> None:
        self.folder = folder
        self.start_proxy = start_proxy
        self._start_redis = start_redis
        self.history = History(folder / "history")
        self.server = self.new_server()
        self.proxies = [start_proxy(self.server.port) for _ in range(SLOTS)]
        self.workers: dict[int, int] = {}  # the pid of each slot
        self.done: list[tuple[float, str]] = []
        self._processes = Owners(folder, chaos_worker.__file__)
        self._closed = threading.Event()
        self._watch = threading.Thread(target=self._note_delays)
        self._watch.start()

    def close(self) -> None:
        self._closed.set()
        self._watch.join()
        self._processes.close()

    def _note_delays(self) -> None:
        """Each time in which the server, or this process with its proxies, is slow is an outage."""
        due = monotonic()
        while not self._closed.wait(TICK):
            with suppress(OSError), socket.socket(socket.AF_UNIX) as connection:
                connection.settimeout(1)
                connection.connect(self.server.path)
                connection.sendall(b"PING\r\n")
                if connection.recv(100).startswith(b"+PONG"):
                    if monotonic() > due + LATE:
                        self.history.faults.append(Fault(SHORT, due, monotonic()))
                    due = monotonic() + TICK

    # ------------------------------------------------------------ processes

    def new_server(self, *options: str) -> RedisServer:
        """Each write is in the file before its reply. A kill does not need it on the disk."""
        return self._start_redis("--appendonly", "yes", "--appendfsync", "no", *options)

    def use(self, server: RedisServer) -> None:
        self.server = server
        for proxy in self.proxies:
            proxy.target = server.port
            proxy.refuses = False

    def kill_server(self) -> None:
        for proxy in self.proxies:
            proxy.refuses = True  # another test may get the port
        self.server.stop()

    def start(self, *slots: int) -> None:
        for slot in slots:
            self.workers[slot] = self._processes.start(live, self.proxies[slot].url, slot)
        self.wait_for("a start", lambda: set(self.workers.values()) - self.history.slots.keys())

    def end(self, slot: int, how: signal.Signals | None = None) -> int | None:
        if how is not None:
            os.kill(self.workers[slot], how)
        return self._processes.exit_code(self.workers[slot])

    def hold(self, slot: int) -> Path:
        """Return the file that keeps the handlers of a worker at work."""
        return self.folder / f"hold-{self.workers[slot]}"

    def busy_slot(self) -> int:
        """Return the slot that has the mailbox, with its handlers kept at work if there is any."""
        slot = self.history.slots[self.history.mailbox_holder]
        since = monotonic()
        self.hold(slot).touch()

        def is_busy() -> bool:
            ways = {way.split()[0] for time, _, way in self.history.waits if time > since}
            return len(ways) == 2 or monotonic() > since + SESSION_TIMEOUT / 4

        self.wait_for("handlers", lambda: not is_busy())
        return slot

    # ------------------------------------------------------------ faults and proofs

    def wait_for(self, what: str, missing: Callable[[], object]) -> None:
        """Wait until nothing is missing."""
        end = monotonic() + HANG
        while True:
            self.history.read()
            left = missing()
            if not left:
                return
            ended = list(filter(self._processes.has_ended, self.workers.values()))
            assert not ended, f"{ended} ended by itself\n{self.story()}"
            assert monotonic() < end, f"{what} hangs: {left}\n{self.story()}"
            sleep(0.02)

    @contextmanager
    def fault(self, row: str, *slots: int) -> Generator[None]:
        began = monotonic()
        yield
        self.history.faults.append(Fault(row, began, monotonic(), frozenset(slots) or EVERYBODY))

    def since(self, time: float, pid: int, way: str, key: str) -> Iterator[Trace]:
        for trace in reversed(self.history.streams[pid, way, key]):
            if trace.sent < time:
                return
            yield trace

    def prove(self) -> None:
        """Wait until each stream has got a new message through. So no earlier ask hangs."""
        sleep(5 * TICK)  # a delay that ends after `began` would count until the next proof
        began = monotonic()
        streams = [(pid, *stream) for pid in self.workers.values() for stream in STREAMS]
        self.wait_for(
            "a stream",
            lambda: [s for s in streams if not any(t.is_through for t in self.since(began, *s))],
        )
        self.history.proofs.append((began, monotonic()))

    def story(self) -> str:
        faults = (f"{time:.3f} {name}" for time, name in self.done)
        return "\n".join([*faults, f"history and log: {self.folder}"])


def briefly() -> None:
    sleep(random.uniform(0.2, 0.4) * SESSION_TIMEOUT)


def for_long() -> None:
    sleep(random.uniform(SESSION_TIMEOUT, 1.2 * LEASE))


def any_slot() -> int:
    return random.randrange(SLOTS)


# ------------------------------------------------------------ faults of a worker


def kill_a_worker(cluster: Cluster) -> None:
    began = monotonic()
    slot = cluster.busy_slot()
    cluster.end(slot, signal.SIGKILL)
    cluster.start(slot)
    cluster.history.faults.append(Fault(CRASH, began, monotonic(), frozenset({slot})))


def kill_all_workers(cluster: Cluster) -> None:
    with cluster.fault(CRASH):
        cluster.busy_slot()
        for slot in range(SLOTS):
            cluster.end(slot, signal.SIGKILL)
        cluster.start(*range(SLOTS))


def restart_the_workers_in_order(cluster: Cluster) -> None:
    for slot in range(SLOTS):
        with cluster.fault(SHUTDOWN, slot):
            assert cluster.end(slot, signal.SIGTERM) == 0, cluster.story()
            holds = [cluster.hold(other) for other in EVERYBODY - {slot}]
            with cluster.fault(SHORT):  # the new one gets a partition whose handler is at work
                for hold in holds:
                    hold.touch()
                sleep(0.15 * SESSION_TIMEOUT)
                cluster.start(slot)
                sleep(0.1 * SESSION_TIMEOUT)
                for hold in holds:
                    hold.unlink()
        cluster.prove()


def shut_down_a_worker_in_a_short_outage(cluster: Cluster) -> None:
    slot = any_slot()
    with cluster.fault(SHUTDOWN, slot):
        with cluster.fault(SHORT, slot):
            proxy = cluster.proxies[slot]
            proxy.refuses = True
            proxy.cut()
            sleep(0.1 * SESSION_TIMEOUT)  # messages wait on both sides
            os.kill(cluster.workers[slot], signal.SIGTERM)
            sleep(0.2 * SESSION_TIMEOUT)
            proxy.refuses = False
        assert cluster.end(slot) == 0, cluster.story()
        cluster.start(slot)


def pause_a_worker_briefly(cluster: Cluster) -> None:
    slot = any_slot()
    with cluster.fault(SHORT, slot):
        os.kill(cluster.workers[slot], signal.SIGSTOP)
        briefly()
        os.kill(cluster.workers[slot], signal.SIGCONT)


def pause_a_worker_for_long(cluster: Cluster) -> None:
    began = monotonic()
    slot = cluster.busy_slot()
    os.kill(cluster.workers[slot], signal.SIGSTOP)
    for_long()
    cluster.hold(slot).unlink()
    os.kill(cluster.workers[slot], signal.SIGCONT)
    cluster.history.faults.append(Fault(LONG, began, monotonic(), frozenset({slot})))


# ------------------------------------------------------------ faults of connections


def cut_the_connections(cluster: Cluster) -> None:
    with cluster.fault(SHORT):
        for proxy in cluster.proxies:
            proxy.silence(only_replies=True)  # calls take effect, and nobody learns of it
        sleep(0.1)
        for proxy in cluster.proxies:
            proxy.cut()


def silence_the_connections(cluster: Cluster) -> None:
    with cluster.fault(SHORT):
        for proxy in cluster.proxies:
            proxy.silence(only_replies=random.random() < 0.5)
        sleep(SESSION_TIMEOUT / 4)  # it is noticed within twice this time


def cut_off_a_worker_for_long(cluster: Cluster) -> None:
    slot = any_slot()
    with cluster.fault(LONG, slot):
        proxy = cluster.proxies[slot]
        proxy.swallows = True
        proxy.silence()
        for_long()
        proxy.swallows = False
        proxy.cut()


# ------------------------------------------------------------ faults of the server


def pause_the_server(cluster: Cluster, row: str, wait: Callable[[], None]) -> None:
    with cluster.fault(row):
        cluster.server.process.send_signal(signal.SIGSTOP)
        wait()
        cluster.server.process.send_signal(signal.SIGCONT)


def pause_the_server_briefly(cluster: Cluster) -> None:
    pause_the_server(cluster, SHORT, briefly)


def pause_the_server_for_long(cluster: Cluster) -> None:
    pause_the_server(cluster, LONG, for_long)


def restart_the_server(cluster: Cluster, row: str, wait: Callable[[], None]) -> None:
    folder = cluster.server.do("CONFIG", "GET", "dir").decode().splitlines()[-1]
    with cluster.fault(row):
        cluster.kill_server()
        wait()
        cluster.use(cluster.new_server("--dir", folder))


def restart_the_server_at_once(cluster: Cluster) -> None:
    restart_the_server(cluster, SHORT, lambda: sleep(random.uniform(0, 0.3) * SESSION_TIMEOUT))


def restart_the_server_late(cluster: Cluster) -> None:
    restart_the_server(cluster, LONG, for_long)


def restart_the_server_without_data(cluster: Cluster) -> None:
    """All that was accepted before the last proof began has been handled."""
    cluster.kill_server()
    cluster.use(cluster.new_server())
    cluster.history.faults.append(Fault(DATA_LOSS, cluster.history.proofs[-1][0], monotonic()))


def catch_up(replica: RedisServer, primary: RedisServer) -> None:
    written = int(primary.info("master_repl_offset"))
    block_until(lambda: int(replica.info("slave_repl_offset")) >= written)


def new_replica(cluster: Cluster, port: int) -> RedisServer:
    primary = cluster.server
    replica = cluster.new_server()
    replica.follow(port)
    rewrites = "aof_rewrite_in_progress", "aof_rewrite_scheduled"  # then its file has everything
    block_until(lambda: all(replica.info(name) == "0" for name in rewrites))
    catch_up(replica, primary)  # the writes begin to flow up to a second after the first copy
    return replica


def fail_over_as_planned(cluster: Cluster) -> None:
    """The steps of FAILOVER, which itself waits up to a second: too long for this timeout."""
    old = cluster.server
    new = new_replica(cluster, cluster.server.port)
    with cluster.fault(SHORT):
        old.do("CLIENT", "PAUSE", 1_000_000, "WRITE")
        catch_up(new, old)
        new.promote()
        cluster.use(new)  # the connections to the old one stay
        old.do("REPLICAOF", "127.0.0.1", new.port)
        old.do("CLIENT", "UNPAUSE")
    cluster.prove()
    old.stop()


def fail_over_to_a_replica_that_is_behind(cluster: Cluster) -> None:
    link = cluster.start_proxy(cluster.server.port)
    new = new_replica(cluster, link.port)
    safe = monotonic()
    catch_up(new, cluster.server)
    link.swallows = True
    link.silence()
    briefly()
    cluster.kill_server()
    new.promote()
    cluster.use(new)
    cluster.history.faults.append(Fault(DATA_LOSS, safe, monotonic()))


def fill_the_server(cluster: Cluster) -> None:
    """It is full for longer than any lease, and can be drained meanwhile, also by a new process."""
    began = monotonic()
    cluster.prove()
    with cluster.fault(FULL):
        cluster.server.do("CONFIG", "SET", "maxmemory", 1)
        slot = any_slot()
        with cluster.fault(SHUTDOWN, slot):
            assert cluster.end(slot, signal.SIGTERM) == 0, cluster.story()
            cluster.start(slot)
        sleep(LEASE)
        stored = [t for t in cluster.history.traces.values() if t.way in {"group", "mailbox tell"}]
        accepted = [trace for trace in stored if began < trace.sent < trace.accepted < inf]
        cluster.wait_for("draining", lambda: [trace for trace in accepted if not trace.handled])
        cluster.server.do("CONFIG", "SET", "maxmemory", 0)


FAULTS: Final = [
    kill_a_worker,
    kill_all_workers,
    restart_the_workers_in_order,
    shut_down_a_worker_in_a_short_outage,
    pause_a_worker_briefly,
    pause_a_worker_for_long,
    cut_the_connections,
    silence_the_connections,
    cut_off_a_worker_for_long,
    pause_the_server_briefly,
    pause_the_server_for_long,
    restart_the_server_at_once,
    restart_the_server_late,
    restart_the_server_without_data,
    fail_over_as_planned,
    fail_over_to_a_replica_that_is_behind,
    fill_the_server,
]


async def totals(store: Path, deposits: list[Trace]) -> list[int]:
    """Return the total after each deposit and one more. Those without a reply are sent again."""
    async with ActorSystem(store=store) as system:
        replies = [trace.reply or await deposit(system, trace.name) for trace in deposits]
        return [total for _, total in [*replies, await deposit(system, "the last")]]


@pytest.mark.parametrize("round_", range(scaled(1)))
def test_the_promises_of_the_guide_hold_under_every_fault(
    tmp_path: Path,
    start_redis: Callable[..., RedisServer],
    start_proxy: Callable[[int], Proxy],
    capfd: pytest.CaptureFixture[str],
    round_: int,
) -> None:
    with closing(Cluster(tmp_path, start_redis, start_proxy)) as cluster:
        with cluster.fault(SHUTDOWN):  # the first to start does not find the others
            cluster.start(*range(SLOTS))
        cluster.prove()
        for fault in random.sample(FAULTS, len(FAULTS)):
            began = monotonic()
            cluster.done.append((began, fault.__name__))
            fault(cluster)
            is_grave = any(f.row != SHORT and f.ended > began for f in cluster.history.faults)
            allows_overlap = round_ % 2 == 1
            skips_proof = allows_overlap and is_grave and random.random() < 0.7
            if not skips_proof:
                cluster.prove()
        cluster.prove()
        cluster.prove()
    history = cluster.history
    history.read()

    broken = history.broken_promises()
    counts = Counter(f"{harm.way}: {harm.word}" for harm in broken)
    examples = {(harm.way, harm.word): f"{harm.word} {harm.about}" for harm in broken}
    assert not counts, "\n".join([*examples.values(), cluster.story()])

    deposits = [trace for trace in history.traces.values() if trace.way == "persistent"]
    stored_totals = asyncio.run(totals(tmp_path / "store.db", deposits))
    assert sorted(stored_totals) == list(range(1, len(deposits) + 2)), cluster.story()

    assert not capfd.readouterr().err
    assert " asyncio " not in (tmp_path / "log").read_text(encoding="utf-8"), cluster.story()
    table = promises()
    assert table.keys() == {fault.row for fault in history.faults}
    assert table[SHORT] == {column: {"nothing"} for column in COLUMNS.values()}
