"""In a dry run, an actor that the program has stopped does not reply, as in other interpreters."""

from dataclasses import dataclass
from typing import Any, Literal

import pytest
from every_interpreter import Interpreter, dry, live, simulation

from effactor import (
    Actor,
    ActorRef,
    Do,
    FailedWith,
    Message,
    Program,
    Succeeded,
    free_ask,
    free_join,
    free_lookup,
    free_spawn,
    free_stop,
    free_tell,
    program,
    scoped,
)
from effactor.actors import Spawn, Stop, Tell, free_ask_stream
from effactor.errors import ActorNotFound, ActorStopped
from effactor.interpreters import dry_run

in_three_interpreters = pytest.mark.parametrize("interpreter", [live, simulation, dry])


@dataclass(frozen=True)
class Count(Message[int]):
    pass


class Till(Actor[Count]):
    def on_receive(self, message: Count) -> int:
        return 1


class Shop(Till):
    async def on_started(self) -> None:
        await self.context.spawn(Till, "till")


class Mall(Till):
    async def on_started(self) -> None:
        await self.context.spawn(Shop, "shop")


SHOP: ActorRef[Any] = ActorRef.at("/shop")
TILL: ActorRef[Any] = ActorRef.at("/shop/till")
ANSWERS = {Count: 1}


@program
def replies_of(*refs: ActorRef[Any]) -> Do[list[object]]:
    """Ask each actor, and return its reply or the class of its error."""
    found: list[object] = []
    for ref in refs:
        outcome = yield from free_ask(ref, Count()).exit()
        found.append(type(outcome.error) if isinstance(outcome, FailedWith) else outcome)
    return found


def end(ref: ActorRef[Any]) -> Program[None]:
    return free_stop(ref).then(free_join(ref))


@in_three_interpreters
@pytest.mark.parametrize("mode", ["graceful", "after_current", "now"])
def test_an_ask_after_a_stop_fails(
    interpreter: Interpreter, mode: Literal["graceful", "after_current", "now"]
) -> None:
    flow = free_spawn(Till).bind(lambda ref: free_stop(ref, mode).then(replies_of(ref)))
    assert interpreter(flow, ANSWERS) == [ActorStopped]


@in_three_interpreters
def test_children_stop_with_their_parent_and_no_other_actor_does(interpreter: Interpreter) -> None:
    spawns = free_spawn(Shop, "shop").then(free_spawn(Till, "shopping"))
    flow = spawns.then(end(SHOP)).then(replies_of(SHOP, TILL, ActorRef.at("/shopping")))
    assert interpreter(flow, ANSWERS) == [ActorStopped, ActorStopped, Succeeded(1)]


@in_three_interpreters
def test_a_stop_reaches_a_grandchild(interpreter: Interpreter) -> None:
    till = ActorRef[Any].at("/mall/shop/till")
    before = free_spawn(Mall, "mall").then(free_ask(till, Count()))
    flow = before.then(end(ActorRef.at("/mall"))).then(replies_of(till))
    assert interpreter(flow, ANSWERS) == [ActorStopped]


@in_three_interpreters
def test_a_parent_outlives_its_child(interpreter: Interpreter) -> None:
    flow = free_spawn(Shop, "shop").then(end(TILL)).then(replies_of(SHOP, TILL))
    assert interpreter(flow, ANSWERS) == [Succeeded(1), ActorStopped]


@in_three_interpreters
def test_a_new_actor_under_an_old_name_replies_but_not_to_old_refs(
    interpreter: Interpreter,
) -> None:
    @program
    def respawn() -> Do[list[object], ActorNotFound]:
        old = yield from free_spawn(Shop, "shop")
        old_till = yield from free_lookup("/shop/till")
        yield from end(old)
        new = yield from free_spawn(Shop, "shop")
        yield from free_stop(old)
        return (yield from replies_of(old, old_till, new, SHOP, TILL))

    assert interpreter(respawn(), ANSWERS) == [ActorStopped] * 2 + [Succeeded(1)] * 3


@in_three_interpreters
def test_a_lookup_does_not_find_a_stopped_actor(interpreter: Interpreter) -> None:
    with pytest.raises(ActorNotFound, match="no actor at '/shop': it has stopped"):
        interpreter(free_spawn(Till, "shop").then(end(SHOP)).then(free_lookup("/shop")))


@in_three_interpreters
def test_the_end_of_a_scope_stops_its_actors(interpreter: Interpreter) -> None:
    assert interpreter(scoped(free_spawn(Till)).bind(replies_of), ANSWERS) == [ActorStopped]


def test_a_streamed_ask_after_a_stop_fails() -> None:
    with pytest.raises(ActorStopped):
        dry(free_stop(SHOP).then(free_ask_stream(SHOP, Count())))


def test_a_tell_after_a_stop_is_recorded_and_reaches_no_answer() -> None:
    told: list[Tell] = []
    flow = free_tell(SHOP, "first").then(free_stop(SHOP)).then(free_tell(SHOP, "second"))
    trace = dry_run(flow, answers={Tell: told.append})
    assert [tell.message for tell in told] == ["first"]
    assert [record.subject for record in trace if record.kind == "tell"] == ["first", "second"]
    assert trace.outcome == Succeeded(None)


def test_a_virtual_actor_starts_again_with_its_next_message() -> None:
    cart: ActorRef[Any] = ActorRef.at("/virtual/Cart/ada")
    child: ActorRef[Any] = ActorRef.at("/virtual/Cart/ada/till")
    flow = free_stop(cart).then(replies_of(child, cart, child))
    assert dry(flow, ANSWERS) == [ActorStopped, Succeeded(1), Succeeded(1)]


def test_a_stop_that_raises_stops_nothing() -> None:
    flow = free_stop(SHOP).exit().then(replies_of(SHOP))
    assert dry(flow, {Count: 1, Stop: RuntimeError("no")}) == [Succeeded(1)]


def test_a_spawn_with_an_answer_starts_the_actor_of_that_ref() -> None:
    flow = free_stop(SHOP).then(free_spawn(Till)).bind(replies_of)
    assert dry(flow, {Count: 1, Spawn: SHOP}) == [Succeeded(1)]


def test_a_stop_does_not_last_into_the_next_dry_run() -> None:
    ref = dry(free_spawn(Till).tap(free_stop))
    assert dry(replies_of(ref), ANSWERS) == [Succeeded(1)]
