"""Several real processes share one file, or one Postgres, as the store of the same actor."""

import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

pytestmark = pytest.mark.process

WORKER = """
import asyncio, sys
from effactor import Actor, ActorSystem, SendOptions, virtual

class Counter(Actor[int], persistent="counter"):
    count = 0
    def on_receive(self, message):
        self.count += 1
        return self.count
    def save_state(self): return self.count
    def load_state(self, state): self.count = state

async def main(ids):
    async with ActorSystem(store=sys.argv[1]) as system:
        for id in ids:
            reply = None
            while reply is None:
                try:
                    reply = await system.ask(virtual(Counter, "a"), 1, options=SendOptions(id=id))
                except Exception as error:  # it was paused, or has lost against the others
                    if not any(words in str(error) for words in ("no answer", "in a row")):
                        raise
            sys.stdout.write(f"{id} {reply}\\n")
            sys.stdout.flush()

print("ready", flush=True)
asyncio.run(main(input().split()))
"""


class Workers(ExitStack):
    """Processes that send messages to one counter, and the replies that they have reported."""

    def __init__(self, store: str) -> None:
        super().__init__()
        self.replies: dict[str, int] = {}
        self._command = [sys.executable, "-W", "error", "-c", WORKER, store]

    def start(self, *ids: list[str]) -> list[subprocess.Popen[str]]:
        """Let one process for each list of ids open the store, all at the same time."""
        pipe = subprocess.PIPE
        workers = [subprocess.Popen(self._command, stdin=pipe, stdout=pipe, text=True) for _ in ids]
        for worker in workers:
            self.callback(self.enter_context(worker).kill)
        for worker in workers:
            assert worker.stdout is not None
            assert worker.stdout.readline() == "ready\n"
        for worker, worker_ids in zip(workers, ids, strict=True):
            print(*worker_ids, file=worker.stdin, flush=True)
        return workers

    def hear(self, worker: subprocess.Popen[str], most: int | None = None) -> None:
        """Read some replies, or all. Each id has the same reply in all processes."""
        assert worker.stdout is not None
        for count, line in enumerate(worker.stdout, 1):
            id_, reply = line.split()
            assert self.replies.setdefault(id_, int(reply)) == int(reply)
            if count == most:
                return
        assert most is None
        assert worker.wait() in {0, -signal.SIGKILL}


@pytest.fixture(params=["sqlite", "postgres"])
def workers(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Workers]:
    is_file = request.param == "sqlite"
    store = tmp_path / "shop.db" if is_file else request.getfixturevalue("postgres_url")
    with Workers(str(store)) as workers:
        yield workers


def ids_of(name: str, count: int) -> list[str]:
    """Mix ids that all workers send with ids of this one."""
    return [id_ for number in range(count) for id_ in (str(number), f"{name}{number}")]


@pytest.mark.campaign
def test_each_id_counts_once_also_if_its_process_is_killed(workers: Workers) -> None:
    ids = [ids_of(name, 40) for name in "abc"]
    first = workers.start(*ids)
    for worker in first[:2]:
        workers.hear(worker, 15)
        worker.kill()
    for worker in *first, *workers.start(*ids[:2]):
        workers.hear(worker)
    assert sorted(workers.replies.values()) == list(range(1, 161))


# On SQLite, a process that is paused in a transaction has the lock of the file.
@pytest.mark.parametrize("workers", ["postgres"], indirect=True)
def test_a_paused_process_stops_no_other_and_overwrites_nothing(workers: Workers) -> None:
    both = workers.start(ids_of("a", 150), ids_of("b", 150))
    for turn in range(20):
        paused = both[turn % 2]
        other = both[1 - turn % 2]
        paused.send_signal(signal.SIGSTOP)
        workers.hear(other, 20)
        paused.send_signal(signal.SIGCONT)
    for worker in both:
        workers.hear(worker)
    assert sorted(workers.replies.values()) == list(range(1, 451))
