"""A codec whose output differs between calls works, or is named in the error."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass, field
from itertools import count
from typing import Any, Final, override

import pytest

from effactor import (
    Actor,
    ActorSystem,
    Do,
    SendOptions,
    free_call,
    free_wait_for_signal,
    program,
    virtual,
)
from effactor.agents import AgentActor, Task
from effactor.durable import Durable
from effactor.interpreters import simulate
from effactor.programs import checkpoint, free_run_child, gather
from effactor.stream_agents import App, StreamT
from effactor.topics import Codec

NAMED: Final = "the codec encodes Sealed differently in each call"
NONCES: Final = count()


class Sealed:
    def __init__(self, text: str = "") -> None:
        self.text = text


def decrypt(data: str) -> Sealed:
    return Sealed(data.partition(" ")[2])


CODEC: Final = Codec().with_(
    Sealed, encode=lambda sealed: f"{next(NONCES)} {sealed.text}", decode=decrypt
)


async def fetch() -> Sealed:
    return Sealed("b")


async def pay(account: Sealed) -> None:
    pass


async def pay_in_checkpoint() -> None:
    await checkpoint("pay", pay, Sealed())


class Payer(AgentActor[Sealed, None]):
    @override
    async def execute(self, input: Sealed) -> None:
        pass


class Manager(AgentActor[str, None]):
    @override
    async def execute(self, input: str) -> None:
        await self.context.ask(Payer, Task(Sealed()))


class Vault(Actor[Sealed], persistent="vault"):
    def __init__(self) -> None:
        self.held: list[Sealed] = []

    @override
    def save_state(self) -> list[Sealed]:
        return self.held

    @override
    def load_state(self, state: Any) -> None:
        self.held = state

    @override
    def on_receive(self, message: Sealed) -> int:
        self.held.append(message)
        return len(self.held)


@program
def prefixed(first: Sealed) -> Do[str]:
    second = yield from free_call(fetch)
    return first.text + second.text


@program
def only_stores(first: Sealed) -> Do[Sealed]:
    text, _ = yield from gather([prefixed(first), prefixed(Sealed())])
    last = yield from free_wait_for_signal("go")
    assert isinstance(last, Sealed)
    return Sealed(text + last.text)


@program
def compares(kind: str) -> Do[None, Any]:
    if kind == "step":
        yield from free_call(pay, Sealed())
    elif kind == "child":
        yield from free_run_child(prefixed(Sealed()))
    elif kind == "checkpoint":
        yield from free_call(pay_in_checkpoint)
    else:
        yield from virtual(Manager, "a").free_ask(Task("pay"))
    yield from free_wait_for_signal("go")


def play(story: Callable[[Durable], Awaitable[None]], codec: Codec = CODEC) -> None:
    async def scenario() -> None:
        programs = [only_stores, prefixed, compares]
        async with (
            ActorSystem(codec=codec) as system,
            Durable(system, "runs.db", programs) as durable,
        ):
            await story(durable)

    error = simulate(scenario).error
    assert error is None


def test_arguments_results_and_signals_are_stored_and_replayed() -> None:
    async def story(durable: Durable) -> None:
        await durable.start(only_stores(Sealed("a")), id="run")
        await asyncio.sleep(3600)
        await durable.signal("run", "go", Sealed("c"))
        assert (await durable.result("run")).text == "abc"

    play(story)


def test_a_start_with_a_used_id_names_the_codec() -> None:
    async def story(durable: Durable) -> None:
        await durable.run(prefixed(Sealed("a")), id="run")
        for text in ("a", "other"):
            with pytest.raises(ValueError, match=NAMED):
                await durable.start(prefixed(Sealed(text)), id="run")

    play(story)


@pytest.mark.parametrize("kind", ["step", "child", "checkpoint", "subtask"])
def test_what_a_repetition_must_recognize_names_the_codec(kind: str) -> None:
    async def story(durable: Durable) -> None:
        with pytest.raises(Exception, match=NAMED):
            await asyncio.wait_for(durable.run(compares(kind), id="run"), 60)

    play(story)


def test_a_replay_after_a_change_of_the_key_names_the_codec() -> None:
    keys = ["old"]

    async def story(durable: Durable) -> None:
        await durable.start(compares("step"), id="run")
        await asyncio.sleep(3600)
        keys.append("new")
        await durable.signal("run", "go", Sealed())
        with pytest.raises(Exception, match="check that the codec encodes Sealed as it did"):
            await durable.result("run")

    play(story, Codec().with_(Sealed, encode=lambda _: keys[-1], decode=decrypt))


def test_a_persistent_actor_handles_an_id_once(caplog: pytest.LogCaptureFixture) -> None:
    async def scenario() -> list[object]:
        async with ActorSystem(codec=CODEC, store="actors.db") as system:
            vault = await system.spawn(Vault, "vault")
            return [await vault.ask(Sealed(), options=SendOptions(id=key)) for key in "aab"]

    assert simulate(scenario).value == [1, 1, 2]
    assert NAMED in caplog.text


@dataclass
class Customer:
    card: Sealed = field(default_factory=Sealed)


async def test_a_table_tells_a_read_from_a_change() -> None:
    app = App("shop", codec=CODEC)
    customers = app.Table("customers", default=Customer)

    @app.agent(name="append")
    async def append(stream: StreamT[str]) -> AsyncIterator[tuple[str, int]]:
        async for text in stream:
            customers["ada"].card.text += text
            yield customers["ada"].card.text, len(customers)

    async with app:
        replies = [tuple(await append.ask(text)) for text in ("", "a", "b", "")]
        with pytest.raises(TypeError, match="a codec does not apply to keys"):
            await append.send(key=("ada", Sealed()), value="")
    assert replies == [("", 0), ("a", 1), ("ab", 1), ("ab", 1)]
