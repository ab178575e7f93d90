"""A durable step refuses subtasks that a repetition could swap without being noticed."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any, ClassVar, override

import pytest
from lives import as_main, process, simulated

from effactor import ActorSystem, SendOptions, free_ask, free_call
from effactor.agents import AgentActor, Task
from effactor.errors import RunStuck
from effactor.flow import agent
from effactor.programs import checkpoint, step_key

Way = Callable[[Any], Awaitable[object]]  # takes the context of the sending agent
TASK = Task(1)


@dataclass
class Outside:
    paid: set[str] = field(default_factory=set[str])
    confirmed: list[str] = field(default_factory=list[str])
    outages_of_holder: int = 0
    outages_of_payroll: int = 0

    def reset(self) -> None:
        vars(self).update(vars(Outside()))


OUTSIDE = Outside()


class Payroll(AgentActor[int, None]):
    retries = 3
    way: ClassVar[Way]

    @override
    async def execute(self, input: int, /) -> None:
        await Payroll.way(self.context)
        if OUTSIDE.outages_of_payroll:
            OUTSIDE.outages_of_payroll -= 1
            raise ConnectionError("the model is down")


main = as_main(agent(Payroll).retry(2).to_program(0))


async def run_payroll(way: Way, *, outages_of_payroll: int = 0, outages_of_holder: int = 0) -> None:
    OUTSIDE.reset()
    OUTSIDE.outages_of_payroll = outages_of_payroll
    OUTSIDE.outages_of_holder = outages_of_holder
    Payroll.way = way
    async with process(main) as durable:
        await durable.run(main(), id="r")


class Account:
    def __init__(self, owner: str) -> None:
        self.owner = owner


class Incomparable:
    __hash__ = object.__hash__

    @override
    def __eq__(self, other: object) -> bool:
        raise ValueError("the truth value is ambiguous")


@dataclass
class Deps:
    account: Account


class Named(Account):
    __hash__ = object.__hash__

    @override
    def __eq__(self, other: object) -> bool:
        return isinstance(other, Named)


@dataclass(slots=True)
class Uncompared:
    account: object = field(compare=False)


@dataclass
class Notes:
    lines: list[object] = field(default_factory=list[object])


class Holder(AgentActor[int, None]):
    def __init__(self, deps: object) -> None:
        self.deps = deps

    @override
    async def execute(self, input: int, /) -> None:
        OUTSIDE.paid.add(step_key())
        if isinstance(self.deps, Notes):
            self.deps.lines.append("paid")
        await checkpoint("confirm", lambda: OUTSIDE.confirmed.append(step_key()))
        if OUTSIDE.outages_of_holder:
            OUTSIDE.outages_of_holder -= 1
            raise ConnectionError("the model is down")


class OtherHolder(Holder):
    pass


class FarHolder(Holder, dispatcher="process"):
    pass


ADA = Account("secret of Ada")
BOB = Account("secret of Bob")
Factory = Callable[[], Holder]


def closure_of(account: Account) -> Factory:
    def create() -> Holder:
        return Holder(account)

    return create


def class_of(account: Account) -> Factory:
    class LocalHolder(Holder):
        def __init__(self) -> None:
            super().__init__(account)

    return LocalHolder


def asking(*factories: Factory) -> Way:
    async def way(context: Any) -> None:
        for factory in factories:
            await context.ask(factory, TASK)

    return way


async def with_lambdas_of_a_loop(context: Any) -> None:
    for account in (ADA, BOB):
        await context.ask(lambda: Holder(account), TASK)  # noqa: B023 - it is called at once


async def with_spawned_lambdas(context: Any) -> None:
    refs = [await context.spawn(lambda: Holder(each)) for each in (ADA, BOB)]  # noqa: B023 - too
    for ref in refs:
        await ref.ask(TASK)


async def with_a_handler_and_a_retry(context: Any) -> None:
    for account in (ADA, BOB):
        with suppress(Exception):
            await context.run_free(free_ask(partial(Holder, account), TASK).retry(2))


async def with_a_handler_of_cancellations(context: Any) -> None:
    for account in (ADA, BOB, BOB):
        with suppress(asyncio.CancelledError, Exception):
            await context.ask(partial(Holder, account), TASK)


async def with_tell(context: Any) -> None:
    for account in (ADA, BOB):
        ref = await context.spawn(partial(Holder, account))
        await ref.tell(TASK)
        await asyncio.sleep(1)


AMBIGUOUS: dict[str, Way] = {
    "arguments": asking(partial(Holder, ADA), partial(Holder, BOB)),
    "keywords": asking(partial(Holder, deps=ADA), partial(Holder, deps=BOB)),
    "in a dataclass": asking(partial(Holder, Deps(ADA)), partial(Holder, Deps(BOB))),
    "incomparable": asking(partial(Holder, Incomparable()), partial(Holder, Incomparable())),
    "on a host": asking(partial(FarHolder, ADA), partial(FarHolder, BOB)),
    "equal by name": asking(partial(Holder, Named("ada")), partial(Holder, Named("bob"))),
    "not compared": asking(partial(Holder, Uncompared(ADA)), partial(Holder, Uncompared(BOB))),
    "classes of one name": asking(class_of(ADA), class_of(BOB)),
    "tell": with_tell,
    "caught and sent again": with_a_handler_of_cancellations,
    "lambdas": asking(lambda: Holder(ADA), lambda: Holder(BOB)),
    "closures": asking(closure_of(ADA), closure_of(BOB)),
    "lambdas of a loop": with_lambdas_of_a_loop,
    "spawned lambdas": with_spawned_lambdas,
    "caught and retried": with_a_handler_and_a_retry,
}


@pytest.mark.parametrize("name", AMBIGUOUS)
@simulated
async def test_a_second_factory_that_passes_for_the_first_is_refused_without_a_retry(
    name: str, caplog: pytest.LogCaptureFixture
) -> None:
    attempts: list[object] = []

    async def way(context: Any) -> None:
        attempts.append(context)
        await AMBIGUOUS[name](context)

    with pytest.raises(RunStuck, match=r"Holder with an equal input.*into the input") as raised:
        await run_payroll(way)
    assert len(attempts) == 1
    assert len(OUTSIDE.paid) == 1
    assert "secret of" not in f"{raised.value} {caplog.text}"


async def with_different_inputs(context: Any) -> None:
    for number, account in enumerate((ADA, BOB)):
        await context.ask(partial(Holder, account), Task(number))


async def with_new_objects_in_each_attempt(context: Any) -> None:
    account = Account("Ada")
    await asking(partial(Holder, account), partial(Holder, account))(context)


async def with_fresh_notes(context: Any) -> None:
    await asking(partial(Holder, Notes()), partial(Holder, Notes()))(context)


async def with_one_object_whose_field_changes(context: Any) -> None:
    deps = Deps(ADA)
    await context.ask(partial(Holder, deps), TASK)
    deps.account = Account("Ada, connected again")
    await context.ask(partial(Holder, deps), TASK)


def cycle() -> Uncompared:
    made = Uncompared(None)
    made.account = lambda: made
    return made


DISTINCT: dict[str, Way] = {
    "one partial": asking(*[partial(Holder, ADA)] * 2),
    "the same objects": asking(partial(Holder, deps=ADA), partial(Holder, deps=ADA)),
    "equal objects": asking(partial(Holder, [Deps(ADA)]), partial(Holder, [Deps(ADA)])),
    "on a host": asking(partial(FarHolder, ADA), partial(FarHolder, ADA)),
    "closures of the same object": asking(closure_of(ADA), closure_of(ADA)),
    "one local class": asking(*[class_of(ADA)] * 2),
    "a cycle": asking(*[partial(Holder, cycle())] * 2),
    "fresh data that the agent changes": with_fresh_notes,
    "one object whose field changes": with_one_object_whose_field_changes,
    "plain data": asking(partial(Holder, "ada"), partial(Holder, "bob")),
    "different classes": asking(partial(Holder, ADA), partial(OtherHolder, BOB)),
    "different inputs": with_different_inputs,
    "new objects in each attempt": with_new_objects_in_each_attempt,
}


@pytest.mark.parametrize("name", DISTINCT)
@simulated
async def test_subtasks_that_cannot_swap_unnoticed_keep_their_keys_in_a_retry(name: str) -> None:
    await run_payroll(DISTINCT[name], outages_of_payroll=1)
    assert len(OUTSIDE.paid) == 2


@simulated
async def test_a_retried_call_may_create_its_factory_anew() -> None:
    async def way(context: Any) -> None:
        call = free_call(with_new_objects_in_each_attempt, context)
        await context.run_free(call.retry(2, on=ConnectionError))

    await run_payroll(way, outages_of_holder=2)
    assert len(OUTSIDE.paid) == 2


@simulated
async def test_a_retried_call_may_define_its_class_anew() -> None:
    async def ask(context: Any) -> None:
        await context.ask(class_of(ADA), TASK)

    await run_payroll(
        lambda context: context.run_free(free_call(ask, context).retry(2, on=ConnectionError)),
        outages_of_holder=2,
    )
    assert len(OUTSIDE.paid) == 1


@simulated
async def test_a_different_object_in_the_next_attempt_stays_unnoticed() -> None:
    accounts = [ADA, BOB]
    await run_payroll(
        lambda context: context.ask(partial(Holder, accounts.pop()), TASK), outages_of_payroll=1
    )
    assert accounts == []
    assert len(OUTSIDE.confirmed) == 1


async def test_outside_of_a_durable_run_any_factories_are_accepted(system: ActorSystem) -> None:
    OUTSIDE.reset()
    Payroll.way = AMBIGUOUS["arguments"]
    payroll = await system.spawn(Payroll)
    await payroll.ask(Task(1), options=SendOptions(id="march"))
    assert len(OUTSIDE.confirmed) == 2
