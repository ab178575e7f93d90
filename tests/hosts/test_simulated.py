"""Hosts in the simulator and in a dry run, and what needs a system of its own."""

import asyncio
from functools import partial
from typing import Any

import pytest
from common import between_messages
from effort import SEED, scaled
from hosts.host_engines import connection_of
from hosts.placed_actors import Account, Add, Counter, Do, Hooked

from effactor import Actor, ActorSystem, AskFailed, free_spawn, pool
from effactor.faults import Faults
from effactor.hosts import ProcessHosts
from effactor.interpreters import Simulation, dry_run, explore, simulate


def passes(scenario: Any, **options: Any) -> Any:
    run = simulate(scenario, **options)
    if run.error is not None:
        raise run.error
    return run.value


@pytest.mark.parametrize("fault", ["crash", "restart"])
def test_a_crash_or_restart_of_a_placed_actor_ends_its_host(fault: str) -> None:
    async def scenario(sim: Simulation) -> list[int]:
        refs = [await sim.system.spawn(Counter, dispatcher="process") for _ in range(3)]
        for ref in refs:
            await ref.ask(Add(5))
        getattr(sim, fault)(refs[0])
        await asyncio.sleep(1)
        return [await ref.ask(Add(1)) for ref in refs if ref.is_alive]

    assert passes(scenario) == ([6, 1] if fault == "crash" else [1, 6, 1])


@pytest.mark.search
@pytest.mark.parametrize("actor", [Counter, pool(Counter, 2)], ids=["one", "pool"])
def test_wherever_a_host_ends_each_ask_ends_and_one_at_most_is_lost(actor: Any) -> None:
    lost: set[int] = set()

    async def scenario(sim: Simulation) -> None:
        ref = await sim.system.spawn(actor, "a", dispatcher="process")
        host = connection_of(sim.system, "/a" if actor is Counter else "/a/1").host

        async def kill() -> None:
            await ref.ask(Add(0))
            host.kill()

        asks = [ref.ask(Add(1)) for _ in range(4)]
        _, *replies = await asyncio.gather(kill(), *asks, return_exceptions=True)
        errors = [type(reply).__name__ for reply in replies if not isinstance(reply, int)]
        lost.add(len(errors))
        assert errors in ([], ["AskLost"])

    verdict = explore(scenario, scaled(60), seed=SEED)
    assert verdict.ok, verdict
    assert lost == {0, 1}


@pytest.mark.search
def test_a_search_finds_that_state_does_not_survive_a_restart() -> None:
    async def scenario(sim: Simulation) -> None:
        ref = await sim.system.spawn(Counter, "a", dispatcher="process")
        try:
            totals = [await ref.ask(Add(1)) for _ in range(2)]
        except AskFailed:
            return
        assert totals == [1, 2]

    assert explore(scenario, schedules=10).ok
    assert not explore(scenario, schedules=200, faults=Faults(restart=True)).ok


@pytest.mark.search
def test_faults_of_messages_act_at_home_only() -> None:
    totals: set[int] = set()

    async def scenario(sim: Simulation) -> None:
        ref = await sim.system.spawn(Counter, "a", dispatcher="process")
        await ref.tell(Add(1))
        await asyncio.sleep(100)
        assert not any("was lost" in dead_letter.reason for dead_letter in sim.system.dead_letters)
        totals.add(await between_messages(sim.system, "/a", lambda actor: actor.save_state()))

    assert explore(scenario, scaled(60), seed=SEED, faults=Faults(budget=1, drop=True)).ok
    assert totals == {0, 1}


def test_a_shutdown_drains_what_hosts_send_and_waits_for_on_stopped() -> None:
    lines: list[str] = []

    class Log(Actor[str]):
        def on_receive(self, message: str) -> None:
            lines.append(message)

    async def scenario() -> None:
        async with ActorSystem(dispatchers={"gpu": ProcessHosts(1)}) as system:
            log = await system.spawn(Log)
            ref = await system.spawn(partial(Hooked, log), dispatcher="gpu")
            await ref.tell(Do(lambda actor: actor.context.self_ref.tell(Add(3))))

    passes(scenario)
    assert lines == ["started", "stopped 3"]


def test_an_actor_that_keeps_its_children_cannot_be_placed() -> None:
    class Keeper(Counter):
        keep_children = True

    async def scenario(sim: Simulation) -> None:
        with pytest.raises(TypeError, match="leave out keep_children or dispatcher"):
            await sim.system.spawn(Keeper, dispatcher="process")

    passes(scenario)


def test_a_dry_run_lists_the_spawn_and_starts_no_host() -> None:
    assert "spawn" in str(dry_run(free_spawn(Counter, "a", dispatcher="process")))


def test_a_host_that_ends_during_a_restart_costs_no_messages(
    caplog: pytest.LogCaptureFixture,
) -> None:
    class Slow(Counter):
        def on_restart(self, error: BaseException) -> None:
            self.total = 10

        async def on_started(self) -> None:
            await asyncio.sleep(2)

    async def scenario(sim: Simulation) -> list[int]:
        ref = await sim.system.spawn(Slow, "a", dispatcher="process")
        await ref.tell(Do(lambda _: asyncio.sleep(9)))
        waiting = [ref.ask_nowait(Add(1)) for _ in range(2)]
        for _ in range(2):
            await asyncio.sleep(1)
            connection_of(sim.system, "/a").kill()
        return await asyncio.gather(*waiting)

    assert passes(scenario) == [11, 12]
    assert "the restart of" not in caplog.text


def test_a_host_that_ends_between_a_reply_and_its_saving_leaves_the_stored_state() -> None:
    async def scenario(sim: Simulation) -> int:
        async with ActorSystem(dispatchers={"far": ProcessHosts(1)}, store="actors.db") as system:
            ref = await system.spawn(Account, "ada")
            await ref.ask(Add(5))
            connection = connection_of(system, "/ada")
            forward = connection.forward

            def end_and_kill(end: Any, *outcome: Any) -> None:
                end(*outcome)
                connection.kill()

            def forward_once(end: Any, *what: Any, **options: Any) -> Any:
                return forward(partial(end_and_kill, end), *what, **options)

            connection.forward = forward_once
            await asyncio.gather(ref.ask(Add(1)), return_exceptions=True)
            return await ref.ask(Add(0))

    assert passes(scenario) == 5
