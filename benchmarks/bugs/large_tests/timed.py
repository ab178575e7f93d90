"""Plant one race that needs time to pass, among many workflows that are correct.

The tests are those of `planted`. But a role can also sleep or start a task, and each race has its
own surroundings: asks with a timeout, holds that expire, or actors that stop when they are idle.
The bystanders live in the same surroundings, so a test has many timers that do not matter.
"""

# Each role is called in one place, with one argument.
# ruff: noqa: FBT001

import asyncio
import re
from collections.abc import Callable, Generator
from dataclasses import dataclass
from typing import Any, Final, NamedTuple, cast

from benchmarks.bugs.large_tests.planted import (
    SERVICES,
    Get,
    Operation,
    PlantedTest,
    Put,
    Race,
    Request,
    Role,
    Swap,
    Values,
    apply,
)
from benchmarks.bugs.large_tests.styles import Scenario, Service, check_actors, names_of
from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    AfterIdle,
    Do,
    StopPolicy,
    free_ask,
    free_sleep,
    program,
    virtual,
)
from effactor.errors import AskFailed, AskTimeout
from effactor.interpreters import Simulation

# All in seconds, and within the default `max_delay` of one second.
_ASK_TIMEOUT: Final = 0.5
_HOLD: Final = 0.5
_IDLE: Final = 0.3

_ATTEMPTS: Final = 4  # more than the timeouts that `max_delay` can cause


class Sleep(NamedTuple):
    seconds: float


class InBackground(NamedTuple):
    """Starts a task or a fork, for which the workflow waits at its end."""

    steps: TimedSteps


type TimedSteps = Generator[Request | Sleep | InBackground, str]


# ---------------------------------------------------------------- a late reply and a retry


def _redeem(is_fixed: bool) -> TimedSteps:
    before = yield Request("payments", Put("voucher", "mine"))
    # If the first reply was late, the retry sees what the first attempt has done.
    if before and not (is_fixed and before == "mine"):
        yield Request("orders", Put("refused", "yes"))


# ---------------------------------------------------------------- a hold that expires


class Holds(Service):
    """Frees each key some time after it was taken, unless it has been sold."""

    def on_receive(self, message: Operation) -> str:
        before = apply(self.values, message)
        value = self.values.get(message.key, "")
        if value and not before:
            self.context.schedule_once(_HOLD, Swap(message.key, value, ""))
        return before


def _book(customer: str, arrives: float = 0.0) -> Callable[[bool], TimedSteps]:
    def role(is_fixed: bool) -> TimedSteps:
        if arrives:
            yield Sleep(arrives)
        if (yield Request("stock", Swap("seat", "", customer))):
            return
        yield Request("payments", Put(f"paid by {customer}", "yes"))
        holder = yield Request("stock", Swap("seat", customer, "sold"))
        # That the seat is still taken does not mean that the hold is this customer's.
        if holder == customer or (holder and not is_fixed):
            yield Request("orders", Put(f"ticket of {customer}", "yes"))

    return role


def _has_two_tickets(values: Values) -> bool:
    return "ticket of ada" in values and "ticket of bob" in values


# ---------------------------------------------------------------- an idle actor saves late


class Session(Actor[Operation]):
    """A virtual actor for one key, which saves its value when it stops."""

    def stop_policy(self) -> StopPolicy:
        return AfterIdle(_IDLE)

    async def on_started(self) -> None:
        self.key = self.context.self_ref.name
        self.cache = await self.context.system.get_actor("/cache")
        self.values = {self.key: await self.cache.ask(Get(self.key))}

    def on_receive(self, message: Operation) -> str:
        return apply(self.values, message)

    async def save(self) -> None:
        await self.cache.ask(Put(self.key, self.values[self.key]))

    async def on_stopped(self) -> None:
        await self.save()


class HastySession(Session):
    """Does not wait for its save, so the next session can load the old value."""

    async def on_stopped(self) -> None:
        self.saving = asyncio.create_task(self.save_soon())

    async def save_soon(self) -> None:
        await asyncio.sleep(0.01)
        await self.save()


def _shop(_is_fixed: bool) -> TimedSteps:
    yield Request("cache", Put("cart", "tea"))
    yield Request("prices", Get("tea"))
    if not (yield Request("cache", Get("cart"))):
        yield Request("orders", Put("empty cart", "yes"))


# ---------------------------------------------------------------- a task and its only child


def _save_draft(is_fixed: bool) -> TimedSteps:
    yield Request("prices", Get("quota"))
    yield Request("orders", Swap("text", "", "draft") if is_fixed else Put("text", "draft"))


def _publish(is_fixed: bool) -> TimedSteps:
    yield InBackground(_save_draft(is_fixed))
    yield Sleep(0.2)
    yield Request("orders", Put("text", "final"))


@dataclass(frozen=True, slots=True)
class TimedRace(Race):
    """A kind of race, with its surroundings.

    Attributes:
        other_culprit: A pattern for the timer or the task that races too, as a report names it.
        ask_timeout: If it is set, each ask has this timeout in seconds, and is retried.
        has_holds: Whether the service `stock` lets its keys expire.
        has_sessions: Whether each key of the service `cache` is behind a virtual actor.
    """

    other_culprit: str = ""
    ask_timeout: float | None = None
    has_holds: bool = False
    has_sessions: bool = False

    def is_other_culprit_in(self, text: str) -> bool:
        return re.search(self.other_culprit, text) is not None


def _roles(*roles: Callable[[bool], TimedSteps]) -> tuple[Role, ...]:
    # A planted test only passes the steps of a role on, so it does not mind the further kinds.
    return cast("tuple[Role, ...]", roles)


TIMED_RACES: Final = (
    TimedRace(
        "late reply",
        _roles(_redeem),
        lambda values: "refused" in values,
        other_culprit="timeout",
        ask_timeout=_ASK_TIMEOUT,
    ),
    TimedRace("expired hold", _roles(_book("ada"), _book("bob")), _has_two_tickets, has_holds=True),
    TimedRace(
        "expired hold and a late customer",
        _roles(_book("ada"), _book("bob", arrives=_HOLD + 0.1)),
        _has_two_tickets,
        has_holds=True,
    ),
    TimedRace(
        "late save",
        _roles(_shop),
        lambda values: "empty cart" in values,
        other_culprit="idle|timer|save_soon",
        has_sessions=True,
    ),
    TimedRace(
        "late draft",
        _roles(_publish),
        lambda values: values["text"] != "final",
        other_culprit="autosave|fork",
    ),
)


class _Surroundings:
    """The actors of one test."""

    def __init__(self, test: PlantedTest) -> None:
        assert isinstance(test.race, TimedRace)
        self.race = test.race
        self.services = dict.fromkeys(SERVICES, Service)
        if self.race.has_holds:
            self.services["stock"] = Holds
        self._session = Session if test.is_fixed else HastySession

    def receiver_of(self, request: Request) -> ActorRef[Any]:
        if self.race.has_sessions and request.service == "cache":
            return virtual(self._session, request.operation.key)
        return ActorRef.at(f"/{request.service}")


def _next_step(steps: TimedSteps, reply: str | None) -> Request | Sleep | InBackground | None:
    try:
        return next(steps) if reply is None else steps.send(reply)
    except StopIteration:
        return None


def programs(test: PlantedTest) -> Scenario:
    """Programs ask actors."""
    surroundings = _Surroundings(test)
    timeout = surroundings.race.ask_timeout

    def perform(steps: TimedSteps) -> Do[None, AskFailed]:
        forks = []
        reply = None
        while (step := _next_step(steps, reply)) is not None:
            reply = ""
            if isinstance(step, Sleep):
                yield from free_sleep(step.seconds)
            elif isinstance(step, InBackground):
                forks.append((yield from autosave(step.steps).fork()))
            elif timeout is None:
                reply = yield from free_ask(surroundings.receiver_of(step), step.operation)
            else:
                ask = free_ask(surroundings.receiver_of(step), step.operation, timeout=timeout)
                reply = yield from ask.retry(_ATTEMPTS)
        for fork in forks:
            yield from fork.join()

    @program
    def autosave(steps: TimedSteps) -> Do[None, AskFailed]:
        yield from perform(steps)

    @program
    def order(index: int) -> Do[None, AskFailed]:
        yield from perform(test.steps(index))

    def scenario(sim: Simulation) -> None:
        for name, service in surroundings.services.items():
            sim.spawn(service, name)
        sim.run_all([order(index).named(name) for index, name in names_of(test).items()])
        check_actors(test, sim)

    return scenario


def tasks(test: PlantedTest) -> Scenario:
    """Tasks ask actors."""
    surroundings = _Surroundings(test)
    timeout = surroundings.race.ask_timeout

    async def send(system: ActorSystem, request: Request) -> str:
        receiver = surroundings.receiver_of(request)
        for _ in range(0 if timeout is None else _ATTEMPTS):
            try:
                return await system.ask(receiver, request.operation, timeout=timeout)
            except AskTimeout:
                pass
        return await system.ask(receiver, request.operation)

    async def perform(system: ActorSystem, steps: TimedSteps) -> None:
        children = []
        reply = None
        while (step := _next_step(steps, reply)) is not None:
            reply = ""
            if isinstance(step, Sleep):
                await asyncio.sleep(step.seconds)
            elif isinstance(step, InBackground):
                saving = perform(system, step.steps)
                children.append(asyncio.create_task(saving, name="autosave"))
            else:
                reply = await send(system, step)
        for child in children:
            await child

    async def scenario(sim: Simulation) -> None:
        for name, service in surroundings.services.items():
            await sim.system.spawn(service, name)
        async with asyncio.TaskGroup() as group:
            for index, name in names_of(test).items():
                group.create_task(perform(sim.system, test.steps(index)), name=name)
        check_actors(test, sim)

    return scenario


TIMED_STYLES: Final[dict[str, Callable[[PlantedTest], Scenario]]] = {
    "programs": programs,
    "tasks": tasks,
}
