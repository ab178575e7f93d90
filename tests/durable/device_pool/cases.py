"""Workflows with inboxes that each interpreter must run unchanged, and their results."""

from typing import Any, NamedTuple

from durable.device_pool.pool import Attempt, Grant, Job, Pool, run_job

from effactor import (
    Actor,
    ActorRef,
    Program,
    Timeout,
    actormethod,
    free_ask,
    free_inbox,
    free_run_child,
    free_sleep,
    free_tell,
    gather,
    program,
    virtual,
    zip_,
)
from effactor.programs import Again

MOMENT = 0.05  # seconds; no result depends on it


class Matchmaker(Actor):
    """An ordinary actor, whose tells go directly to an inbox."""

    @actormethod
    async def pair(self, first: ActorRef[str], second: ActorRef[int]) -> None:
        await second.tell(7)
        await first.tell("ada")


@program
def device_comes_later():
    pool = virtual(Pool, "later")
    inbox = yield from free_inbox(Grant)
    yield from free_ask(pool, Pool.request(inbox.ref, Attempt("job", 0)))
    add = free_sleep(MOMENT).then(free_ask(pool, Pool.add("phone")))
    grant, _ = yield from zip_(inbox.receive(), add)
    return grant.device


@program
def children_take_turns():
    yield from free_ask(virtual(Pool, "turns"), Pool.add("phone"))
    jobs = [run_job(Job(name, "turns")) for name in ("first", "second")]
    return (yield from gather(map(free_run_child, jobs)))


@program
def message_comes_after_a_timeout():
    pool = virtual(Pool, "timeout")
    inbox = yield from free_inbox(Grant)
    yield from free_ask(pool, Pool.request(inbox.ref, Attempt("job", 0)))
    try:
        yield from inbox.receive().timeout(MOMENT)
    except Timeout:
        yield from free_ask(pool, Pool.add("phone"))
        return (yield from inbox.receive()).device
    return "no timeout"


@program
def first_grant_is_unread(*, is_after_again: bool = False):
    pool = virtual(Pool, "again")
    inbox = yield from free_inbox(Grant)
    yield from free_ask(pool, Pool.request(inbox.ref, Attempt("job", int(is_after_again))))
    yield from free_ask(pool, Pool.add("tablet" if is_after_again else "phone"))
    if not is_after_again:
        yield from free_sleep(MOMENT)
        return Again(first_grant_is_unread(is_after_again=True))
    return (yield from inbox.receive()).device


@program
def count_to_three(parent: ActorRef[int]):
    for number in 1, 2, 3:
        yield from free_tell(parent, number)


@program
def child_tells_its_parent():
    inbox = yield from free_inbox(int)
    yield from free_run_child(count_to_three(inbox.ref))
    numbers = []
    while len(numbers) < 3:
        numbers.append((yield from inbox.receive()))
    return numbers


@program
def ordinary_actor_tells_two_inboxes():
    names = yield from free_inbox(str)
    tables = yield from free_inbox(int)
    yield from free_ask(virtual(Matchmaker, "hall"), Matchmaker.pair(names.ref, tables.ref))
    return [(yield from names.receive()), (yield from tables.receive())]


class Case(NamedTuple):
    """A workflow value and its result.

    Attributes:
        messages: For a dry run: what the waits of each type get, in order.
    """

    workflow: Program[Any, Any]
    result: object
    messages: dict[type, list[object]]


def _grant(device: str) -> Grant:
    return Grant(device, Attempt("job", 0))


_TIMEOUT = Timeout(MOMENT, "receive")

CASES = {
    "a device comes later": Case(device_comes_later(), "phone", {Grant: [_grant("phone")]}),
    "children take turns": Case(
        children_take_turns(), ["phone", "phone"], {Grant: [_grant("phone"), _TIMEOUT] * 2}
    ),
    "a message comes after a timeout": Case(
        message_comes_after_a_timeout(), "phone", {Grant: [_TIMEOUT, _grant("phone")]}
    ),
    "an unread grant stays behind at Again": Case(
        first_grant_is_unread(), "tablet", {Grant: [_grant("tablet")]}
    ),
    "a child tells its parent": Case(child_tells_its_parent(), [1, 2, 3], {int: [1, 2, 3]}),
    "an ordinary actor tells two inboxes": Case(
        ordinary_actor_tells_two_inboxes(), ["ada", 7], {str: ["ada"], int: [7]}
    ),
}
ACTORS = [Pool, Matchmaker]
WORKFLOWS = [
    device_comes_later,
    children_take_turns,
    run_job,
    message_comes_after_a_timeout,
    first_grant_is_unread,
    child_tells_its_parent,
    count_to_three,
    ordinary_actor_tells_two_inboxes,
]
