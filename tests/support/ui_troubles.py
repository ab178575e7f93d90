"""Runs and actors that need an operator, for the tests of the dashboard."""

from collections.abc import AsyncGenerator, Iterable
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Any

import httpx
from ui_clients import OWN_ORIGIN, hidden_fields, links, text_of
from waiting import until

from effactor import (
    Actor,
    ActorSystem,
    Do,
    Message,
    SendOptions,
    free_call,
    handler,
    program,
    virtual,
)
from effactor.durable import Durable
from effactor.errors import RunStuck
from effactor_interpreters.durable.interpreter import sql_engine_of
from effactor_interpreters.storage import actor_queries


@dataclass
class Customers:
    """A directory that knows nobody until it is fixed."""

    is_fixed: bool = False
    found: list[str] = field(default_factory=list[str])

    async def look_up(self, customer: str) -> str:
        if not self.is_fixed:
            raise LookupError(f"customer {customer}")
        self.found.append(customer)
        return customer


@program
def welcome(customers: Customers, customer: str) -> Do[str]:
    return (yield from free_call(customers.look_up, customer))


async def get_stuck(durable: Durable, calls: Iterable[tuple[str, Any]]) -> None:
    for run, call in calls:
        with suppress(RunStuck):
            await durable.run(call, id=run)


async def welcome_in_vain(durable: Durable, customers: Customers, count: int) -> list[str]:
    """Start *count* runs that get stuck, each with another message, and return their ids."""
    calls = {f"w-{n:02}": welcome(customers, str(1000 + n)) for n in range(count)}
    await get_stuck(durable, calls.items())
    return list(calls)


async def read(web: httpx.AsyncClient, path: str) -> str:
    page = await web.get(path)
    assert page.status_code == 200, text_of(page)
    return text_of(page)


async def path_for_all(web: httpx.AsyncClient, verb: str) -> str:
    """Return the address of the confirmation for all runs of the only cause."""
    [cause] = links(await web.get("./"), "cause?")
    [path] = links(await web.get(cause), f"{verb}-all?")
    return path


async def submit(web: httpx.AsyncClient, path: str, form: dict[str, str]) -> httpx.Response:
    return await web.post(path, data=form, headers=OWN_ORIGIN, follow_redirects=True)


async def confirm(web: httpx.AsyncClient, path: str, **fields: str) -> httpx.Response:
    """Open a confirmation, fill in *fields*, and submit it."""
    page = await web.get(path)
    return await submit(web, str(page.url), hidden_fields(page) | fields)


class OutOfOrderError(Exception):
    pass


@dataclass(frozen=True)
class Open(Message[None, OutOfOrderError]):
    liters: int
    pin: str = field(default="4242", repr=False)


@dataclass(frozen=True)
class Break(Message[None, OutOfOrderError]):
    error: str = field(repr=False)
    is_declared: bool


@dataclass(frozen=True)
class Spread(Message[None]):
    valves: list[str]
    id: str | None = None
    error: str = "broken"
    is_declared: bool = True


@dataclass(frozen=True)
class Water(Message[None]):
    liters: int


@dataclass(frozen=True)
class Keep(Message[None]):
    value: Any


class Valve(Actor[Open | Keep | Break], persistent="valve"):
    """It refuses to open until it keeps the value "fixed"."""

    def __init__(self) -> None:
        self.state: Any = "jammed"

    @handler
    def open(self, message: Open) -> None:
        if self.state != "fixed":
            raise OutOfOrderError("the valve is jammed")
        self.state = f"{message.liters} liters"

    @handler
    def fail(self, message: Break) -> None:
        raise (OutOfOrderError if message.is_declared else ArithmeticError)(message.error)

    @handler
    def keep(self, message: Keep) -> None:
        self.state = message.value

    def save_state(self) -> Any:
        return self.state

    def load_state(self, state: Any) -> None:
        self.state = state


class Device(Actor[Water], persistent="device"):
    @handler
    async def water(self, message: Water) -> None:
        self.context.schedule_once(timedelta(days=7), Water(1), name="weekly")
        await virtual(Valve, "main").tell(Open(message.liters))

    def save_state(self) -> str:
        return "on"

    def load_state(self, state: str) -> None:
        pass


class Fan(Actor[Spread], persistent="fan"):
    @handler
    async def spread(self, message: Spread) -> None:
        breaking = Break(message.error, message.is_declared)
        for valve in message.valves:
            await virtual(Valve, valve).tell(breaking, options=SendOptions(id=message.id))

    def save_state(self) -> str:
        return "on"

    def load_state(self, state: str) -> None:
        pass


async def set_aside(system: ActorSystem, where: str, *liters: int) -> None:
    """Give `device/pump` a timer, and messages to `valve/main` that are set aside."""
    async with _setting_aside(system, where, len(liters)):
        for each in liters:
            await system.ask(virtual(Device, "pump"), Water(each))


async def spread(system: ActorSystem, where: str, message: Spread, sender: str = "f") -> None:
    """Let a `Fan` send each valve in *message* a message that is set aside."""
    async with _setting_aside(system, where, len(message.valves)):
        await system.ask(virtual(Fan, sender), message)


@asynccontextmanager
async def _setting_aside(system: ActorSystem, where: str, count: int) -> AsyncGenerator[None]:
    database = sql_engine_of("", Durable(system, where, [])).database
    expected = await actor_queries.count_set_aside(database) + count
    yield

    async def are_set_aside() -> bool:
        return await actor_queries.count_set_aside(database) == expected

    await until(are_set_aside)
