"""Where actors go if a lost host cannot be replaced. `test_ray.py` has this on a real cluster."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

import pytest
from hosts.host_engines import connection_of
from hosts.placed_actors import Add, Counter

from effactor import ActorSystem, pool
from effactor.hosts import ProcessHosts
from effactor.interpreters import Simulation, simulate
from effactor_interpreters.runtime.system.actor_system import system_of

START_TIMEOUT = 60


class Cluster:
    """Starts simulated hosts while it has room, and otherwise fails as Ray does."""

    def __init__(self, system: ActorSystem, patch: pytest.MonkeyPatch) -> None:
        self.system = system
        self.room = 3
        world = system_of(system).world
        start = world.start_host

        async def start_if_room(_world: object, hosts: Any) -> Any:
            if not self.room:
                await asyncio.sleep(START_TIMEOUT)
                raise TimeoutError("no host has started")
            self.room -= 1
            return await start(hosts)

        patch.setattr(type(world), "start_host", start_if_room)

    def host_of(self, path: str) -> Any:
        return connection_of(self.system, path).host

    async def lose_node_of(self, path: str) -> None:
        self.host_of(path).kill()
        await asyncio.sleep(START_TIMEOUT + 1)


def on_cluster(body: Callable[[ActorSystem, Cluster], Awaitable[None]]) -> Any:
    def test(monkeypatch: pytest.MonkeyPatch) -> None:
        async def scenario(sim: Simulation) -> None:
            sim.allow(ConnectionError, TimeoutError)
            async with ActorSystem("home", dispatchers={"far": ProcessHosts(3)}) as system:
                await body(system, Cluster(system, monkeypatch))

        run = simulate(scenario, jitter=0)
        if run.error is not None:
            raise run.error

    return test


@on_cluster
async def test_a_pool_answers_at_once_after_each_loss(
    system: ActorSystem, cluster: Cluster
) -> None:
    workers = await system.spawn(pool(Counter, 3), "pool", dispatcher="far")
    for lost in "/pool/3", "/pool/2":
        await cluster.lose_node_of(lost)
        await asyncio.gather(*(workers.ask(Add(1), timeout=1) for _ in range(9)))
    assert len({cluster.host_of(f"/pool/{number}") for number in (1, 2, 3)}) == 1


@on_cluster
async def test_later_actors_do_not_wait_for_a_host_and_get_one_once_there_is_room(
    system: ActorSystem, cluster: Cluster
) -> None:
    await system.spawn(pool(Counter, 3), "pool", dispatcher="far")
    await cluster.lose_node_of("/pool/3")
    running = {cluster.host_of("/pool/1"), cluster.host_of("/pool/2")}
    async with asyncio.timeout(1):
        await system.spawn(Counter, "shares", dispatcher="far")
    assert cluster.host_of("/shares") in running
    await asyncio.sleep(START_TIMEOUT)
    cluster.room = 1
    await system.spawn(Counter, "asks-for-a-host", dispatcher="far")
    await asyncio.sleep(1)
    await system.spawn(Counter, "alone", dispatcher="far")
    assert cluster.host_of("/alone") not in running


@on_cluster
async def test_without_a_loss_a_lack_of_room_fails_the_spawn(
    system: ActorSystem, cluster: Cluster
) -> None:
    cluster.room = 2
    with pytest.raises(TimeoutError, match="no host has started"):
        await system.spawn(pool(Counter, 3), dispatcher="far")


@on_cluster
async def test_a_lack_of_room_fails_the_spawn_if_the_last_host_was_lost(
    system: ActorSystem, cluster: Cluster
) -> None:
    await system.spawn(Counter, "lost", dispatcher="far")
    cluster.room = 0
    await cluster.lose_node_of("/lost")
    with pytest.raises(TimeoutError, match="no host has started"):
        await system.spawn(Counter, dispatcher="far")
