"""Trials in which two real workers block their event loops at random, each time for over a lease.

A seed draws the runs, and the place and length of each block. The machine decides which worker gets
a run, and which statements a block interrupts. No fault happens, so the oracle is exact:

* Each step begins once, and each run has the right result.
* Both workers keep their first lease.
* Each caller gets its answer, in the workers and outside of them.
* The log names each blocking line while it blocks, and has no other complaint.
"""

import asyncio
import random
from collections import Counter
from collections.abc import Callable
from typing import Final, NamedTuple, get_args

from blocking_programs import UNREAD, Block, Errand, Healthy, Place, Verb, Work, in_sequence
from real_replicas import Cluster, Notes
from waiting import until

from effactor_interpreters.storage.postgres.driver import STATEMENT_TIMEOUT

LEASE: Final = 3.0
"""Seconds. An overloaded machine still lets a thread renew it."""
BLOCKED: Final = "has been blocked for"
"""Part of the warning about a blocked loop."""

_PLACES: Final[tuple[Place, ...]] = get_args(Place)
_WORKS: Final[tuple[Work, ...]] = get_args(Work)
_VERBS: Final[tuple[Verb, ...]] = get_args(Verb)
_HEALTHY_RUNS: Final = 4


class Run(NamedTuple):
    """A run, which a client outside of the workers starts after *delay* seconds."""

    name: str
    delay: float
    actions: tuple[Block | Healthy, ...]


class Trial:
    """What one seed draws. Consecutive seeds take turns at the route and at the places."""

    def __init__(self, seed: int) -> None:
        self._random = random.Random(seed)
        self.seed: Final = seed
        self.is_behind_pgbouncer: Final = seed % 2 == 1
        self.pool_size: Final = self._random.choice([1, 2, 10])
        # One block also outlasts the timeout of a statement. The others have two lines in all.
        place = _PLACES[seed % len(_PLACES)]
        self.blocks: Final = [self._block("block 0", place, [STATEMENT_TIMEOUT], times=1)]
        short_blocks = self._random.choice([[[LEASE], [LEASE]], [[LEASE, LEASE]]])
        for number, seconds in enumerate(short_blocks, start=1):
            place = self._random.choice(_PLACES)
            self.blocks.append(self._block(f"block {number}", place, seconds, times=2))
        self.runs: Final = [self._run_around(block) for block in self.blocks]
        for number in range(_HEALTHY_RUNS):
            actions = self._healthy(f"healthy {number}", 3, LEASE)
            self.runs.append(Run(f"run {number}", self._delay(), actions))

    def _block(self, name: str, place: Place, least_seconds: list[float], *, times: int) -> Block:
        draw = self._random
        errands = [Errand(f"errand {n} of {name}", draw.choice(_VERBS)) for n in range(8)]
        return Block(
            name,
            place,
            seconds=tuple(
                round(each + draw.uniform(0.1, 0.5) * LEASE, 2) for each in least_seconds
            ),
            times=times,
            errands=tuple(errands),
            lead=draw.uniform(0, 0.03),
            has_slow_warning=draw.random() < 0.3,
        )

    def _healthy(self, name: str, count: int, most_seconds: float) -> tuple[Healthy, ...]:
        draw = self._random
        return tuple(
            Healthy(
                f"{name}.{n}", draw.choice(_WORKS), draw.choice([0, draw.uniform(0, most_seconds)])
            )
            for n in range(count)
        )

    def _delay(self) -> float:
        return self._random.choice([0, self._random.uniform(0, LEASE)])

    def _run_around(self, block: Block) -> Run:
        before = self._healthy(f"early {block.name}", self._random.randint(0, 1), 1)
        after = self._healthy(f"late {block.name}", 1, 2)
        if block.place == "log of effactor":
            # The run waits until it has a signal that it never reads, and then ends with a warning.
            actions = (*before, Healthy(f"wait for {block.name}", "signal", 0), block)
            return Run(f"run of {block.name}", self._delay(), actions)
        return Run(f"run of {block.name}", self._delay(), (*before, block, *after))

    def errands(self) -> list[Errand]:
        return [errand for block in self.blocks for errand in block.errands]

    def steps(self) -> list[str]:
        """List the names that the steps note when they begin."""
        names = [errand.name for errand in self.errands()]
        for action in (action for run in self.runs for action in run.actions):
            if isinstance(action, Block):
                names.append(f"before {action.name}")
                if action.place not in {"body", "log of effactor"}:
                    names.append(action.name)
            else:
                names.append(action.name)
                if action.work == "gather":
                    names.append(f"beside {action.name}")
        return names


async def run_trial(trial: Trial, cluster: Cluster, leases: Callable[[], list[str]]) -> None:
    """Run and check a trial in an empty cluster. *leases* reads the names of the replicas."""
    notes = cluster.notes
    workers = [await cluster.start(LEASE, has_network=False) for _ in range(2)]
    first_leases = await asyncio.to_thread(leases)

    async def check_log_regularly() -> None:
        # So a trial ends at its first fault. After a lost lease, it might not end at all.
        while True:
            _check_log(notes)
            await asyncio.sleep(0.5)

    async with asyncio.TaskGroup() as background:
        checking = background.create_task(check_log_regularly())
        async with asyncio.TaskGroup() as clients:
            for run in trial.runs:
                clients.create_task(_be_client(cluster, run))
        await until(lambda: len(notes.find("answered")) >= len(trial.errands()), interval=0.2)
        for block in trial.blocks:
            await notes.wait_for("unblocked", block.lines[-1])
        checking.cancel()

    _check_same("leases", await asyncio.to_thread(leases), first_leases)
    for worker in workers:
        await cluster.terminate(worker)
    _check_log(notes)
    _check_same("steps", [note.subject for note in notes.find("begun")], trial.steps())
    answers = [note.subject for note in notes.find("answered")]
    _check_same("answers", answers, [f"{each.name}: {each.name}" for each in trial.errands()])
    unnamed = _unnamed_lines(notes)
    assert not unnamed, f"the log has not named these lines while they blocked: {unnamed}"


def _check_same(what: str, found: list[str], expected: list[str]) -> None:
    extra = list(Counter(found) - Counter(expected))
    missing = list(Counter(expected) - Counter(found))
    assert not extra, f"unexpected or repeated {what}: {extra}"
    assert not missing, f"missing {what}: {missing}"


async def _be_client(cluster: Cluster, run: Run) -> None:
    client = cluster.client
    await asyncio.sleep(run.delay)
    await client.start(in_sequence(run.actions), id=run.name)
    last = run.actions[-1]
    if isinstance(last, Block) and last.place == "log of effactor":
        await client.signal(run.name, last.name)
    for action in run.actions:
        if isinstance(action, Healthy) and action.work == "signal":
            await asyncio.sleep(action.seconds)
            await client.signal(run.name, action.name, action.name)
    result = await client.result(run.name)
    assert result == [action.name for action in run.actions], f"{run.name} has returned {result}"


def _check_log(notes: Notes) -> None:
    """Check that the workers have logged only the warnings and errors that a trial provokes."""
    provoked = (
        BLOCKED,
        "has blocked the event loop for",  # `free_call` says so after a `def` has returned
        f"{UNREAD} [\"signal 'block ",
        "the application reports",
        "has stood still for",  # a true report on an overloaded machine, and no lost lease yet
    )
    texts = [note.subject for note in notes.find("logged") + notes.find("crashed")]
    complaints = [text for text in texts if not any(part in text for part in provoked)]
    assert not complaints, f"the workers have logged {complaints}"


def _unnamed_lines(notes: Notes) -> list[str]:
    """List the lines that their worker has not logged while they blocked."""
    unnamed: list[str] = []
    for begin in notes.find("blocking"):
        line = begin.subject
        ends = notes.find("unblocked", line, begin.pid)
        end = min(note.at for note in ends if note.at > begin.at)
        warnings = notes.find("logged", line, begin.pid)
        if not any(begin.at < warning.at < end for warning in warnings):
            unnamed.append(line)
    return unnamed
