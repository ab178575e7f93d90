"""Under load, real runs, actors and timers share their commits on Postgres, and lose nothing.

In tests/storage, test_postgres_batches.py has the rules, and test_serial_order.py the oracle.
"""

import asyncio
import os
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Callable, Iterator
from types import SimpleNamespace
from typing import Any, Final, override

import forced_batches
import pytest
from faulty_network import FaultyNetwork
from overlaps import asyncpg
from postgres_node import PostgresNode, with_search_path
from run_module import command_for
from waiting import TIMEOUT, until

from effactor import Actor, ActorSystem, Do, free_call, free_sleep, gather, program, virtual
from effactor.coordination import Limit
from effactor.durable import Durable
from effactor.programs import free_run_child
from effactor_interpreters.durable.machine.state_machine import Machine
from effactor_interpreters.durable.sql import step_turns
from effactor_interpreters.durable.sql.replica import Replica
from effactor_interpreters.storage.database import CommitUnknown
from effactor_interpreters.storage.postgres import driver, lockstep
from effactor_interpreters.storage.postgres.batches import Batch
from effactor_interpreters.storage.shareable import Kind
from effactor_interpreters.storage.transactions import Transaction

pytestmark = pytest.mark.process

NAMES: Final = [f"{number:02}" for number in range(60)]
DOOR: Final = Limit("door", 5)
CALLS: Final[Counter[str]] = Counter()
GATES: Final[dict[str, asyncio.Event]] = {}


async def step(name: str) -> int:
    CALLS[name] += 1
    if "steps" in GATES:
        await GATES["steps"].wait()
    return 1


@program
def job(name: str) -> Do[int]:
    return (yield from free_call(step, name))


@program
def job_with_a_nap(name: str, seconds: float = 0.1) -> Do[int]:
    yield from free_sleep(seconds)
    return (yield from job(name))


@program
def job_behind_a_door(name: str) -> Do[int]:
    return (yield from DOOR.with_permit(job(name)))


@program
def parent() -> Do[int]:
    return sum((yield from gather([free_run_child(job(name)) for name in NAMES])))


WORKFLOWS: Final = [job, job_with_a_nap, job_behind_a_door, parent]


class Tally(Actor[str], persistent="tally"):
    count = 0

    @override
    def save_state(self) -> int:
        return self.count

    @override
    def load_state(self, state: int) -> None:
        self.count = state

    @override
    async def on_receive(self, message: str) -> int:
        if message == "set a timer":
            self.context.schedule_once(0.2, "ring")
        elif message == "ring":
            await self.context.tell(TOTAL, "add")
        if message != "read":
            self.count += 1
        return self.count


TOTAL: Final = virtual(Tally, "total")


class Batches:
    """Watches the batches of this process.

    Attributes:
        largest: The most members of each kind that have succeeded together.
        on_commit: Is called with a batch's kind just before its COMMIT is sent.
    """

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.largest: Counter[Kind] = Counter()
        self.statements: set[str] = set()
        self.on_commit: Callable[[Kind], None] = lambda _kind: None
        succeed = Batch.succeed
        before_commit = Batch.before_commit
        execute_together = lockstep._execute_together

        def note_success(batch: Batch, results: list[object]) -> None:
            for member in batch._running:
                kind = member.shareable.kind
                self.largest[kind] = max(self.largest[kind], len(results))
            succeed(batch, results)

        def note_commit(batch: Batch) -> None:
            before_commit(batch)
            if len(batch._running) > 1:
                self.on_commit(batch._running[0].shareable.kind)

        def note_statement(sql: str, group: Any) -> Transaction[Any]:
            self.statements.add(sql)
            return execute_together(sql, group)

        monkeypatch.setattr(Batch, "succeed", note_success)
        monkeypatch.setattr(Batch, "before_commit", note_commit)
        monkeypatch.setattr(lockstep, "_execute_together", note_statement)


@pytest.fixture(autouse=True)
def _forget_earlier_tests() -> None:
    CALLS.clear()
    GATES.clear()


@pytest.fixture
def batches(monkeypatch: pytest.MonkeyPatch) -> Batches:
    return Batches(monkeypatch)


def with_small_pool(url: str) -> str:
    return f"{url}{'&' if '?' in url else '?'}pool_size=2"


async def run_all(durable: Durable, workflow: Callable[[str], Any]) -> list[int]:
    runs = [durable.run(workflow(name), id=f"{workflow.__name__} {name}") for name in NAMES]
    return await asyncio.wait_for(asyncio.gather(*runs), TIMEOUT)


async def ring_all_timers(system: ActorSystem) -> None:
    """Let each of many actors set a timer, and tell one further actor when it rings."""

    async def ask_all(message: str) -> list[Any]:
        asks = [system.ask(virtual(Tally, name), message, timeout=TIMEOUT) for name in NAMES]
        return await asyncio.gather(*asks)

    async def has_all_tells() -> bool:
        return bool(await system.ask(TOTAL, "read", timeout=TIMEOUT) >= len(NAMES))

    assert await ask_all("set a timer") == [1] * len(NAMES)
    await until(has_all_tells)
    assert await ask_all("read") == [2] * len(NAMES)
    assert await system.ask(TOTAL, "read", timeout=TIMEOUT) == len(NAMES)


def no_idle_seconds(*_: object) -> float:
    return 0.0


@pytest.mark.parametrize("url_fixture", ["postgres_url", "pgbouncer_url"])
async def test_a_busy_service_shares_each_kind_of_transaction_but_none_with_permits(
    request: pytest.FixtureRequest,
    url_fixture: str,
    batches: Batches,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(Replica, "idle_seconds", no_idle_seconds)
    url = with_small_pool(request.getfixturevalue(url_fixture))
    async with ActorSystem(store=url) as system, Durable(system, url, WORKFLOWS) as durable:
        assert await run_all(durable, job_with_a_nap) == [1] * len(NAMES)
        assert await run_all(durable, job_behind_a_door) == [1] * len(NAMES)
        assert await durable.run(parent(), id="parent") == len(NAMES)
        await ring_all_timers(system)
        await asyncio.gather(*(durable.start(job_with_a_nap(name, 1e6), id=name) for name in NAMES))
        await until(lambda: batches.largest[Kind.RELEASE_RUN] > 1)
    assert dict.fromkeys(NAMES, 3) == CALLS
    assert [kind for kind in Kind if batches.largest[kind] < 2] == []
    of_permits = re.compile(r"effactor_(limits|tickets|rests)")
    assert list(filter(of_permits.search, batches.statements)) == []


@pytest.mark.parametrize(("seconds_of_a_beginning", "expected"), [(0, len(NAMES)), (1 / 64, 2)])
async def test_the_runs_of_a_backlog_begin_together_until_they_have_blocked_the_event_loop(
    postgres_url: str, monkeypatch: pytest.MonkeyPatch, seconds_of_a_beginning: float, expected: int
) -> None:
    clock = SimpleNamespace(now=0.0)
    clock.monotonic = lambda: clock.now
    in_this_iteration: list[Machine] = []
    counts: list[int] = []
    replay = Machine.replay

    def timed_replay(machine: Machine) -> Iterator[None]:
        clock.now += seconds_of_a_beginning
        if not in_this_iteration:
            asyncio.get_running_loop().call_soon(in_this_iteration.clear)
        in_this_iteration.append(machine)
        counts.append(len(in_this_iteration))
        yield from replay(machine)

    monkeypatch.setattr(step_turns, "time", clock)
    monkeypatch.setattr(Machine, "replay", timed_replay)
    async with ActorSystem() as system:
        durable = Durable(system, with_small_pool(postgres_url), WORKFLOWS)
        for name in NAMES:
            await durable.start(job(name), id=name)
        async with durable:
            await until(lambda: len(CALLS) == len(NAMES))
    # The first two runs may have been loaded alone.
    assert max(expected - 2, 2) <= max(counts) <= expected


async def test_a_locked_run_neither_holds_up_nor_repeats_the_steps_of_its_batch(
    postgres_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(driver, "STATEMENT_TIMEOUT", TIMEOUT)
    GATES["steps"] = asyncio.Event()
    url = with_small_pool(postgres_url)
    async with ActorSystem() as system, Durable(system, url, WORKFLOWS) as durable:
        runs = {name: asyncio.create_task(durable.run(job(name), id=name)) for name in NAMES}
        await until(lambda: len(CALLS) == len(NAMES))
        operator = await asyncpg.connect(with_search_path(postgres_url))
        try:
            await operator.execute("BEGIN; UPDATE effactor_runs SET reason = '' WHERE id = '30'")
            locked = runs.pop("30")
            GATES["steps"].set()
            await asyncio.gather(*runs.values())
            assert not locked.done()
        finally:
            await operator.close()
        assert await locked == 1
    assert dict.fromkeys(NAMES, 1) == CALLS


@pytest.mark.parametrize("kind", [Kind.APPEND_TO_JOURNAL, Kind.END_RUN], ids=lambda kind: kind.name)
async def test_a_lost_answer_to_a_batch_of_children_repeats_no_step_and_no_exit(
    postgres_server: PostgresNode, postgres_url: str, batches: Batches, kind: Kind
) -> None:
    network = FaultyNetwork(postgres_url)
    has_lost_answer = lose_one_answer(network, batches, kind)
    async with (
        network.open() as url,
        ActorSystem() as system,
        Durable(system, with_small_pool(url), WORKFLOWS) as durable,
    ):
        assert await durable.run(parent(), id="parent") == len(NAMES)
    assert has_lost_answer()
    assert dict.fromkeys(NAMES, 1) == CALLS
    exits = "SELECT inbox_count FROM effactor_runs WHERE id = 'parent'"
    assert postgres_server.sql(exits, postgres_url) == [str(len(NAMES))]


async def test_a_lost_answer_to_a_batch_of_starts_leaves_no_run_without_a_driver(
    postgres_url: str, batches: Batches
) -> None:
    network = FaultyNetwork(postgres_url)
    has_lost_answer = lose_one_answer(network, batches, Kind.START_RUN)
    async with (
        network.open() as url,
        ActorSystem() as system,
        Durable(system, with_small_pool(url), WORKFLOWS) as durable,
    ):
        assert await run_all(durable, job) == [1] * len(NAMES)
    assert has_lost_answer()


@pytest.mark.parametrize(
    "kind",
    [Kind.TAKE_ACTOR, Kind.SAVE_ACTOR, Kind.ADVANCE_TIMER, Kind.ADVANCE_TRACK],
    ids=lambda kind: kind.name,
)
async def test_a_lost_answer_to_a_batch_of_actors_applies_nothing_twice(
    postgres_url: str, batches: Batches, kind: Kind
) -> None:
    network = FaultyNetwork(postgres_url)
    has_lost_answer = lose_one_answer(network, batches, kind)
    async with network.open() as url, ActorSystem(store=with_small_pool(url)) as system:
        await ring_all_timers(system)
    assert has_lost_answer()


async def test_a_silent_connection_tells_each_actor_of_its_batch_that_its_change_may_be_stored(
    postgres_url: str, batches: Batches, monkeypatch: pytest.MonkeyPatch
) -> None:
    network = FaultyNetwork(postgres_url)

    def on_commit(kind: Kind) -> None:
        if kind is Kind.SAVE_ACTOR:
            network.drop_silently()
            monkeypatch.setattr(driver, "STATEMENT_TIMEOUT", 0.5)

    batches.on_commit = on_commit
    async with network.open() as url, ActorSystem(store=with_small_pool(url)) as system:
        asks = [system.ask(virtual(Tally, name), "add", timeout=TIMEOUT) for name in NAMES]
        results = await asyncio.gather(*asks, return_exceptions=True)
        network.cut()
    errors = [result for result in results if isinstance(result, CommitUnknown)]
    assert len(errors) > 1
    assert {error.__context__ for error in errors} == {None}  # its frames could hold the password


def lose_one_answer(network: FaultyNetwork, batches: Batches, kind: Kind) -> Callable[[], bool]:
    """Lose the answer to the COMMIT of the first batch of *kind* that has several members."""
    lost: list[Kind] = []

    def on_commit(committing: Kind) -> None:
        if committing is kind and not lost:
            lost.append(kind)
            network.hold_answer("COMMIT\0").lose()

    batches.on_commit = on_commit
    return lambda: bool(lost)


def test_a_worker_process_obeys_the_request_to_force_batches(postgres_url: str) -> None:
    command = [*command_for("durable.sql.test_shared_commits"), postgres_url]
    variables = {**os.environ, forced_batches.VARIABLE: "1"}
    assert subprocess.check_output(command, env=variables, text=True) == "SAVE_ACTOR TAKE_ACTOR\n"


async def _print_kinds_of_a_lone_message(url: str) -> None:
    batches = Batches(pytest.MonkeyPatch())
    async with ActorSystem(store=url) as system:
        await system.ask(TOTAL, "add", timeout=TIMEOUT)
    print(*sorted(kind.name for kind in batches.largest))  # noqa: T201 - the test reads it


if __name__ == "__main__":
    asyncio.run(_print_kinds_of_a_lone_message(sys.argv[1]))
