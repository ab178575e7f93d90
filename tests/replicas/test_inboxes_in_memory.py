"""A persistent actor's tell finds the process that has a run in its memory, or is a dead letter."""

import asyncio
from typing import Any
from unittest import mock

import pytest
from lease_rows import query
from replicas.copies import ADA, SERVER, clock, on_each_store, replicas, until_delivered
from waiting import until

from effactor import ActorRef, ActorSystem, free_call, free_inbox, program
from effactor.errors import StoreFailed
from effactor.interpreters import Simulation, simulate
from effactor_interpreters.runtime.outbox.relay import LEASE, UNCLAIMED, OutboxRelay
from effactor_interpreters.storage.outbox import entries as outbox


class Job:
    """A run in memory that receives messages until it gets "end"."""

    def __init__(self) -> None:
        self.refs: list[ActorRef[str]] = []
        self.got: list[str] = []

    @program
    def _work(self):
        inbox = yield from free_inbox(str)
        yield from free_call(self.refs.append, inbox.ref)
        while "end" not in self.got:
            self.got.append((yield from inbox.receive()))

    async def begin(self, system: ActorSystem) -> ActorRef[str]:
        self.task = asyncio.ensure_future(system.run_free(self._work()))
        await until(lambda: self.refs)
        return self.refs[0]


async def send(system: ActorSystem, to: ActorRef[str], *texts: str) -> None:
    async def tell(_diary: object) -> None:
        for text in texts:
            await to.tell(text)

    await system.ask(ADA, tell)


def dead(system: ActorSystem) -> list[object]:
    return [letter.message for letter in system.dead_letters]


def in_simulator(scenario: Any) -> None:
    run = simulate(scenario)
    if run.error is not None:
        raise run.error


@pytest.mark.thorough
@on_each_store
async def test_the_messages_reach_the_run_in_order_from_either_process(first, second) -> None:
    job = Job()
    ref = await job.begin(first)
    await send(second, ref, "a", "b")
    await send(first, ref, "c")
    await send(second, ref, "end", "late")
    await job.task
    await until_delivered(first)
    assert job.got == ["a", "b", "c", "end"]
    assert dead(first) == ["late"]
    assert dead(second) == []


def test_a_handler_that_fails_sends_nothing() -> None:
    async def scenario(sim: Simulation) -> None:
        async with replicas(1) as (system,):
            job = Job()
            ref = await job.begin(system)

            async def fail(_diary: object) -> None:
                await ref.tell("uncommitted")
                raise LookupError

            await asyncio.gather(system.ask(ADA, fail), return_exceptions=True)
            await send(system, ref, "end")
            await job.task
            assert job.got == ["end"]

    in_simulator(scenario)


def test_an_entry_that_is_delivered_twice_enters_the_inbox_once() -> None:
    advance = outbox.advance
    forgotten = []

    def forgetting_once(track, progress, limit):
        if not progress.is_empty and not forgotten:
            forgotten.append(progress)
            progress = outbox.TrackProgress()
        return advance(track, progress, limit)

    async def scenario(sim: Simulation) -> None:
        async with replicas(1) as (system,):
            job = Job()
            ref = await job.begin(system)
            await send(system, ref, "a", "a")
            await until_delivered(system)
            await send(system, ref, "end")
            await job.task
            assert job.got == ["a", "a", "end"]

    with mock.patch.object(outbox, "advance", forgetting_once):
        in_simulator(scenario)
    assert forgotten


def test_each_entry_for_a_dead_process_is_a_dead_letter_when_it_has_waited_30_seconds(caplog):
    async def scenario(sim: Simulation) -> None:
        async with replicas(2) as (doomed, other):
            jobs = [Job(), Job()]
            refs = [await job.begin(doomed) for job in jobs]
            sim.kill_replica(doomed)
            await asyncio.gather(*(job.task for job in jobs), return_exceptions=True)
            await asyncio.sleep(LEASE)
            began = clock()
            await send(other, refs[0], "first")
            await asyncio.sleep(10)
            await send(other, refs[1], "second")
            for seconds, letters in [(-1, []), (1, ["first"]), (9, ["first"])]:
                await asyncio.sleep(began + UNCLAIMED + seconds - clock())
                assert dead(other) == letters
            await asyncio.sleep(2)
            assert dead(other) == ["first", "second"]
            assert not await query(other, "SELECT 1 FROM effactor_outbox")

    in_simulator(scenario)
    assert "they wait until a process can deliver them" not in caplog.text


def test_after_an_outage_of_the_store_a_living_process_still_gets_its_entries() -> None:
    poll = OutboxRelay._poll
    down_until: dict[object, float] = {}

    async def failing_poll(relay: OutboxRelay) -> float:
        if clock() < down_until.get(relay.system.name, 0):
            raise StoreFailed(SERVER, "it is down")
        return await poll(relay)

    async def scenario(sim: Simulation) -> None:
        async with (
            ActorSystem("owner", store=SERVER) as owner,
            ActorSystem("other", store=SERVER) as other,
        ):
            job = Job()
            ref = await job.begin(owner)
            down_until.update(other=clock() + 2 * UNCLAIMED, owner=clock() + 2 * UNCLAIMED + 2)
            await send(other, ref, "end")
            await asyncio.wait_for(job.task, 3 * UNCLAIMED)
            assert dead(other) == []

    with mock.patch.object(OutboxRelay, "_poll", failing_poll):
        in_simulator(scenario)
