"""Type checkers know the message of a run's inbox, at the sender and at the receiver."""

from dataclasses import dataclass
from typing import assert_type

from effactor import (
    Actor,
    ActorRef,
    AskFailed,
    Do,
    MessageTo,
    Program,
    Timeout,
    actormethod,
    free_ask,
    free_inbox,
    free_tell,
    program,
    virtual,
)
from effactor.actors import RunInbox


@dataclass(frozen=True)
class Device:
    name: str


@dataclass(frozen=True)
class Closed: ...


class Pool(Actor[MessageTo["Pool"]]):
    @actormethod
    async def request(self, waiter: ActorRef[Device]) -> None:
        await waiter.tell(Device("phone"))
        await waiter.tell("phone")  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]

    @actormethod
    def request_unless_closed(self, waiter: ActorRef[Device | Closed]) -> None: ...


pool = virtual(Pool, "phones")

assert_type(free_inbox(Device), Program[RunInbox[Device]])
assert_type(free_inbox(list[int]), Program[RunInbox[list[int]]])
free_inbox(Device("phone"))  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]


@program
def acquire() -> Do[Device, AskFailed | Timeout]:
    inbox = yield from free_inbox(Device)
    assert_type(inbox, RunInbox[Device])
    assert_type(inbox.ref, ActorRef[Device])
    assert_type(inbox.receive(), Program[Device])
    assert_type(inbox.receive().timeout(600), Program[Device, Timeout])
    yield from free_ask(pool, Pool.request(inbox.ref))
    return (yield from inbox.receive().timeout(600))


@program
def with_a_union() -> Do[None, AskFailed]:
    inbox = yield from free_inbox(Device | Closed)
    assert_type((yield from inbox.receive()), Device | Closed)
    yield from free_ask(pool, Pool.request_unless_closed(inbox.ref))
    yield from free_ask(pool, Pool.request(inbox.ref))  # an inbox may take more than it gets


async def wrong_messages(inbox: RunInbox[Device]) -> None:
    await inbox.ref.tell(Closed())  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    inbox.ref.tell_nowait(Closed())  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    _ = free_tell(inbox.ref, Closed())  # type: ignore[misc]  # pyright: ignore[reportArgumentType]


def wrong_refs(devices: RunInbox[Device], numbers: RunInbox[int]) -> None:
    Pool.request(numbers.ref)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    Pool.request_unless_closed(devices.ref)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    Pool.request(devices)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]


@program
def wrong_result() -> Do[str]:
    inbox = yield from free_inbox(Device)
    return (yield from inbox.receive())  # type: ignore[return-value]  # pyright: ignore[reportReturnType]
