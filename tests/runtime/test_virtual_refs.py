"""`virtual()`, a ref that is plain data, and the factories of virtual actors."""

import asyncio
import pickle
from contextvars import ContextVar
from functools import partial
from typing import Any

import pytest
from lives import DAY, SUSPENDED, as_main, life, outsider, simulated
from worlds import in_one_world

from effactor import (
    Actor,
    ActorRef,
    ActorStopped,
    ActorSystem,
    Succeeded,
    VirtualActorRegistry,
    free_ask,
    free_call,
    free_sleep,
    free_stop,
    free_tell,
    virtual,
)
from effactor.actors import MemoryRegistryStore
from effactor.interpreters import dry_run
from effactor.programs import free_patched
from effactor_interpreters.runtime.virtual.registry import register

USER: ContextVar[str] = ContextVar("user", default="nobody")


class Counter(Actor[str]):
    count = 0

    def on_receive(self, message: str) -> Any:
        self.count += 1
        if message == "ask":
            return self.ask(virtual(Counter, "other"), "add")
        return USER.get() if message == "user" else self.count


class Greeter(Actor[str]):
    def __init__(self, word: str) -> None:
        self.word = word

    def on_receive(self, message: str) -> str:
        if not message:
            raise OSError
        return f"{self.word} {message}"


class Card(Actor[str], persistent="card"):
    def on_receive(self, message: str) -> str:
        return type(self).__name__

    def save_state(self) -> None: ...

    def load_state(self, state: None) -> None: ...


class FakeCard(Card):
    pass


def test_it_is_plain_data() -> None:
    ref = virtual(Counter, "eu/ada")
    at = ActorRef[str].at(f"/virtual/{__name__}.Counter/eu%2Fada")
    assert {ref, virtual(Counter, "eu/ada"), pickle.loads(pickle.dumps(ref))} == {at}
    trace = dry_run(free_ask(ref, "add"), answers={"add": 7})
    assert trace.outcome == Succeeded(7)
    assert trace.records[0].target == at.path


class Mirror(Actor[str]):
    async def on_receive(self, message: str) -> Any:
        if message == "child":
            return (await self.context.spawn(Counter, "a%2Fb")).name
        return virtual(Mirror, self.context.self_ref.name)


@pytest.mark.parametrize("id_", ["eu/ada", "100% tea", "eu%2Fada", "a\nb\u2028", "%", "/"])
async def test_the_name_of_a_ref_leads_back_to_its_actor(system: ActorSystem, id_: str) -> None:
    ref = virtual(Mirror, id_)
    assert ref.name == id_
    assert pickle.loads(pickle.dumps(ref)).name == id_
    assert (await ref.ask("self")).path == ref.path


async def test_other_names_are_not_unescaped(system: ActorSystem) -> None:
    assert (await system.spawn(Counter, "a%2Fb")).name == "a%2Fb"
    assert await virtual(Mirror, "eu/ada").ask("child") == "a%2Fb"


async def greet(name: str, seconds: float) -> str:
    await asyncio.sleep(seconds)
    return name


@pytest.mark.parametrize("seconds", [0, 60], ids=["finished", "open"])
@simulated
async def test_check_names_a_run_that_has_passed_an_escaped_name(seconds: float) -> None:
    def greeting(name: str) -> Any:
        return free_call(greet, name, seconds).tap(lambda _: free_sleep(DAY))

    ref = virtual(Counter, "eu/ada")
    escaped = ref.path.rpartition("/")[2]
    assert await life(greeting(escaped), 1) == SUSPENDED
    async with outsider(as_main(greeting(ref.name))) as durable:
        assert list(await durable.check()) == ["r"]
    patched = free_patched("ids").bind(lambda is_new: greeting(ref.name if is_new else escaped))
    assert await life(patched) == "eu%2Fada"


async def test_it_needs_no_registry(system: ActorSystem) -> None:
    ref = virtual(Counter, "ada")
    assert await system.run_free(free_tell(ref, "add").then(free_ask(ref, "add"))) == 2
    await system.tell(ref, "add")
    assert await system.ask(ref, "add") == 4
    assert await system.ask(ref, "ask") == 1
    await VirtualActorRegistry(system).deactivate(Counter, "ada")
    assert await system.ask(ref, "add") == 1


async def test_a_stop_starts_nothing(system: ActorSystem) -> None:
    await system.stop(virtual(Greeter, "ada"))  # it could not be created
    await system.run_free(free_stop(virtual(Greeter, "ada")))


async def test_the_first_sender_leaves_no_context(system: ActorSystem) -> None:
    async def first() -> Any:
        USER.set("ada")
        return await system.ask(virtual(Counter, "a"), "user")

    assert await asyncio.create_task(first()) == "nobody"


@pytest.mark.parametrize("actors", [[partial(Greeter, "hi")], {Greeter: lambda: Greeter("hi")}])
async def test_a_factory_makes_each_instance(system: ActorSystem, actors: Any) -> None:
    registry = VirtualActorRegistry(system, actors=actors)
    decoded = ActorRef[str].at(virtual(Greeter, "a").path)
    assert await system.run_free(free_ask(decoded, "ada")) == "hi ada"
    with pytest.raises(OSError):  # noqa: PT011 - it has no text
        await system.ask(decoded, "")
    assert await registry.ask(Greeter, "a", "bob") == "hi bob"


@in_one_world
async def test_what_was_registered_is_kept_by_a_later_registry(system: ActorSystem) -> None:
    register(system, "Durable", [partial(Greeter, "hi")])
    bare: Any = Greeter
    registry = VirtualActorRegistry(system, actors=[bare])
    assert await registry.ask(Greeter, "a", "ada") == "hi ada"


@in_one_world
async def test_a_registry_is_made_for_the_actors_that_are_active(system: ActorSystem) -> None:
    await system.ask(virtual(Counter, "a"), "add")
    with pytest.raises(RuntimeError, match="give store before the first message"):
        VirtualActorRegistry(system, MemoryRegistryStore())
    assert VirtualActorRegistry.of(system).is_active(Counter, "a")


@in_one_world
async def test_errors_name_the_argument_actors(system: ActorSystem) -> None:
    with pytest.raises(ActorStopped, match=r"name its class in actors=\[...\]"):
        await system.ask(ActorRef.at("/virtual/card/ada"), "add")
    with pytest.raises(TypeError, match=r"create Greeter: .*'word'; write actors=\[partial\("):
        await system.ask(virtual(Greeter, "a"), "ada")


@pytest.mark.parametrize(
    ("actors", "error"),
    [
        (Counter, r"actors must be like \[Card\]"),
        ([lambda: Greeter("hi")], r"{Card: lambda: Card\(gateway\)}, got"),
        ({Greeter: Greeter("hi")}, "actors must be like"),
        ([Greeter], "cannot create Greeter"),
        ([Card, FakeCard], "Card and FakeCard have the same persistent name 'card'"),
    ],
)
def test_wrong_actors_are_refused(actors: Any, error: str) -> None:
    with pytest.raises(TypeError, match=f"VirtualActorRegistry: .*{error}"):
        VirtualActorRegistry(ActorSystem(), actors=actors)


async def test_a_subclass_in_actors_stands_for_its_persistent_class(tmp_path: Any) -> None:
    async with ActorSystem(store=tmp_path / "shop.db") as system:
        VirtualActorRegistry(system, actors=[FakeCard])
        assert [await system.ask(virtual(Card, "a"), "who") for _ in "12"] == ["FakeCard"] * 2
