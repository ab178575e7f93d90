"""What virtual actors promise, in every world."""

import asyncio
import logging
import math
from collections.abc import AsyncIterator, Iterable
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any, Never, cast

import pytest
from returns.maybe import Some
from waiting import until
from worlds import World, in_one_world

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    AfterIdle,
    AllForOneStrategy,
    Directive,
    Do,
    FailedWith,
    MemoryMailbox,
    Message,
    OneForOneStrategy,
    RegistryStore,
    SendOptions,
    StopMode,
    StopPolicy,
    VirtualActorRegistry,
    free_ask,
    free_tell,
    handler,
    program,
    spaced,
    virtual,
)
from effactor.actors import (
    CancellationToken,
    MemoryRegistryStore,
    RestForOneStrategy,
    SupervisorStrategy,
    VirtualId,
    free_ask_stream,
    stash,
)
from effactor.actors._ref import HowToStop
from effactor.errors import (
    ActorStopped,
    AskCancelled,
    AskTimeout,
    Deadlock,
    HandlerFailed,
    MailboxFull,
)
from effactor.events import Started
from effactor_interpreters.runtime.actors.finding import ref_at
from effactor_interpreters.runtime.system.actor_system import system_of

log: list[Any] = []
database: dict[str, list[Any]] = {}


@pytest.fixture(autouse=True)
def _fresh() -> None:
    log.clear()
    database.clear()


class Session(Actor[Any]):
    """Keeps what it was told, in a database between its instances."""

    def stop_policy(self) -> StopPolicy:
        return AfterIdle(seconds=5)

    async def on_started(self) -> None:
        self.id = self.context.self_ref.name
        log.append(f"{self.id} starts")
        await asyncio.sleep(1)
        self.history = list(database.get(self.id, []))

    async def on_receive(self, message: Any) -> list[Any]:
        self.history.append(message)
        await asyncio.sleep(0.01)
        return list(self.history)

    async def on_stopped(self) -> None:
        await asyncio.sleep(1)
        database[self.id] = self.history
        log.append(f"{self.id} stopped")


class Other(Session):
    """Another class."""


# ------------------------------------------------------------ activation


async def test_the_first_message_starts_the_actor_and_idleness_stops_it(
    system: ActorSystem,
) -> None:
    registry = VirtualActorRegistry(system)
    assert await registry.ask(Session, "s1", "hello") == ["hello"]
    assert await registry.ask(Session, "s1", "again") == ["hello", "again"]
    await registry.tell(Session, "s2", "hi")
    assert await registry.ask(Session, "s2", "there") == ["hi", "there"]
    assert registry.is_active(Session, "s1")
    await asyncio.sleep(20)
    assert not registry.is_active(Session, "s1")
    assert await registry.ask(Session, "s1", "back") == ["hello", "again", "back"]
    assert log == ["s1 starts", "s2 starts", "s1 stopped", "s2 stopped", "s1 starts"]


async def test_concurrent_first_messages_build_exactly_one_instance(system: ActorSystem) -> None:
    registry = VirtualActorRegistry(system)
    asks = (registry.ask(Session, "a", number) for number in range(100))
    replies = await asyncio.gather(*asks)
    assert sorted(len(reply) for reply in replies) == list(range(1, 101))
    assert log == ["a starts"]


async def test_a_failing_on_started_fails_all_who_wait_and_the_next_message_tries_again(
    system: ActorSystem,
) -> None:
    class Fragile(Actor[str]):
        broken = True

        async def on_started(self) -> None:
            log.append("try")
            await asyncio.sleep(1)
            if Fragile.broken:
                raise ConnectionError("database")

        def on_receive(self, message: str) -> str:
            return message

    Fragile.broken = True
    store = MemoryRegistryStore()
    registry = VirtualActorRegistry(system, store)
    asks = (registry.ask(Fragile, "f", str(number)) for number in range(3))
    await registry.tell(Fragile, "f", "lost")
    errors = await asyncio.gather(*asks, return_exceptions=True)
    assert [type(error) for error in errors] == [ConnectionError] * 3
    assert log == ["try"]
    assert [dead_letter.message for dead_letter in system.dead_letters] == ["lost"]
    assert "failed to start" in system.dead_letters[0].reason
    await asyncio.sleep(1)
    assert not registry.active_ids
    assert await store.list_all() == []
    Fragile.broken = False
    assert await registry.ask(Fragile, "f", "now") == "now"
    log.clear()


async def test_a_failing_constructor_is_raised_and_leaves_nothing(system: ActorSystem) -> None:
    class Broken(Actor[str]):
        def __init__(self) -> None:
            raise LookupError

        def on_receive(self, message: str) -> None: ...

    registry = VirtualActorRegistry(system)
    for _ in range(2):
        with pytest.raises(LookupError):
            await registry.ask(Broken, "b", "x")
    assert not registry.active_ids
    assert not system_of(system).cells


async def test_a_constructor_that_fails_at_the_boundary_fails_the_mail_that_waits(
    system: ActorSystem,
) -> None:
    class Once(Actor[str]):
        made = 0

        def __init__(self) -> None:
            Once.made += 1
            if Once.made > 1:
                raise LookupError

        async def on_receive(self, message: str) -> None:
            await asyncio.sleep(1)

        async def on_stopped(self) -> None:
            await asyncio.sleep(1)

    Once.made = 0
    registry = VirtualActorRegistry(system)
    await registry.tell(Once, "o", "x")
    stopping = asyncio.create_task(registry.deactivate(Once, "o"))
    await asyncio.sleep(1.5)
    with pytest.raises(LookupError):
        await registry.ask(Once, "o", "y")
    await stopping
    assert not registry.active_ids


async def test_a_handler_of_an_actor_may_ask_virtual_actors_and_so_may_a_program(
    system: ActorSystem,
) -> None:
    @dataclass(frozen=True)
    class Say(Message[str]):
        text: str

    class Echo(Actor[Say]):
        @handler
        def say(self, message: Say) -> str:
            return message.text

    class Front(Actor[str]):
        async def on_receive(self, message: str) -> str:
            asked = await registries[0].ask(Echo, "plain", Say(message))
            run = await self.context.run_free(free_ask(virtual(Echo, "free"), Say(message)))
            return asked + run

    registries: list[VirtualActorRegistry] = []

    registries[:] = [VirtualActorRegistry(system)]
    front = await system.spawn(Front)
    assert await front.ask("x") == "xx"

    @program
    def both() -> Do[str, Any]:
        yield from free_tell(virtual(Echo, "free"), Say("told"))
        reply = yield from free_ask(virtual(Echo, "free"), Say("asked"))
        return reply

    assert await system.run_free(both()) == "asked"
    asked = free_ask(virtual(Session, "s"), object())
    assert len(await system.run_free(asked.timeout(10))) == 1


async def test_a_program_gets_what_the_handler_raised_as_a_failure(system: ActorSystem) -> None:
    class Breaks(Actor[str]):
        def on_receive(self, message: str) -> Never:
            raise LookupError(message)

    registry = VirtualActorRegistry(system)
    failed = await system.run_free(free_ask(virtual(Breaks, "b"), "x").exit())
    assert isinstance(failed, FailedWith)
    assert type(failed.error) is HandlerFailed
    with pytest.raises(LookupError):
        await registry.ask(Breaks, "b", "x")


async def test_a_program_takes_the_items_of_a_virtual_actor_one_by_one(system: ActorSystem) -> None:
    @dataclass(frozen=True)
    class Count(Message[list[int], ValueError]):
        to: int

    class Counter(Actor[Count]):
        @handler
        async def count(self, message: Count) -> AsyncIterator[int]:
            log.append("begins")
            try:
                for number in range(message.to):
                    await asyncio.sleep(0.1)
                    yield number
            finally:
                log.append("ends")
            if message.to > 3:
                msg = "too far"
                raise ValueError(msg)

    registry = VirtualActorRegistry(system, idle_seconds=1)

    @program
    def first_of_many() -> Do[Any, Any]:
        replies = yield from free_ask_stream(virtual(Counter, "c"), Count(1000), credits=1)
        return (yield from replies.next())

    listed = free_ask_stream(virtual(Counter, "c"), Count(3)).bind(lambda stream: stream.to_list())
    assert not registry.active_count
    assert await system.run_free(listed) == [0, 1, 2]
    assert await system.run_free(first_of_many()) == Some(0)
    await asyncio.sleep(0.001)  # it is asked to stop, and does
    assert log == ["begins", "ends"] * 2
    failing = free_ask_stream(virtual(Counter, "c"), Count(4)).bind(lambda r: r.to_list())
    with pytest.raises(ValueError, match="too far"):
        await system.run_free(failing)
    # A program is a value: run again after the actor has left, it starts the next.
    await registry.deactivate(Counter, "c")
    assert await system.run_free(listed) == [0, 1, 2]


async def test_a_program_fails_with_what_keeps_a_virtual_actor_from_starting(
    system: ActorSystem,
) -> None:
    class Broken(Actor[str]):
        def __init__(self) -> None:
            raise LookupError("no")

        def on_receive(self, message: str) -> None: ...

    class NotStarting(Actor[str]):
        async def on_started(self) -> None:
            raise LookupError("no")

        def on_receive(self, message: str) -> None: ...

    registry = VirtualActorRegistry(system)
    for kind in (Broken, NotStarting):
        asked = free_ask(virtual(kind, "b"), "x")
        streamed = free_ask_stream(virtual(kind, "b"), "x").bind(lambda stream: stream.to_list())
        for request in (asked, streamed):
            failed = await system.run_free(request.exit())
            assert isinstance(failed, FailedWith)
            assert type(failed.error) is HandlerFailed
            assert isinstance(failed.error.cause, LookupError)
            assert failed.error.target == f"/sim{VirtualId.of(kind, 'b').path}"
    with pytest.raises(LookupError, match="no"):
        await system.run_free(free_tell(virtual(Broken, "b"), "x"))
    await registry.deactivate_all()
    assert not registry.active_count


# ------------------------------------------------------------ names


async def test_two_classes_may_use_the_same_id(system: ActorSystem) -> None:
    registry = VirtualActorRegistry(system)
    await registry.tell(Session, "same", 1)
    await registry.tell(Other, "same", 2)
    assert await registry.ask(Session, "same", 3) == [1, 3]
    assert await registry.ask(Other, "same", 4) == [2, 4]
    await registry.deactivate(Session, "same")
    assert registry.active_ids == [VirtualId.of(Other, "same")]


@pytest.mark.parametrize("id_", ["s1", "a b", "x#1", ".", "ü", "a/b", "100%", "%2F", "a%2Fb/c"])
async def test_an_id_is_any_text(system: ActorSystem, id_: str) -> None:
    class Named(Actor[str]):
        def on_receive(self, message: str) -> tuple[str, str]:
            ref = self.context.self_ref
            return ref.name, ref.path

    registry = VirtualActorRegistry(system)
    name, path = await registry.ask(Named, id_, "who?")
    assert VirtualId.at(path) == VirtualId.of(Named, id_)
    assert name == id_
    assert VirtualId._from_key(VirtualId.of(Named, id_).key) == registry.active_ids[0]


async def test_another_class_of_the_same_name_is_refused_while_the_first_is_active(
    system: ActorSystem,
) -> None:
    def make() -> type[Actor[Any]]:
        class Twin(Actor[Any]):
            def on_receive(self, message: Any) -> Any:
                return message

        return Twin

    one = make()
    two = make()
    registry = VirtualActorRegistry(system)
    await registry.ask(one, "x", 1)
    with pytest.raises(TypeError, match="another class of the same name"):
        await registry.ask(two, "x", 1)
    await registry.deactivate(two, "x")
    assert await registry.ask(two, "x", 1) == 1


# ------------------------------------------------------------ the boundary


async def test_what_comes_while_the_actor_stops_waits_for_the_next_instance(
    system: ActorSystem,
) -> None:
    registry = VirtualActorRegistry(system)
    await registry.ask(Session, "s", 1)
    stopping = asyncio.create_task(registry.deactivate(Session, "s"))
    await asyncio.sleep(0.5)  # in its on_stopped
    await registry.tell(Session, "s", 2)
    assert await registry.ask(Session, "s", 3) == [1, 2, 3]
    await stopping
    assert log == ["s starts", "s stopped", "s starts"]
    assert registry.active_count == 1
    assert not system.dead_letters


def test_what_an_instance_has_stashed_is_handled_by_the_next_one(world: World) -> None:
    class Later(Actor[int]):
        async def on_started(self) -> None:
            log.append("starts")

        def on_receive(self, message: int) -> Any:
            if len(log) == 1:
                return stash()
            log.append(message)
            return None

    async def body(system: ActorSystem) -> None:
        registry = VirtualActorRegistry(system)
        await registry.tell(Later, "x", 1)
        await asyncio.sleep(1)
        await registry.deactivate(Later, "x")
        await asyncio.sleep(1)

    world.run(body)
    assert log == ["starts", "starts", 1]


def test_an_ask_for_which_an_idle_actor_has_no_time_goes_to_the_next_instance() -> None:
    class Numbered(Actor[str]):
        instances = 0

        def __init__(self) -> None:
            Numbered.instances += 1

        @handler
        async def number(self, message: str) -> int:
            return Numbered.instances

    async def main() -> None:
        async with ActorSystem() as system:
            registry = VirtualActorRegistry(system)
            assert await registry.ask(Numbered, "a", "who") == 1
            ref = (await system.get_actor(VirtualId.of(Numbered, "a").path)).stop
            system_of(system).time_slice.disable()  # the actor is idle, and the ask still waits
            asked = asyncio.create_task(registry.ask(Numbered, "a", "who"))
            stopped = asyncio.create_task(ref("now"))
            assert await asked == 2
            await stopped

    asyncio.run(main())


async def test_the_next_instance_is_run_as_the_latest_message_says(system: ActorSystem) -> None:
    registry = VirtualActorRegistry(system)
    await registry.ask(Session, "s", 1)
    stopping = asyncio.create_task(registry.deactivate(Session, "s"))
    await asyncio.sleep(0.5)  # in its on_stopped
    await registry.tell(Session, "s", 2, mailbox=MemoryMailbox(1, "reject"))
    await stopping
    with pytest.raises(MailboxFull):
        await registry.tell(Session, "s", 3)


async def test_messages_behind_the_one_that_stops_the_actor_go_to_the_next_incarnation(
    system: ActorSystem,
) -> None:
    class OneTime(Actor[int]):
        def stop_policy(self) -> StopPolicy:
            return StopMode.ONE_TIME

        async def on_receive(self, message: int) -> tuple[int, int]:
            await asyncio.sleep(1)
            return message, id(self)

    registry = VirtualActorRegistry(system)
    replies = await asyncio.gather(*(registry.ask(OneTime, "x", n) for n in range(4)))
    assert [number for number, _ in replies] == [0, 1, 2, 3]
    await asyncio.sleep(1)
    assert not registry.active_count


async def test_no_ask_fails_at_the_idle_boundary(system: ActorSystem) -> None:
    class Brief(Actor[int]):
        def stop_policy(self) -> StopPolicy:
            return AfterIdle(seconds=1)

        async def on_receive(self, message: int) -> int:
            return message

        async def on_stopped(self) -> None:
            log.append("stopped")
            await asyncio.sleep(0.001)

    registry = VirtualActorRegistry(system)
    for number in range(100):
        assert await registry.ask(Brief, "b", number) == number
        await asyncio.sleep((0.999, 1, 1.0005, 1.001, 1.5)[number % 5])
    assert len(log) > 30
    log.clear()


async def test_an_ask_that_waits_at_the_boundary_keeps_its_timeout_and_its_token(
    system: ActorSystem,
) -> None:
    registry = VirtualActorRegistry(system)
    await registry.ask(Session, "s", 1)
    stopping = asyncio.create_task(registry.deactivate(Session, "s"))
    await asyncio.sleep(0.5)
    token = CancellationToken()
    options = SendOptions(cancellation=token)
    asked = asyncio.create_task(registry.ask(Session, "s", 2, options=options))
    with pytest.raises(AskTimeout):
        await registry.ask(Session, "s", 3, timeout=0.2)
    token.cancel()
    with pytest.raises(AskCancelled):
        await asked
    assert await registry.ask(Session, "s", 4) == [1, 4]
    await stopping


async def test_a_bounded_mailbox_loses_nothing_at_the_boundary(system: ActorSystem) -> None:
    registry = VirtualActorRegistry(system)
    tight = MemoryMailbox(2)

    async def send(number: int) -> None:
        await registry.tell(Session, "s", number, mailbox=tight)

    sends = [asyncio.create_task(send(number)) for number in range(8)]
    await asyncio.sleep(1.005)  # it has begun
    stopping = asyncio.create_task(registry.deactivate(Session, "s"))
    await asyncio.sleep(0)
    ref = ref_at(system_of(system), VirtualId.of(Session, "s").path)
    await ref.stop("after_current")
    await asyncio.gather(*sends, stopping)
    await registry.deactivate_all()
    assert sorted(database["s"]) == list(range(8))
    assert not system.dead_letters
    tight = MemoryMailbox(1, "reject")
    for number in range(2):
        await send(number)
        await asyncio.sleep(1.005)
    await send(2)
    with pytest.raises(MailboxFull):
        await send(3)


async def test_an_ask_cycle_across_the_boundary_is_reported(system: ActorSystem) -> None:
    class Asks(Actor[str]):
        async def on_receive(self, message: str) -> Any:
            return await registries[0].ask(Back, "b", message)

    class Back(Actor[str]):
        async def on_receive(self, message: str) -> Any:
            if message == "first":
                return None
            return await registries[0].ask(Asks, "a", message)

        async def on_stopped(self) -> None:
            await asyncio.sleep(1)

    registries: list[VirtualActorRegistry] = []

    registries[:] = [registry] = [VirtualActorRegistry(system)]
    await registry.ask(Back, "b", "first")
    stopping = asyncio.create_task(registry.deactivate(Back, "b"))
    await asyncio.sleep(0.5)
    with pytest.raises(Deadlock, match="Asks/a waits for"):
        await registry.ask(Asks, "a", "round")
    await stopping


async def test_an_actor_that_stops_before_it_handles_anything_is_not_started_forever(
    world: World,
    system: ActorSystem,
) -> None:
    class Shy(Actor[str]):
        made = 0

        async def on_started(self) -> None:
            Shy.made += 1
            await self.context.self_ref.stop("after_current")

        def on_receive(self, message: str) -> str:
            return message

    Shy.made = 0
    registry = VirtualActorRegistry(system)
    outcome: Any
    (outcome,) = await asyncio.gather(registry.ask(Shy, "s", "x"), return_exceptions=True)
    if world.name.startswith("simulated") and outcome == "x":
        return  # in this world, the message may come before the stop
    assert isinstance(outcome, ActorStopped)
    assert "100 times in a row" in str(outcome)
    assert Shy.made == 101
    assert not registry.active_count


async def test_a_stream_of_replies_waits_at_the_boundary_too(system: ActorSystem) -> None:
    @dataclass(frozen=True)
    class Count(Message[list[int]]):
        upto: int

    class Counter(Actor[Count]):
        @handler
        async def count(self, message: Count) -> AsyncIterator[int]:
            for number in range(message.upto):
                await asyncio.sleep(0.1)
                yield number

        async def on_stopped(self) -> None:
            await asyncio.sleep(1)

    registry = VirtualActorRegistry(system)
    for timeout in (None, math.inf):
        items = registry.ask_stream(Counter, "c", Count(3), timeout=timeout)
        assert [n async for n in items] == [0, 1, 2]
    stopping = asyncio.create_task(registry.deactivate(Counter, "c"))
    await asyncio.sleep(0.5)
    items = registry.ask_stream(Counter, "c", Count(3), timeout=5, credits=1)
    assert [n async for n in items] == [0, 1, 2]
    await stopping
    assert await registry.ask(Counter, "c", Count(2)) == [0, 1]


async def test_a_ref_names_one_instance(system: ActorSystem) -> None:
    class Given(Actor[str]):
        def on_receive(self, message: str) -> Any:
            return self.context.self_ref

    registry = VirtualActorRegistry(system)
    ref = await registry.ask(Given, "g", "ref")
    await registry.deactivate(Given, "g")
    with pytest.raises(ActorStopped):
        await ref.ask("x")
    assert await registry.ask(Given, "g", "ref") != ref


# ------------------------------------------------------------ deactivation


async def test_deactivate_handles_what_came_before_and_waits_for_on_stopped(
    system: ActorSystem,
) -> None:
    registry = VirtualActorRegistry(system)
    for number in range(3):
        await registry.tell(Session, "s", number)
    await registry.deactivate(Session, "s")
    assert database == {"s": [0, 1, 2]}
    assert not registry.is_active(Session, "s")
    await registry.deactivate(Session, "s")
    assert log == ["s starts", "s stopped"]


async def test_deactivate_all_and_shutdown_run_on_stopped_of_each(system: ActorSystem) -> None:
    store = MemoryRegistryStore()
    registry = VirtualActorRegistry(system, store)
    for number in range(5):
        await registry.tell(Session, f"s{number}", number)
    await registry.deactivate_all()
    assert len(database) == 5
    database.clear()
    for number in range(3):
        await registry.ask(Session, f"s{number}", number)
    await system.shutdown()
    assert len(database) == 3
    assert not registry.active_ids
    assert await registry.known_ids() == []
    with pytest.raises(ActorStopped, match="/sim has been shut down"):
        await registry.ask(Session, "s", 1)


async def test_a_graceful_shutdown_handles_what_waits_at_the_boundary(system: ActorSystem) -> None:
    registry = VirtualActorRegistry(system)
    await registry.ask(Session, "s", 1)
    stopping = asyncio.create_task(registry.deactivate(Session, "s"))
    await asyncio.sleep(0.5)
    await registry.tell(Session, "s", 2)
    await system.shutdown()
    await stopping
    assert database == {"s": [1, 2]}


async def test_an_urgent_shutdown_refuses_what_waits_at_the_boundary(
    system: ActorSystem,
) -> None:
    registry = VirtualActorRegistry(system)
    await registry.ask(Session, "s", 1)
    stopping = asyncio.create_task(registry.deactivate(Session, "s"))
    await asyncio.sleep(0.5)
    asked = asyncio.create_task(registry.ask(Session, "s", 2))
    await registry.tell(Session, "s", 3)
    await asyncio.sleep(0)
    await system.shutdown("after_current")
    with pytest.raises(ActorStopped):
        await asked
    await stopping
    assert [dead_letter.message for dead_letter in system.dead_letters] == [3]
    assert "failed to start" not in system.dead_letters[0].reason  # no new one was tried


class Overlapping(Actor[Any], reentrant=True):
    """Replies with itself; or, if sent a function, with its result after a second."""

    async def on_receive(self, message: Any) -> Any:
        if isinstance(message, str):
            return self
        await asyncio.sleep(1)
        return await message()


@pytest.mark.parametrize("mode", ["graceful", "after_current"])
async def test_a_handler_may_ask_its_own_id_while_the_actor_stops(
    system: ActorSystem, mode: HowToStop
) -> None:
    registry = VirtualActorRegistry(system)

    async def ask() -> Any:
        return await registry.ask(Overlapping, "o", "who")

    async def ask_thrice() -> Any:
        return [await ask(), *await asyncio.gather(ask(), ask())]

    first = await ask()
    asked = asyncio.create_task(registry.ask(Overlapping, "o", ask_thrice))
    await asyncio.sleep(0.5)
    await first.context.self_ref.stop(mode)
    await asyncio.sleep(0.1)
    other = asyncio.create_task(ask())
    await asyncio.wait_for(registry.deactivate(Overlapping, "o"), 5)
    assert await asked == [first] * 3
    assert await other is not first


@pytest.mark.parametrize("earlier", [False, True])
async def test_an_actor_that_stops_may_ask_one_that_asks_it(
    system: ActorSystem, earlier: bool
) -> None:
    """The other one asks before or after the handler needs it; nothing tells that it does."""
    registry = VirtualActorRegistry(system)

    class Between(Actor[str]):
        async def on_receive(self, message: str) -> Any:
            return await registry.ask(Overlapping, "o", message)

    between = await system.spawn(Between)

    async def ask_between() -> Any:
        return await asyncio.gather(between.ask("who"))

    first = await registry.ask(Overlapping, "o", "who")
    asked = asyncio.create_task(registry.ask(Overlapping, "o", ask_between))
    await asyncio.sleep(0.5)
    stopping = asyncio.create_task(registry.deactivate(Overlapping, "o"))
    await asyncio.sleep(0.1)
    if earlier:
        await between.tell("who")
    await asyncio.wait_for(stopping, 30)
    assert await asked == [first]


async def test_an_actor_that_would_wait_for_its_own_end_is_told_so(system: ActorSystem) -> None:
    class Ends(Actor[str]):
        async def on_receive(self, message: str) -> None:
            if message == "all":
                await registries[0].deactivate_all()
            else:
                await registries[0].deactivate(Ends, "e")

    registries: list[VirtualActorRegistry] = []

    registries[:] = [registry] = [VirtualActorRegistry(system)]
    for message in ("all", "one"):
        with pytest.raises(Deadlock, match="itself"):
            await registry.ask(Ends, "e", message)


async def test_whoever_wants_to_know_is_told_of_each_end(system: ActorSystem) -> None:
    registry = VirtualActorRegistry(system)
    told: list[VirtualId] = []

    def broken(_name: VirtualId) -> None:
        raise LookupError

    registry.on_deactivate(broken)
    take_back = registry.on_deactivate(told.append)
    await registry.ask(Session, "s", 1)
    await registry.deactivate_all()
    take_back()
    take_back()
    await registry.ask(Session, "s", 1)
    await registry.deactivate_all()
    assert told == [VirtualId.of(Session, "s")]


async def test_memory_returns_when_the_actors_have_stopped(system: ActorSystem) -> None:
    class Small(Actor[int]):
        def stop_policy(self) -> StopPolicy:
            return AfterIdle(seconds=1)

        def on_receive(self, message: int) -> int:
            return message

    registry = VirtualActorRegistry(system)
    for number in range(100):
        await registry.tell(Small, f"id-{number}", number)
    await asyncio.sleep(30)
    inside: Any = vars(registry)["_activations"]
    held: dict[str, Any] = {name: getattr(inside, name) for name in ("active", "callbacks")}
    state = system_of(system)
    held |= {name: getattr(state, name) for name in dir(state)}
    kinds = (dict, list, set)
    names = [name for name in held if isinstance(held[name], kinds)]
    sizes = {name: len(held[name]) for name in names}
    for pooled in ("table", "pool", "spare"):
        del sizes[pooled]
    assert {name: size for name, size in sizes.items() if size > 64} == {}
    assert sizes["active"] == sizes["callbacks"] == sizes["cells"] == 0


async def test_idle_seconds_are_the_policy_of_classes_without_one(system: ActorSystem) -> None:
    class Endless(Actor[str]):
        def on_receive(self, message: str) -> str:
            return message

    registry = VirtualActorRegistry(system, idle_seconds=10)
    await registry.ask(Endless, "e", "x")
    await registry.ask(Session, "s", "x")
    await asyncio.sleep(7.5)
    assert registry.active_ids == [VirtualId.of(Endless, "e")]
    await asyncio.sleep(5)
    assert not registry.active_count
    async with ActorSystem("other") as other:
        forever = VirtualActorRegistry(other)
        await forever.ask(Endless, "e", "x")
        await asyncio.sleep(1000)
        assert forever.active_count == 1


async def test_a_shutdown_saves_the_actors_and_deletes_only_their_keys_from_a_store(
    world: World,
) -> None:
    kind = f"{Session.__module__}.Session"
    keys = {f"{kind}/elsewhere"}

    class InSet(RegistryStore):
        async def put(self, key: str) -> None:
            keys.add(key)

        async def delete(self, key: str) -> None:
            keys.remove(key)

        async def list_all(self) -> list[str]:
            return list(keys)

    system = ActorSystem("depot")
    registry = VirtualActorRegistry(system, store=InSet())
    await registry.ask(Session, "here", 1)
    assert keys == {f"{kind}/elsewhere", f"{kind}/here"}
    assert [known.id for known in await registry.known_ids()] == ["here", "elsewhere"]
    await registry.tell(Session, "late", 2)
    await system.shutdown()
    assert database == {"here": [1], "late": [2]}
    assert keys == {f"{kind}/elsewhere"}


async def test_an_actor_that_never_started_does_not_save(system: ActorSystem) -> None:
    class Slow(RegistryStore):
        async def put(self, key: str) -> None:
            await asyncio.sleep(10)

        async def delete(self, key: str) -> None:
            log.append("deleted")

        async def list_all(self) -> list[str]:
            return []

    registry = VirtualActorRegistry(system, Slow())
    asked = asyncio.create_task(registry.ask(Session, "s", 1))
    await asyncio.sleep(1)
    await ref_at(system_of(system), VirtualId.of(Session, "s").path).stop("now")
    assert await asked == [1]
    assert log == ["deleted", "s starts"]


async def test_an_actor_that_is_stopped_before_it_began_does_not_save(
    system: ActorSystem, caplog: pytest.LogCaptureFixture
) -> None:
    registry = VirtualActorRegistry(system)
    await registry.tell(Session, "s", 1)
    await ref_at(system_of(system), VirtualId.of(Session, "s").path).stop("after_current")
    await asyncio.sleep(30)
    assert database == {"s": [1]}
    assert log[0] == "s starts"
    assert "on_stopped" not in caplog.text


async def test_a_start_that_is_cut_short_by_a_stop_is_no_failure(system: ActorSystem) -> None:
    class Child(Actor[str]):
        def on_receive(self, message: str) -> None: ...

        async def on_stopped(self) -> None:
            await asyncio.sleep(1)

    class Parent(Actor[str]):
        async def on_started(self) -> None:
            log.append("start")
            await self.context.spawn(Child)
            await asyncio.sleep(10)

        def on_receive(self, message: str) -> str:
            return message

    registry = VirtualActorRegistry(system)
    before = asyncio.create_task(registry.ask(Parent, "p", "before"))
    await asyncio.sleep(5)
    await ref_at(system_of(system), VirtualId.of(Parent, "p").path).stop("now")
    await asyncio.sleep(0.5)  # its child is stopping
    assert await registry.ask(Parent, "p", "meanwhile") == "meanwhile"
    assert await before == "before"
    assert log == ["start", "start"]


def test_a_new_instance_has_no_context_variables_of_askers_or_earlier_instances(
    world: World,
) -> None:
    tenant = ContextVar("tenant", default="none")

    class Tenant(Actor[str]):
        def on_receive(self, message: str) -> str:
            was = tenant.get()
            tenant.set(message)
            return was

        async def on_stopped(self) -> None:
            await asyncio.sleep(1)

    async def body(system: ActorSystem) -> None:
        tenant.set("registry's")
        registry = VirtualActorRegistry(system)
        tenant.set("asker's")
        assert await registry.ask(Tenant, "t", "its own") == "none"
        stopping = asyncio.create_task(registry.deactivate(Tenant, "t"))
        await asyncio.sleep(0.5)
        assert await registry.ask(Tenant, "t", "") == "none"
        await stopping

    world.run(body)


# ------------------------------------------------------------ failures


class Fragile(Actor[str]):
    """Fails when told to; counts what it has handled since it was made."""

    def __init__(self) -> None:
        self.handled = 0
        log.append("made")

    def on_started(self) -> None:
        log.append("starts")

    def on_pre_restart(self, error: BaseException, message: Any) -> None:
        log.append(f"fails at {message}")

    def on_restart(self, error: BaseException) -> None:
        log.append(f"restarts after {error}")

    async def on_receive(self, message: str) -> int:
        await asyncio.sleep(0.1)
        if message == "fail":
            raise ValueError("broken")
        self.handled += 1
        log.append(f"{message} {self.handled}")
        return self.handled

    async def on_stopped(self) -> None:
        await asyncio.sleep(0.1)
        log.append("stopped")


PATH = VirtualId.of(Fragile, "f").path


async def _sent(
    registry: VirtualActorRegistry, *messages: str, kind: type[Actor[str]] = Fragile
) -> list[Any]:
    """Send one after the other, and return what happens until the last has been handled."""
    log.clear()
    for message in messages[:-1]:
        await registry.tell(kind, "f", message)
    await registry.ask(kind, "f", messages[-1])
    return list(log)


async def test_a_virtual_actor_that_fails_restarts_and_keeps_its_messages(
    system: ActorSystem,
) -> None:
    registry = VirtualActorRegistry(system)
    registry.on_deactivate(log.append)
    assert await _sent(registry, "a", "fail", "b", "c") == [
        "made",
        "starts",
        "a 1",
        "fails at fail",
        "stopped",
        "made",
        "restarts after broken",
        "starts",
        "b 1",
        "c 2",
    ]
    assert registry.active_count == 1
    await registry.deactivate_all()
    assert log[-2:] == ["stopped", VirtualId.of(Fragile, "f")]


def test_a_virtual_actor_resumes_or_escalates_as_the_systems_strategy_says(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    async def body(system: ActorSystem) -> None:
        registry = VirtualActorRegistry(system)
        other = await system.spawn(Fragile, "other")
        system_of(system).strategy = OneForOneStrategy(decider={ValueError: Directive.RESUME})
        assert await _sent(registry, "a", "fail", "b") == ["made", "starts", "a 1", "b 2"]
        system_of(system).strategy = OneForOneStrategy(decider={ValueError: Directive.ESCALATE})
        assert await _sent(registry, "fail", "b") == ["stopped", "made", "starts", "b 1"]
        assert other.is_alive

    with caplog.at_level(logging.ERROR, "effactor"):
        world.run(body)
    assert caplog.messages[-1] == f"/sim{PATH} failed"


async def test_a_virtual_actor_that_is_stopped_by_its_supervisor_comes_back_for_the_next_message(
    system: ActorSystem,
) -> None:
    system_of(system).strategy = OneForOneStrategy(decider={ValueError: Directive.STOP})
    registry = VirtualActorRegistry(system, MemoryRegistryStore())
    happened = await _sent(registry, "a", "fail", "b")
    assert happened == ["made", "starts", "a 1", "stopped", "made", "starts", "b 1"]
    with pytest.raises(ValueError, match="broken"):
        await registry.ask(Fragile, "f", "fail")
    while registry.active_count:  # noqa: ASYNC110 - on virtual time
        await asyncio.sleep(0.1)
    assert await registry.known_ids() == []
    assert await _sent(registry, "c") == ["made", "starts", "c 1"]


async def test_restarts_of_a_virtual_actor_are_counted_for_each_incarnation(
    system: ActorSystem,
) -> None:
    system_of(system).strategy = AllForOneStrategy(max_restarts=2)
    registry = VirtualActorRegistry(system)
    for id_ in ("g", "h"):  # the restarts of each are counted separately
        with pytest.raises(ValueError, match="broken"):
            await registry.ask(Fragile, id_, "fail")
        await registry.ask(Fragile, id_, "x")
    happened = await _sent(registry, "fail", "fail", "a", "fail", "b")
    assert [entry for entry in happened if entry != "fails at fail"] == [
        "made",
        "starts",
        *["stopped", "made", "restarts after broken", "starts"] * 2,
        "a 1",
        *["stopped", "made", "starts"],  # and no restart
        "b 1",
    ]


async def test_messages_wait_while_a_virtual_actor_backs_off(system: ActorSystem) -> None:
    system_of(system).strategy = OneForOneStrategy(backoff=spaced(5))
    registry = VirtualActorRegistry(system, idle_seconds=1)
    begun = asyncio.get_running_loop().time()
    assert (await _sent(registry, "fail", "a", "b"))[-2:] == ["a 1", "b 2"]
    assert asyncio.get_running_loop().time() - begun > 5
    assert not system.dead_letters
    with pytest.raises(ValueError, match="broken"):
        await registry.ask(Fragile, "f", "fail")
    waiting = asyncio.ensure_future(registry.ask(Fragile, "f", "x"))
    await asyncio.sleep(1)
    ref: ActorRef[str] = await system.get_actor(PATH)
    log.clear()
    await ref.stop("after_current")  # ends the wait, and the next incarnation gets the messages
    assert await waiting == 1
    assert log == ["made", "starts", "x 1"]


async def test_a_restart_that_fails_leaves_the_messages_to_the_next_incarnation(
    system: ActorSystem,
) -> None:
    class Flickers(Fragile):
        def on_started(self) -> None:
            super().on_started()
            if log.count("starts") == 2:
                raise ConnectionError("down")

    registry = VirtualActorRegistry(system)
    happened = await _sent(registry, "fail", "a", "b", kind=Flickers)
    assert happened[-4:] == ["made", "starts", "a 1", "b 2"]
    assert happened.count("made") == 3


@pytest.mark.parametrize(
    "strategy", [AllForOneStrategy(), RestForOneStrategy()], ids=["all", "rest"]
)
async def test_virtual_actors_share_no_fate_with_others(
    system: ActorSystem, strategy: SupervisorStrategy
) -> None:
    class Named(Fragile):
        def on_restart(self, error: BaseException) -> None:
            log.append(f"{self.context.self_ref.path} restarts")

    system_of(system).strategy = strategy
    registry = VirtualActorRegistry(system)
    first = await system.spawn(Named, "first")
    # One has the name of an actor of the system.
    for id_ in ("first", "v"):
        await registry.ask(Named, id_, "x")
    last = await system.spawn(Named, "last")
    log.clear()
    with pytest.raises(ValueError, match="broken"):
        await first.ask("fail")
    assert await last.ask("x") == 1
    assert await registry.ask(Named, "first", "x") == await registry.ask(Named, "v", "x") == 2
    assert sorted(e for e in log if e.endswith(" restarts")) == [
        "/first restarts",
        "/last restarts",
    ]
    log.clear()
    with pytest.raises(ValueError, match="broken"):
        await registry.ask(Named, "first", "fail")
    assert await registry.ask(Named, "first", "x") == 1
    assert await registry.ask(Named, "v", "x") == 3
    assert await first.ask("x") == 1
    path = VirtualId.of(Named, "first").path
    assert [e for e in log if e.endswith(" restarts")] == [f"{path} restarts"]


async def test_a_strategy_of_the_users_own_hears_of_no_virtual_actors(system: ActorSystem) -> None:
    seen: list[list[str]] = []

    @dataclass(frozen=True, slots=True, kw_only=True)
    class Mine(SupervisorStrategy):
        def affected(self, failed: str, children: Iterable[str]) -> Iterable[str]:
            seen.append(list(children))
            return (failed,)

    system_of(system).strategy = Mine()
    registry = VirtualActorRegistry(system)
    plain = await system.spawn(Fragile, "plain")
    for fails in (registry.ask(Fragile, "f", "fail"), plain.ask("fail")):
        with pytest.raises(ValueError, match="broken"):
            await fails
    assert await registry.ask(Fragile, "f", "x") == await plain.ask("x") == 1
    assert seen == [["plain"]]


# ------------------------------------------------------------ stores


async def test_known_ids_are_the_active_ones_and_those_in_the_store(system: ActorSystem) -> None:
    store = MemoryRegistryStore()
    await store.put(VirtualId.of(Session, "earlier").key)
    await store.put("somebody else's")
    registry = VirtualActorRegistry(system, store)
    await registry.ask(Session, "now", 1)
    known_ids = await registry.known_ids()
    assert known_ids == [VirtualId.of(Session, "now"), VirtualId.of(Session, "earlier")]
    await registry.ask(Session, "earlier", 1)
    await registry.deactivate_all()
    assert await registry.known_ids() == []


async def test_while_a_store_forgets_an_actor_that_failed_to_start_messages_wait_for_the_next(
    system: ActorSystem,
) -> None:
    class Slow(RegistryStore):
        async def put(self, key: str) -> None: ...

        async def delete(self, key: str) -> None:
            await asyncio.sleep(1)

        async def list_all(self) -> list[str]:
            return []

    class FailsOnce(Actor[str]):
        def on_started(self) -> None:
            log.append("try")
            if len(log) == 1:
                raise ConnectionError

        def on_receive(self, message: str) -> str:
            return message

    registry = VirtualActorRegistry(system, Slow())
    with pytest.raises(ConnectionError):
        await registry.ask(FailsOnce, "f", "x")
    await asyncio.sleep(0.5)
    assert await registry.ask(FailsOnce, "f", "y") == "y"


def test_a_store_must_have_all_three_methods() -> None:
    class Half(RegistryStore):
        async def put(self, key: str) -> None: ...

    with pytest.raises(TypeError, match="abstract"):
        Half()  # type: ignore[abstract]  # pyright: ignore[reportAbstractUsage]


async def test_a_store_that_fails_loses_no_message_and_leaks_no_actor(
    system: ActorSystem, caplog: pytest.LogCaptureFixture
) -> None:
    class Unreachable(RegistryStore):
        async def put(self, key: str) -> None:
            raise ConnectionError("put")

        async def delete(self, key: str) -> None:
            raise asyncio.CancelledError  # as bad clients do

        async def list_all(self) -> list[str]:
            raise ConnectionError("list")

    registry = VirtualActorRegistry(system, Unreachable())
    with caplog.at_level(logging.ERROR):
        assert await registry.ask(Session, "s", 1) == [1]
        await registry.deactivate(Session, "s")
    assert not registry.active_count
    assert [record.levelname for record in caplog.records] == ["ERROR", "ERROR"]
    assert "failed to put the id of" in caplog.text
    assert "failed to delete the id of" in caplog.text
    with pytest.raises(ConnectionError, match="list"):
        await registry.known_ids()


# ------------------------------------------------------------ wrong input


async def test_a_system_has_one_registry(system: ActorSystem) -> None:
    wrong: Any = None

    with pytest.raises(LookupError, match=r"no registry yet; .* VirtualActorRegistry\(system\)"):
        VirtualActorRegistry.of(system)
    first = VirtualActorRegistry(system)
    with pytest.raises(RuntimeError, match=r"already has .* VirtualActorRegistry.of\(system\)"):
        VirtualActorRegistry(system, MemoryRegistryStore())
    assert VirtualActorRegistry.of(system) is first
    assert await VirtualActorRegistry.of(system).ask(Session, "s", 1) == [1]
    with pytest.raises(TypeError, match="system must be an ActorSystem, got None"):
        VirtualActorRegistry.of(wrong)
    other = ActorSystem("other")
    assert VirtualActorRegistry(other) is VirtualActorRegistry.of(other) is not first


def test_a_registry_shows_only_what_is_for_its_users() -> None:
    assert [name for name in dir(VirtualActorRegistry) if not name.startswith("_")] == [
        *("active_count", "active_ids", "ask", "ask_stream", "deactivate", "deactivate_all"),
        *("is_active", "known_ids", "of"),
        *("on_deactivate", "tell"),
    ]


@in_one_world
def test_wrong_input_is_refused_at_once(world: World) -> None:
    wrong: Any = None

    async def body(system: ActorSystem) -> None:
        registry = VirtualActorRegistry(system)
        with pytest.raises(TypeError, match="system must be an ActorSystem, got None"):
            VirtualActorRegistry(wrong)
        with pytest.raises(TypeError, match=r"write MemoryRegistryStore\(\)"):
            VirtualActorRegistry(system, cast("Any", MemoryRegistryStore))
        with pytest.raises(ValueError, match="idle_seconds"):
            VirtualActorRegistry(system, idle_seconds=math.nan)
        with pytest.raises(TypeError, match="cls must be an actor class"):
            await registry.ask(wrong, "x", 1)
        with pytest.raises(TypeError, match="write Session"):
            await registry.ask(cast("Any", Session()), "x", 1)
        with pytest.raises(TypeError, match=r"ask: id must be a string, got 7; write str"):
            await registry.ask(Session, cast("Any", 7), 1)
        with pytest.raises(ValueError, match="tell: id must not be empty"):
            await registry.tell(Session, "", 1)
        with pytest.raises(TypeError, match="unknown option 'size'"):
            await cast("Any", registry).ask(Session, "x", 1, size=3)
        with pytest.raises(TypeError, match="options must be"):
            await registry.ask(Session, "x", 1, options=cast("Any", 3))
        with pytest.raises(ValueError, match="credits"):
            registry.ask_stream(Session, "x", 1, credits=0)
        with pytest.raises(TypeError, match="callback must be a plain function"):
            registry.on_deactivate(cast("Any", body))
        with pytest.raises(ValueError, match="/virtual/<class>/<id>"):
            VirtualId.at("/virtual/x")
        assert not registry.active_count

    world.run(body)


async def test_an_actor_that_gets_the_idle_time_of_its_registry_has_started_once(
    system: ActorSystem,
) -> None:
    class Plain(Actor):
        def on_receive(self, message: object) -> None: ...

    started: list[Started] = []
    system.events.subscribe(started.append, Started)
    await VirtualActorRegistry(system, idle_seconds=60).ask(Plain, "1", "hello")
    await until(lambda: started)
    assert len(started) == 1
