"""A `RedisMailbox` in the simulator and in a dry run, and the errors that need no server."""

import asyncio
from functools import partial
from typing import Any

import pytest
import redis
from effort import SEED, scaled
from mailbox_worker import Job, Worker
from waiting import until

from effactor import Actor, ActorRef, ActorSystem, free_ask, free_tell, handler, pool
from effactor.durable import Durable
from effactor.faults import Faults
from effactor.interpreters import Simulation, dry_run, explore, simulate
from effactor.redis import RedisMailbox, RedisRegistryStore

MAILBOX = RedisMailbox("redis://user:secret@127.0.0.1:6379/0", "jobs")
JOBS: ActorRef[Any] = ActorRef.at("redis://localhost/jobs")


def test_the_mailbox_survives_the_crash_of_its_actor_and_delivers_again() -> None:
    def scenario(sim: Simulation) -> None:
        first = Worker()
        ref = sim.spawn(lambda: first, "first", mailbox=MAILBOX)
        sim.run(free_tell(JOBS, Job("wait")).then(free_tell(JOBS, Job("next"))))
        sim.advance(5)
        sim.crash(ref)
        second = Worker()
        second.may_finish.set()
        sim.spawn(lambda: second, "second", mailbox=MAILBOX)
        sim.settle()  # which ends, because an idle actor has no timer
        assert second.names == ["wait", "next"]
        assert second.ids[0] == first.ids[0]

    assert simulate(scenario, max_delay=0).error is None


class Slow(Actor[int]):
    def __init__(self, handled: list[int]) -> None:
        self.handled = handled

    @handler
    async def work(self, number: int) -> None:
        await asyncio.sleep(0.1)
        self.handled.append(number)


@pytest.mark.search
def test_no_restart_loses_or_reorders_a_message() -> None:
    def scenario(sim: Simulation) -> None:
        handled: list[int] = []
        sim.spawn(partial(Slow, handled), "worker", mailbox=MAILBOX)
        for number in range(3):
            sim.run(free_tell(JOBS, number))
        sim.settle()
        assert list(dict.fromkeys(handled)) == [0, 1, 2]

    faults = Faults(budget=2, restart="/worker")
    verdict = explore(scenario, scaled(40), seed=SEED, faults=faults)
    assert verdict, str(verdict)


def test_a_message_that_always_crashes_its_actor_becomes_a_dead_letter() -> None:
    mailbox = RedisMailbox("redis://localhost", "jobs", max_attempts=2)
    names: list[str] = []
    reasons: list[str] = []

    def scenario(sim: Simulation) -> None:
        sim.run(free_tell(JOBS, Job("wait")))
        for number in range(3):
            ref = sim.spawn(partial(Worker, names), f"worker-{number}", mailbox=mailbox)
            sim.advance(5)
            sim.crash(ref)
        reasons.extend(each.reason for each in sim.system.dead_letters)

    simulate(scenario, max_delay=0)
    assert names == ["wait", "wait"]
    assert reasons == ["none of its 2 attempts has finished"]


def test_the_message_of_a_killed_replica_comes_again_after_its_lease() -> None:
    async def scenario(sim: Simulation) -> None:
        clock = asyncio.get_running_loop().time
        first = Worker()
        second = Worker()
        second.may_finish.set()
        async with ActorSystem("first") as system, Durable(system, "runs.db", []):
            await system.spawn(lambda: first, mailbox=MAILBOX)
            reply = sim.system.ask(JOBS, Job("wait"), timeout=100)
            asking = asyncio.create_task(reply)
            await until(lambda: first.names)
            sim.kill_replica(system)
        killed_at = clock()
        await sim.system.spawn(lambda: second, mailbox=MAILBOX)
        assert await asking == "WAIT"
        assert clock() - killed_at > MAILBOX.lease - 2

    assert simulate(scenario, max_delay=0).error is None


class Forwarder(Actor[Job]):
    @handler
    async def forward(self, message: Job) -> str:
        return str(await JOBS.ask(message))


@pytest.mark.parametrize("actor", [Forwarder, partial(Forwarder), pool(Forwarder, 2)])
def test_an_actor_on_a_host_has_a_mailbox_and_asks_an_address(actor: Any) -> None:
    async def scenario(sim: Simulation) -> None:
        await sim.system.spawn(Worker, mailbox=MAILBOX)
        mailbox = RedisMailbox("redis://localhost", "forwarded")
        await sim.system.spawn(actor, mailbox=mailbox, dispatcher="process")
        assert await ActorRef[Job].at(mailbox.address).ask(Job("a")) == "A"

    assert simulate(scenario, max_delay=0).error is None


def test_a_dry_run_shows_the_address() -> None:
    trace = dry_run(free_tell(JOBS, Job("a")).then(free_ask(JOBS, Job("b"))))
    assert "redis://localhost/jobs" in trace.to_json()


def test_nothing_that_describes_a_mailbox_has_its_password() -> None:
    store = RedisRegistryStore("redis://user:secret@127.0.0.1/2")
    assert "secret" not in repr([MAILBOX, vars(MAILBOX), store, vars(store)])
    assert MAILBOX.address == "redis://127.0.0.1/jobs"
    assert RedisMailbox("rediss://:secret@host:7/2", "a").address == "rediss://host:7/2/a"


@pytest.mark.parametrize(
    "address",
    ["redis://:secret@host/a", "redis://host/a?password=secret", "redis://user:secret/x@host/a"],
)
def test_an_address_with_a_password_is_refused_without_showing_it(address: str) -> None:
    with pytest.raises(ValueError, match=r"RedisMailbox\(url, key\).ref\(system\)") as caught:
        ActorRef[Any].at(address)
    assert "secret" not in str(caught.value)


@pytest.mark.parametrize("address", ["redis://host/shop/till", "redis://host/", "http://host/a"])
def test_an_address_must_name_one_key(address: str) -> None:
    with pytest.raises(ValueError, match="must name the key of a RedisMailbox"):
        ActorRef[Any].at(address)


@pytest.mark.parametrize(
    ("arguments", "text"),
    [
        (("amqp://:secret@host", "a"), "must begin with redis://"),
        (("redis://:secret/1@host", "a"), "invalid port"),
        (("redis://host/x", "a"), "database number"),
        ((redis.Redis(password="secret"), "a"), "redis.asyncio.Redis"),  # noqa: S106
        (("redis://host", "a/b"), "key"),
        (("redis://host", "a", 0), "maxlen"),
    ],
)
def test_wrong_arguments_are_refused(arguments: tuple[Any, ...], text: str) -> None:
    with pytest.raises((TypeError, ValueError), match=text) as caught:
        RedisMailbox(*arguments)
    assert "secret" not in str(caught.value)


def test_redis_is_refused_as_a_broker() -> None:
    url: Any = "redis://:secret@host"
    with pytest.raises(ValueError, match=r"Kafka.*RedisMailbox") as caught:
        ActorSystem(broker=url)
    assert "secret" not in str(caught.value)
