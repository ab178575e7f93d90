"""Each place that takes a type treats a `type` alias as its value."""

import logging
from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Annotated, Any

import pydantic
import pytest
from every_interpreter import durable, live, simulation

from effactor import (
    Actor,
    ActorSystem,
    Durable,
    Effect,
    Message,
    actormethod,
    catch,
    fail,
    free_inbox,
    free_tell,
    free_wait_for_signal,
    handle,
    handler,
    on,
    perform,
    program,
    pure,
)
from effactor._internal.type_aliases import unaliased
from effactor.actors import Directive, OneForOneStrategy, Priority
from effactor.agents import AgentActor
from effactor.events import Replied
from effactor.flow import Continue, Done, agent, check, loop
from effactor.flow import pure as step
from effactor.interpreters import run_free, simulate
from effactor.middleware import RetryMiddleware
from effactor.programs import provide, service
from effactor.programs._type_hints import fits
from effactor.schedules import recurs
from effactor.stream_agents import App
from effactor.topics import topic


@dataclass(frozen=True)
class Accepted:
    price: int = 0


@dataclass(frozen=True)
class Refused: ...


@dataclass(frozen=True)
class Box[T]:
    content: T


class Event[T](pydantic.BaseModel):
    payload: T


@dataclass(frozen=True)
class Price(Effect[int]): ...


type Same[T] = T
type Answer = Accepted | Refused
type Renamed = Answer
type Or[A, B = None] = A | B
type Row[First, *Rest] = tuple[First, *Rest]
type Boxed[T] = Box[T]
type Events[T] = Event[T] | None
type Json = int | list[Json]
type Tree = int | list[Tree]
type Texts = str | list[Texts]
type Missing = KeyError
type Later = NotYetDefined  # noqa: F821


@pytest.mark.parametrize(
    ("alias", "value"),
    [
        (Renamed, Accepted | Refused),
        (Or[Renamed, int], Accepted | Refused | int),
        (Or[int], int | None),
        (Answer | None, Accepted | Refused | None),
        (Same[Same[int]], int),
        (Boxed, Box[Any]),
        (Row[int, str, bytes], tuple[int, str, bytes]),
        (Events[int], Event[int] | None),
        (Annotated[Same[int], "note"], Annotated[int, "note"]),
        (Json, int | list[Json]),
    ],
)
def test_an_alias_has_its_value(alias, value):
    assert unaliased(alias) == value


def test_recursive_aliases_are_compared_by_their_values():
    assert fits(Json, Tree)
    assert not fits(list[Json], list[Texts])


@program
def first_received(inbox_type):
    inbox = yield from free_inbox(inbox_type)
    yield from free_tell(inbox.ref, "junk")
    yield from free_tell(inbox.ref, Accepted())
    return (yield from inbox.receive())


@program
def first_of_each_inbox():
    received = []
    for inbox_type in (Answer, Renamed, Or[Accepted], Same[Accepted] | None):
        received.append((yield from first_received(inbox_type)))  # noqa: PERF401
    return received


@pytest.mark.parametrize("interpreter", [live, simulation, durable])
def test_an_inbox_sets_aside_a_message_of_another_class(interpreter, caplog):
    caplog.set_level(logging.CRITICAL)
    assert interpreter(first_of_each_inbox()) == [Accepted()] * 4


def test_an_inbox_refuses_an_alias_that_it_cannot_evaluate():
    with pytest.raises(NameError, match="NotYetDefined"):
        free_inbox(Later)


def test_a_wait_converts_its_signal():
    def scenario(sim):
        sim.signal("answer", {"price": 5})
        return sim.run(free_wait_for_signal("answer", Or[Same[Accepted]]))

    assert simulation(scenario) == Accepted(5)


@dataclass(frozen=True)
class Offer(Message[Answer, Or[Missing, ValueError]]):
    is_known: bool


class Desk(Actor[Or[Offer, Renamed] | Boxed[int]]):
    @handler
    def offer(self, message: Same[Offer]) -> Same[Accepted]:
        if not message.is_known:
            raise KeyError("tea")
        return Accepted()

    @handler
    def answer(self, message: Annotated[Renamed, Priority(1)]) -> str:
        return "answer"

    @handler(Boxed[int])
    def box(self, message) -> int:
        return message.content


class Shelf(Actor):
    @actormethod(raises=Missing)
    def take(self) -> None:
        raise KeyError("tea")


async def test_handlers_get_their_messages(system):
    desk = await system.spawn(Desk)
    replies = [await desk.ask(each) for each in (Offer(is_known=True), Refused(), Box(5))]
    assert replies == [Accepted(), "answer", 5]


async def test_declared_failures_are_failures(system):
    desk = await system.spawn(Desk)
    shelf = await system.spawn(Shelf)
    caught = catch(Missing)(lambda _: pure("caught"))
    assert await system.run_free(caught(desk.free_ask(Offer(is_known=False)))) == "caught"
    assert await system.run_free(caught(shelf.free_ask(Shelf.take()))) == "caught"


def test_a_handler_must_give_the_reply_that_an_alias_declares():
    with pytest.raises(TypeError, match="replies str, but Offer declares"):

        class Wrong(Actor):
            @handler
            def offer(self, message: Offer) -> str: ...


def test_the_reply_of_a_message_may_name_a_later_class():
    class Get(Message[Later]): ...

    class Early(Actor):
        @handler
        def get(self, message: Get) -> int:
            return 5

    assert simulation(lambda sim: sim.run(sim.spawn(Early).free_ask(Get()))) == 5


def test_the_places_that_take_exception_classes_take_their_aliases():
    assert fail(1).refine(Missing) == fail(1).refine(KeyError)
    assert fail(1).retry(1, on=Missing).on == (KeyError,)
    strategy = OneForOneStrategy(decider={Missing: Directive.RESUME})
    assert strategy == OneForOneStrategy(decider={KeyError: Directive.RESUME})
    assert (KeyError,) in vars(RetryMiddleware(recurs(1), on=Missing)).values()


def test_a_simulation_allows_an_error():
    def scenario(sim):
        sim.allow(Missing)
        sim.run(sim.spawn(Shelf).free_tell(Shelf.take()))
        sim.settle()

    assert simulate(scenario).error is None


def test_effects_and_services_find_their_handlers():
    price = perform(Price())
    assert run_free(handle(Same[Price])(lambda _: 5)(price)) == 5
    assert run_free(handle(on(Same[Price])(lambda _: 5))(price)) == 5
    assert run_free(price, {Same[Price]: lambda _: 5}) == 5
    assert run_free(provide(Same[Accepted], Accepted(5))(service(Same[Accepted]))) == Accepted(5)


@program
def priced():
    return (yield from perform(Price()))


def test_a_durable_run_finds_its_handler():
    async def scenario():
        handlers = {Same[Price]: lambda _: 5}
        async with (
            ActorSystem() as system,
            Durable(system, "a.db", [priced], handlers=handlers) as runs,
        ):
            return await runs.run(priced(), id="price")

    assert simulation(scenario) == 5


async def test_a_listener_gets_its_events(system):
    events = []
    system.events.subscribe(events.append, Same[Replied])
    await (await system.spawn(Desk)).ask(Refused())
    assert [type(event) for event in events] == [Replied]


async def test_a_topic_is_the_same_as_that_of_the_value(system):
    received = system.messages(topic("answers", Accepted | Refused))
    await system.publish(topic("answers", Renamed), Refused())
    assert await anext(aiter(received)) == Refused()


def test_an_app_declares_the_same_topics_and_tables():
    app = App("shop")
    answers = app.topic("answers", value_type=Same[Accepted], key_type=Same[int])
    app.Table("prices", type=Same[int], key_type=Same[Accepted])
    table = app._tables.definitions["prices"]

    @app.agent()
    async def book(events: Same[AsyncIterator[Same[Refused]]]):
        async for _ in events:
            pass

    assert (answers._value_type, answers._key_type) == (Accepted, int)
    assert (table.values._class, table.key_type) == (int, Accepted)
    assert book.topic._value_type is Refused


class Counter(AgentActor[Same[str], Same[int]]):
    async def execute(self, input):
        return len(input)


def count_down(number: Same[int]) -> Or[Continue[int], Done[Same[str]]]:
    return Continue(number - 1) if number else Done("done")


def test_the_types_of_a_flow_are_checked():
    assert not check(agent(Counter).flat_map(loop(step(count_down))).flat_map(agent(Counter)))
    assert len(check(agent(Counter).flat_map(agent(Counter)))) == 1
    assert len(check(loop(step(count_down)).map(count_down))) == 1


def test_a_flow_branches_by_class():
    assert step(abs).branch({Same[int]: step(str)}) == step(abs).branch({int: step(str)})
