"""What asks and tells mean, in every world."""

import asyncio
import math
from dataclasses import dataclass
from typing import Any, NamedTuple

import attrs
import pydantic
import pytest
from common import Add, NoStock
from worlds import World, in_one_world

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    Message,
    Program,
    fail,
    free_ask,
    free_join,
    free_self,
    free_stop,
    free_tell,
    handler,
    program,
    pure,
)
from effactor.errors import (
    ActorNotFound,
    ActorStopped,
    AskFailed,
    AskTimeout,
    Deadlock,
    Failed,
    HandlerFailed,
    Unhandled,
)
from effactor.interpreters import dry_run


@dataclass(frozen=True)
class Slow(Message[str]):
    seconds: float


@dataclass(frozen=True)
class Take(Message[int, NoStock]):
    n: int


@dataclass(frozen=True)
class Crash(Message[None]):
    text: str = "boom"


class Pair(NamedTuple):
    a: int
    b: int


class Plain(Actor):
    """Handlers that are `def`."""

    def __init__(self) -> None:
        self.seen: list[Any] = []
        self.total = 0

    @handler
    def add(self, message: Add) -> int:
        self.seen.append(message.n)
        self.total += message.n
        return self.total

    @handler
    def take(self, message: Take) -> int:
        if message.n > self.total:
            raise NoStock(message.n)
        self.total -= message.n
        return self.total

    @handler
    def crash(self, message: Crash) -> None:
        raise ValueError(message.text)

    @handler
    def texts(self, message: str) -> str:
        return message.upper()

    @handler
    def pair(self, message: Pair) -> int:
        return message.a + message.b

    @handler
    def anonymous(self, message: tuple[Any, ...]) -> int:
        return len(message)


class Coroutines(Plain):
    """The same handlers, `async def`; some wait."""

    @handler
    async def add(self, message: Add) -> int:  # type: ignore[override]  # pyright: ignore[reportIncompatibleMethodOverride]
        before = self.total
        self.seen.append(message.n)
        if message.n % 3 == 0:
            await asyncio.sleep(0)
        if message.n % 7 == 0:
            await asyncio.sleep(0.01)
        assert self.total == before, "another message was handled meanwhile"
        self.total += message.n
        return self.total

    @handler
    async def take(self, message: Take) -> int:  # type: ignore[override]  # pyright: ignore[reportIncompatibleMethodOverride]
        await asyncio.sleep(0)
        return super().take(message)

    @handler
    async def crash(self, message: Crash) -> None:  # type: ignore[override]  # pyright: ignore[reportIncompatibleMethodOverride]
        await asyncio.sleep(0)
        raise ValueError(message.text)

    @handler
    async def slow(self, message: Slow) -> str:
        await asyncio.sleep(message.seconds)
        return "late"


class Programs(Plain):
    """The same handlers, returning programs."""

    @handler
    def add(self, message: Add) -> Program[int]:  # type: ignore[override]  # pyright: ignore[reportIncompatibleMethodOverride]
        return pure(message.n).map(self._add)

    def _add(self, n: int) -> int:
        self.seen.append(n)
        self.total += n
        return self.total

    @handler
    @program
    def take(self, message: Take) -> Do[int, NoStock]:  # type: ignore[override]  # pyright: ignore[reportIncompatibleMethodOverride]
        if message.n > self.total:
            return (yield from fail(NoStock(message.n)))
        self.total -= message.n
        return self.total

    @handler
    @program
    def crash(self, message: Crash) -> Do[None]:  # type: ignore[override]  # pyright: ignore[reportIncompatibleMethodOverride]
        yield from pure(None)
        raise ValueError(message.text)


KINDS = [Plain, Coroutines, Programs]


@pytest.fixture(params=KINDS, ids=lambda kind: kind.__name__)
def kind(request: pytest.FixtureRequest) -> Any:
    """One way to write the same handlers."""
    return request.param


async def test_an_ask_answers_the_reply(system: ActorSystem, kind: Any) -> None:
    ref = await system.spawn(kind, "a")
    plain = [await ref.ask(Add(n)) for n in (1, 3, 7)]
    free = [await system.run_free(free_ask(ref, Add(n))) for n in (1, 3, 7)]
    assert plain == [1, 4, 11]
    assert free == [12, 15, 22]


async def test_messages_are_any_objects(system: ActorSystem, kind: Any) -> None:
    ref = await system.spawn(kind)
    await ref.tell((1, 2, 3))
    assert await ref.ask("tea") == "TEA"
    assert await ref.ask(Pair(2, 3)) == 5
    assert await ref.ask((1, 2, 3)) == 3


async def test_messages_of_one_sender_stay_in_order(system: ActorSystem, kind: Any) -> None:
    ref = await system.spawn(kind)

    @program
    def sender() -> Do[int, AskFailed]:
        for n in range(1, 40):
            yield from free_tell(ref, Add(n))
        last = yield from free_ask(ref, Add(40))
        return last

    total = await system.run_free(sender())
    for n in range(41, 60):
        await ref.tell(Add(n))
    assert await ref.ask(Add(60)) == sum(range(61))
    assert total == sum(range(41))


async def test_one_message_at_a_time(system: ActorSystem) -> None:
    ref = await system.spawn(Coroutines)
    asks = [ref.ask_nowait(Add(n)) for n in range(20)]
    await asyncio.gather(*asks)
    assert await ref.ask(Add(0)) == sum(range(20))


def test_a_declared_failure_is_a_reply_and_the_actor_lives_on(world: World, kind: Any) -> None:
    async def body(system: ActorSystem) -> Any:
        ref = await system.spawn(kind)
        await ref.ask(Add(5))
        with pytest.raises(NoStock):
            await ref.ask(Take(6))
        failure = await system.run_free(free_ask(ref, Take(6)).attempt())
        with pytest.raises(NoStock):
            await system.run_free(free_ask(ref, Take(7)))
        return type(failure.failure()), await ref.ask(Take(5))

    # 5 - 5: the state was not lost, so the actor was not restarted.
    assert world.run(body) == (NoStock, 0)


async def test_an_undeclared_exception_restarts_the_actor(system: ActorSystem, kind: Any) -> None:
    ref = await system.spawn(kind)
    await ref.ask(Add(5))
    with pytest.raises(ValueError, match="boom"):
        await ref.ask(Crash())
    assert await ref.ask(Add(1)) == 1
    failure = (await system.run_free(free_ask(ref, Crash()).attempt())).failure()
    assert isinstance(failure, HandlerFailed)
    assert isinstance(failure.cause, ValueError)
    assert isinstance(failure, AskFailed)
    with pytest.raises(ValueError, match="boom"):
        await system.run_free(free_ask(ref, Crash()))
    assert await ref.ask(Add(2)) == 2


async def test_a_crash_from_a_tell_restarts_the_actor_too(system: ActorSystem, kind: Any) -> None:
    ref = await system.spawn(kind)
    await ref.tell(Add(5))
    await ref.tell(Crash())
    await ref.tell(Add(3))
    assert await ref.ask(Add(4)) == 7


async def test_a_timed_out_ask_fails_and_its_handler_continues(system: ActorSystem) -> None:
    ref = await system.spawn(Coroutines)
    with pytest.raises(AskTimeout, match=r"/sim/Coroutines#1 did not reply .* within 1 s"):
        await ref.ask(Slow(5.0), timeout=1.0)
    failure = await system.run_free(free_ask(ref, Slow(5.0), timeout=1.0).attempt())
    assert isinstance(failure.failure(), AskTimeout)
    assert await ref.ask(Slow(1.0), timeout=100.0) == "late"


async def test_a_reply_in_time_cancels_the_timeout(system: ActorSystem) -> None:
    ref = await system.spawn(Coroutines)
    first = await system.run_free(free_ask(ref, Slow(1.0), timeout=2.0))
    second = await ref.ask(Slow(1.0), timeout=2.0)
    await asyncio.sleep(10)
    assert first == "late"
    assert second == "late"


async def test_an_unhandled_message_is_an_error_that_lists_what_is_handled(
    system: ActorSystem,
) -> None:
    ref = await system.spawn(Plain, "p")
    with pytest.raises(Unhandled, match="/sim/p has no handler for float; it handles Add"):
        await ref.ask(1.5)
    failure = (await system.run_free(free_ask(ref, 1.5).attempt())).failure()
    await ref.tell(2.5)
    assert await ref.ask(Add(1)) == 1
    assert type(failure) is Unhandled
    assert [dead_letter.message for dead_letter in system.dead_letters] == [2.5]


async def test_an_actor_without_handlers_says_how_to_add_one(system: ActorSystem) -> None:
    class Unmarked(Actor[Any]):
        def receive(self, message: float) -> float:
            return message

    ref = await system.spawn(Unmarked)
    with pytest.raises(Unhandled, match="with @actormethod or @handler, or define on_receive"):
        await ref.ask(1.5)


async def test_an_ask_to_a_stopped_actor_says_who_stopped_it(system: ActorSystem) -> None:
    ref = await system.spawn(Plain, "p")
    await ref.stop()
    await ref.join()
    assert not ref.is_alive
    with pytest.raises(ActorStopped, match=r"/sim/p stopped .* \(asked to stop\).*not delivered"):
        await ref.ask(Add(1))
    failure = (await system.run_free(free_ask(ref, Add(1)).attempt())).failure()
    await ref.tell(Add(2))
    assert type(failure) is ActorStopped
    assert [dead_letter.message for dead_letter in system.dead_letters] == [Add(2)]


async def test_an_ask_of_a_path_says_that_its_actor_has_stopped(system: ActorSystem) -> None:
    await system.spawn(Plain, "plain-1")  # a similar path, which is not suggested
    ref = await system.spawn(Plain, "plain-2")
    await ref.stop()
    await ref.join()
    path: ActorRef[Any] = ActorRef.at("/plain-2")
    expected = "/sim/plain-2 has stopped; the message Add(n=1) was not delivered"

    failure = (await system.run_free(free_ask(path, Add(1)).attempt())).failure()
    assert type(failure) is ActorStopped
    assert str(failure) == expected
    with pytest.raises(ActorStopped) as raised:
        await system.ask(path, Add(1))
    assert str(raised.value) == expected


@pytest.mark.parametrize("path", ["/plain-2", "/sim/plain-2"])
async def test_an_ask_of_a_path_in_a_string_says_that_its_actor_has_stopped(
    system: ActorSystem, path: str
) -> None:
    await system.spawn(Plain, "plain-1")
    ref = await system.spawn(Plain, "plain-2")
    await ref.stop()
    await ref.join()
    with pytest.raises(ActorNotFound) as raised:
        await system.ask(path, Add(1))
    assert str(raised.value) == f"no actor at '{path}': it has stopped"


@in_one_world
async def test_only_the_latest_stopped_paths_are_remembered(system: ActorSystem) -> None:
    for number in range(1001):
        ref = await system.spawn(Plain, str(number))
        await ref.stop()
        await ref.join()
    with pytest.raises(ActorStopped, match="/0 does not exist"):
        await system.ask(ActorRef.at("/0"), Add(1))
    with pytest.raises(ActorStopped, match="/1 has stopped"):
        await system.ask(ActorRef.at("/1"), Add(1))


@pytest.mark.usefixtures("unknown_recipient")
def test_an_ask_to_nobody_fails_and_names_the_nearest(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        await system.spawn(Plain, "inventory")
        nobody: ActorRef[Any] = ActorRef.at("/inventroy")
        failure = (await system.run_free(free_ask(nobody, Add(1)).attempt())).failure()
        await system.run_free(free_tell(nobody, Add(1)))
        return str(failure), len(system.dead_letters)

    text, dead_letters = world.run(body)
    assert text.startswith("/sim/inventroy does not exist (did you mean /inventory?)")
    assert dead_letters == 1


async def test_an_ask_that_may_wait_for_ever_learns_that_nobody_is_there(
    system: ActorSystem,
) -> None:
    nobody = await system.spawn(Plain)
    await nobody.stop()
    await nobody.join()
    missing: ActorRef[Any] = ActorRef.at("/missing")
    with pytest.raises(ActorStopped):
        await nobody.ask(Add(1), timeout=math.inf)
    with pytest.raises(ActorStopped):
        await system.ask(missing, Add(1), timeout=math.inf)


def test_a_ref_of_another_system_is_told_apart(world: World) -> None:
    async def body(system: ActorSystem) -> list[str]:
        async with ActorSystem("other") as other:
            ref = await other.spawn(Plain, "till")
            told = [str((await system.run_free(free_ask(ref, Add(1)).attempt())).failure())]
            first = await system.spawn(Plain, "till")
            await first.stop()
            await first.join()
            await system.spawn(Plain, "till")  # of another incarnation
            await system.run_free(free_tell(ref, Add(1)))
            for operation in (free_stop(ref), free_join(ref)):  # these operations cannot fail
                with pytest.raises(RuntimeError) as caught:
                    await system.run_free(operation)
                told.append(str(caught.value))
            await ref.stop()
            await ref.join()
            for operation in (free_stop(ref), free_join(ref)):
                await system.run_free(operation)
        return [*told, *(dead_letter.reason for dead_letter in system.dead_letters)]

    for text in world.run(body):
        assert "is not the actor of this ref: the ref belongs to the system /other" in text


async def test_a_ref_by_path_finds_the_actor(system: ActorSystem) -> None:
    await system.spawn(Plain, "inventory")
    ref: ActorRef[Any] = ActorRef.at("/inventory")
    assert await system.run_free(free_ask(ref, Add(4))) == 4


def test_a_new_actor_under_a_freed_name_is_another_incarnation(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        old = await system.spawn(Plain, "p")
        await old.stop()
        await old.join()
        new = await system.spawn(Plain, "p")
        assert old != new
        assert await new.ask(Add(1)) == 1
        with pytest.raises(ActorStopped):
            await old.ask(Add(1))
        return (await system.run_free(free_ask(old, Add(1)).attempt())).failure()

    assert isinstance(world.run(body), ActorStopped)


@dataclass(frozen=True)
class Forward(Message[Any]):
    to: tuple[Any, ...]
    message: Any = None


class Forwarder(Actor[Forward]):
    """Asks the next actor and waits for nothing else."""

    @handler
    async def forward(self, message: Forward) -> Any:
        if not message.to:
            return "end"
        first, *rest = message.to
        return await first.ask(Forward(tuple(rest)))


class FreeForwarder(Actor[Forward]):
    """The same as a program."""

    @handler
    @program
    def forward(self, message: Forward) -> Do[Any, AskFailed]:
        if not message.to:
            return "end"
        first, *rest = message.to
        return (yield from free_ask(first, Forward(tuple(rest))))


FORWARDERS = [Forwarder, FreeForwarder]


@pytest.mark.search
@pytest.mark.parametrize("forwarder", FORWARDERS)
async def test_a_long_chain_of_asks_does_not_overflow_the_stack(
    system: ActorSystem, forwarder: Any
) -> None:
    refs = [await system.spawn(forwarder) for _ in range(500)]
    assert await refs[0].ask(Forward(tuple(refs[1:]))) == "end"


@pytest.mark.parametrize("forwarder", FORWARDERS)
@pytest.mark.parametrize("length", [1, 2, 3])
def test_a_cycle_of_asks_is_an_error_that_shows_it(
    world: World, forwarder: Any, length: int
) -> None:
    async def body(system: ActorSystem) -> Any:
        refs = [await system.spawn(forwarder, f"f{n}") for n in range(length)]
        path = (*refs[1:], refs[0])
        with pytest.raises(Deadlock) as caught:
            await refs[0].ask(Forward(path))
        assert await refs[0].ask(Forward(())) == "end"
        return str(caught.value)

    text = world.run(body)
    assert text.count(" waits for ") == length
    assert "/sim/f0 (Forward)" in text
    assert "circular wait: replace one ask by a tell, or declare reentrant=True" in text


def test_a_failure_that_is_no_exception_is_raised_in_failed(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        with pytest.raises(Failed) as caught:
            await system.run_free(fail("out of tea"))
        return caught.value.error

    assert world.run(body) == "out of tea"


class Selfish(Actor[str]):
    """Answers its own ref, as a program and by its context."""

    @handler
    def ref(self, message: str) -> Program[Any]:
        return free_self().map(lambda ref: (ref, self.context.self_ref, ref.name))


def test_a_program_in_a_handler_runs_as_that_actor(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        ref = await system.spawn(Selfish, "me")
        return (ref, ref, "me"), await ref.ask("who?")

    expected, actual = world.run(body)
    assert expected == actual


class RunsInside(Actor[Forward]):
    """Runs a program from an `async def` handler."""

    @handler
    async def forward(self, message: Forward) -> Any:
        return await self.context.run_free(free_self().bind(lambda me: pure(me.path)))


def test_run_free_in_a_handler_runs_as_that_actor(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        ref = await system.spawn(RunsInside, "inner")
        return await ref.ask(Forward(())), await system.run_free(free_self().map(lambda r: r.path))

    assert world.run(body) == ("/inner", "/self#1")


class Turnstile(Actor):
    """Answers with the number of messages that it has received."""

    def __init__(self) -> None:
        self.heard: list[Any] = []

    async def on_receive(self, message: Any) -> int:
        self.heard.append(message)
        return len(self.heard)


def close_for_the_night(gate: ActorRef) -> Any:
    report = gate.free_ask("count").map("{} passed".format)
    return report.flatMap(gate.free_tell).flatMap(lambda _: gate.free_stop())


def test_the_programs_of_a_ref_are_chained(world: World) -> None:
    turnstile = Turnstile()

    async def body(system: ActorSystem) -> Any:
        gate = await system.spawn(lambda: turnstile, "gate")
        result = await system.run_free(close_for_the_night(gate))
        await gate.join()
        return result

    assert world.run(body) is None
    assert turnstile.heard == ["count", "1 passed"]


def test_the_chained_programs_of_a_ref_need_no_system() -> None:
    trace = dry_run(close_for_the_night(ActorRef.at("/gate")), answers={str: 12})
    steps = [record for record in trace.records if record.kind in {"ask", "tell", "stop"}]
    assert [step.kind for step in steps] == ["ask", "tell", "stop"]
    assert {step.target for step in steps} == {"/gate"}
    assert [step.subject for step in steps[:2]] == ["count", "12 passed"]


class PydanticInc(pydantic.BaseModel, Message[int]):
    value: int


@attrs.frozen
class AttrsInc(Message[int]):
    value: int


class AnyLibrary(Actor[PydanticInc | AttrsInc]):
    """Takes messages made with other libraries."""

    @handler
    def pydantic(self, message: PydanticInc) -> int:
        return message.value + 1

    @handler(AttrsInc)
    async def attrs(self, message: AttrsInc) -> int:
        return message.value + 2


async def test_messages_of_pydantic_and_attrs(system: ActorSystem) -> None:
    ref = await system.spawn(AnyLibrary)
    free = await system.run_free(free_ask(ref, PydanticInc(value=1)))
    assert free == 2
    assert await ref.ask(AttrsInc(1)) == 3
    assert await ref.ask(PydanticInc(value=3)) == 4


async def test_a_program_asks_after_a_stream_of_replies_has_ended(system: ActorSystem) -> None:
    class Countdown(Actor[int]):
        async def on_receive(self, message: int) -> Any:
            for left in range(message, 0, -1):
                yield left

    countdown = await system.spawn(Countdown)
    gate: ActorRef = await system.spawn(Turnstile)
    assert [left async for left in countdown.ask_stream(2)] == [2, 1]
    assert await system.run_free(gate.free_tell("go").then(gate.free_ask("count"))) == 2
