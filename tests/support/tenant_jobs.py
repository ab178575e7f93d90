"""The oracle of rounds: random senders and rounds of many shapes, checked against their notes.

Each accepted signal is read exactly once or is shown as waiting, in the order of its name. One
round runs at a time, and only on a worker of its workflow. Signals are left waiting only after a
cancellation, or after a round that has read nothing.

It runs in the simulator, and on real workers. The caller kills the workers meanwhile.
"""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from itertools import combinations, count, groupby
from random import Random
from typing import Any, Final, NamedTuple

import replica_programs

from effactor import (
    Do,
    Program,
    Timeout,
    bracket,
    fail,
    free_call,
    free_run_child,
    free_sleep,
    free_wait_for_signal,
    program,
    race,
)
from effactor.durable import Durable
from effactor.errors import Failed, RunCancelled, RunStuck
from effactor.programs import Again, free_random, free_uuid, step_key

NAMES: Final = ("edit", "delete")
SHAPES: Final = ("one", "batch", "fails first", "fails later", "bug", "again", "child", "latest")
_SENDERS: Final = 3


class RoundNote(NamedTuple):
    """What a step has noted: "begin", "end", or the value of a signal."""

    tenant: str
    round: str
    workflow: str
    what: str


async def write_note(text: str, seconds: float) -> None:
    replica_programs.note("round", text, step_key())
    await asyncio.sleep(seconds)


def corrupt_file() -> None:
    raise KeyError("page")


class _Round(NamedTuple):
    tenant: str
    id: str
    workflow: str
    pace: float

    def note(self, what: str) -> Program[None, Any]:
        text = " ".join(RoundNote(self.tenant, self.id, self.workflow, what))
        return free_call(write_note, text, self.pace / 4).uninterruptible()

    def next_signal(self) -> Program[Any, Any]:
        return race(*(free_wait_for_signal(name) for name in NAMES))


@program
def read_some(this: _Round, most: int) -> Do[None, Any]:
    with suppress(Timeout):
        for _ in range(most):
            yield from this.next_signal().timeout(this.pace).bind(this.note)


@program
def in_shape(this: _Round, shape: str) -> Do[Again | None, Any]:
    if shape == "fails first":
        yield from fail("no connection")
    yield from read_some(this, {"batch": 20, "drain": 10**6}.get(shape, 1))
    match shape:
        case "fails later":
            yield from fail("rejected")
        case "bug":
            yield from free_call(corrupt_file)
        case "again":
            return Again(scan(this.tenant, this.pace, round_id=this.id))
        case "child":
            yield from free_run_child(scan_page(this.pace))
        case "latest":
            work = free_sleep(this.pace * 3)
            yield from race(work, this.next_signal().bind(this.note))
        case _:
            pass
    return None


@program
def job(workflow: str, tenant: str, pace: float, shape: str, round_id: str) -> Do[Any, Any]:
    this = _Round(tenant, round_id or str((yield from free_uuid())), workflow, pace)
    shape = shape or SHAPES[int((yield from free_random()) * len(SHAPES))]
    work = bracket(this.note("begin"), lambda _: in_shape(this, shape), lambda _: this.note("end"))
    return (yield from work)


@program
def sync(tenant: str, pace: float, shape: str = "") -> Do[Any, Any]:
    return (yield from job("sync", tenant, pace, shape, ""))


@program
def scan(tenant: str, pace: float, round_id: str = "") -> Do[Any, Any]:
    return (yield from job("scan", tenant, pace, "", round_id))


@program
def scan_page(seconds: float) -> Do[None]:
    yield from free_sleep(seconds)


JOBS: Final = (sync, scan, scan_page)
KINDS_OF_WORKERS: Final = (["sync"], ["scan", "scan_page"])


def jobs_named(names: list[str] | None) -> list[Any] | None:
    return None if names is None else [each for each in JOBS if each.__name__ in names]


class _Sent(NamedTuple):
    """An accepted signal, with the logical times at which its call began and returned."""

    name: str
    began: int
    returned: int


class Tenant:
    """The senders and the operator of one id. *pace* is the usual pause, in seconds."""

    def __init__(self, client: Durable, name: str, random: Random, pace: float) -> None:
        self._client = client
        self._id = name
        self._random = random
        self._pace = pace
        self._clock = count(1)
        self._sent: dict[str, _Sent] = {}
        self._last_start = 0  # when the latest signal with start= began
        self._cancellations = 0
        self._last_cancel = 0  # when the latest cancellation returned

    async def use(self, actions: int) -> None:
        """Let several senders act, and wait until no round is left."""
        await self._send(sync(self._id, self._pace))
        await asyncio.gather(*(self._act(actions) for _ in range(_SENDERS)))
        await self._wait_for_last_round()

    async def _act(self, actions: int) -> None:
        for _ in range(actions):
            await asyncio.sleep(self._pace * self._random.choice([0, 0, 0.25, 1, 1.5, 8, 20]))
            start = self._random.choice([sync, sync, scan])(self._id, self._pace)
            draw = self._random.random()
            if draw < 0.1:
                was_running = await self._client.cancel(self._id)
                self._cancellations += was_running
                self._last_cancel = next(self._clock)
            elif draw < 0.2:
                with suppress(LookupError):
                    await self._send(None)
            elif draw < 0.35:
                value = self._random.choice(list(self._sent))
                await self._send_again(value, start)
            else:
                # A burst is more than a program holds in memory, so the rest stays in the inbox.
                for _ in range(40 if draw > 0.99 else 1):
                    await self._send(start)

    async def _send(self, start: Program[Any, Any] | None) -> None:
        name = self._random.choice(NAMES)
        began = next(self._clock)
        value = f"signal-{began}"
        await self._client.signal(self._id, name, value, key=value, start=start)
        self._sent[value] = _Sent(name, began, next(self._clock))
        if start is not None:
            self._last_start = max(self._last_start, began)

    async def _send_again(self, value: str, start: Program[Any, Any]) -> None:
        """Use a key again. That is refused exactly if the name differs."""
        is_refused = False
        try:
            await self._client.signal(self._id, "edit", value, key=value, start=start)
        except ValueError:
            is_refused = True
        assert is_refused == (self._sent[value].name != "edit")

    async def _wait_for_last_round(self) -> None:
        while True:
            with suppress(RunStuck):
                with suppress(Failed, KeyError, RunCancelled):
                    await self._client.result(self._id)
                return
            with suppress(ValueError):  # a cancellation has got there first
                await self._client.fail(self._id)

    async def check(self, read_notes: Callable[[], list[tuple[str, str]]]) -> None:
        """Compare the status with the notes, which are step keys with their texts."""
        notes = self._own(read_notes())
        status = await self._client.status(self._id)
        assert status.state not in {"running", "stuck"}
        assert status.waiting_signals == len(self._sent) - len(self._read_in(notes))
        rounds = [list(group) for _, group in groupby(notes, lambda note: note.round)]
        assert len(rounds) == len({note.round for note in notes})
        # A round that is cancelled in the backlog ends without a note.
        assert 0 <= status.rounds - len(rounds) <= self._cancellations
        if status.waiting_signals and self._last_cancel < self._last_start:
            assert not self._read_in(rounds[-1])

        await self._send(sync(self._id, self._pace, "drain"))
        await self._client.result(self._id)
        notes = self._own(read_notes())
        read = self._read_in(notes)
        assert sorted(read) == sorted(self._sent)
        for first, second in combinations([self._sent[value] for value in read], 2):
            assert first.name != second.name or first.began < second.returned
        edges = [note.what for note in notes if note.what not in self._sent]
        assert edges == ["begin", "end"] * (len(edges) // 2)

    def _own(self, keys_and_texts: list[tuple[str, str]]) -> list[RoundNote]:
        """Return this tenant's notes. A step that a kill has repeated counts once, by its key."""
        by_key: dict[str, str] = {}
        for key, text in keys_and_texts:
            assert by_key.setdefault(key, text) == text
        notes = [RoundNote(*text.split()) for text in by_key.values()]
        return [note for note in notes if note.tenant == self._id]

    def _read_in(self, notes: list[RoundNote]) -> list[str]:
        return [note.what for note in notes if note.what not in {"begin", "end"}]
