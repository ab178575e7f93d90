"""Type checkers know the arguments, the reply and the failures of an `@actormethod`."""

from collections.abc import AsyncIterator
from typing import assert_type

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    AskFailed,
    Do,
    MessageTo,
    Program,
    actormethod,
    free_ask,
    free_sleep,
    program,
)


class Overflow(Exception): ...


class Closed(Exception): ...


class Counter(Actor[MessageTo["Counter"]]):
    @actormethod(raises=Overflow)
    def add(self, amount: int = 1, *, times: int = 1) -> int:
        return amount * times

    @actormethod(raises=(Overflow, Closed))
    async def name(self) -> str:
        assert_type(self.add(5), int)
        return "counter"

    @actormethod
    @program
    def slowly(self) -> Do[bytes]:
        yield from free_sleep(1)
        return b""

    @actormethod
    async def count_to(self, last: int) -> AsyncIterator[int]:
        yield last


class Other(Actor):
    @actormethod
    def ping(self) -> None: ...


async def use(system: ActorSystem) -> None:
    counter = await system.spawn(Counter)
    assert_type(counter, ActorRef[MessageTo[Counter]])
    assert_type(await counter.ask(Counter.add(5, times=2)), int)
    assert_type(await counter.ask(Counter.slowly()), bytes)
    assert_type(await counter.ask(Counter.count_to(3)), list[int])
    async for number in counter.ask_stream(Counter.count_to(3)):
        assert_type(number, int)
    assert_type(free_ask(counter, Counter.add()), Program[int, AskFailed | Overflow])
    assert_type(free_ask(counter, Counter.name()), Program[str, AskFailed | Overflow | Closed])

    other = await system.spawn(Other)
    assert_type(await other.ask(Other.ping()), None)

    Counter.add("five")  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    Counter.count_to()  # type: ignore[call-arg]  # pyright: ignore[reportCallIssue]
    await counter.tell(Other.ping())  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
