"""A service that uses each feature of durable runs, in real time, on any engine.

It is deployed three times. Its store is saved after the second deployment, and a later release must
be able to be the third. As in `released_runs`, change no program and no name; add new ones.
"""

import asyncio
import dataclasses
import ipaddress
import time
from collections import defaultdict
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from datetime import datetime
from enum import IntEnum
from functools import partial
from pathlib import PurePosixPath, PureWindowsPath
from typing import Any, Final, NamedTuple, override
from unittest.mock import patch

import msgspec
from lives import waits
from pydantic import BaseModel
from releases.released_runs import Charge, DeclinedError, Item, Quote, raise_at_first
from returns.io import IO, IOFailure, IOSuccess
from sqlalchemy import NullPool, create_engine
from sqlalchemy.orm import Session, sessionmaker
from waiting import eventually

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    Message,
    Program,
    SendOptions,
    actormethod,
    fail,
    free_ask,
    free_call,
    free_inbox,
    free_join,
    free_lookup,
    free_stop,
    free_tell,
    free_wait_for_signal,
    gather,
    handle,
    handler,
    perform,
    program,
    pure,
    race,
    spaced,
    virtual,
)
from effactor.agents import AgentActor, Task
from effactor.brokers import MemoryBroker
from effactor.coordination import Limit
from effactor.durable import Durable
from effactor.errors import Failed, RunCancelled
from effactor.programs import (
    Again,
    Signal,
    checkpoint,
    free_cron,
    free_patched,
    free_progress,
    free_run_child,
    free_start,
    free_thread,
    step_attempt,
    step_progress,
)
from effactor.sqlalchemy import transaction
from effactor.topics import Codec, free_publish, free_publish_gather, free_subscribe, topic
from effactor_interpreters.runtime.outbox import track_delivery
from effactor_interpreters.runtime.outbox.receivers import Receivers
from effactor_interpreters.runtime.persistence.stores import stores_of
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.storage.outbox import entries as outbox
from effactor_interpreters.storage.transactions import execute
from effactor_interpreters.storage.values.omitted import OmittedError

LAST: Final = 3
NOTES: Final = topic("notes", str)
NEWS: Final = topic("news", str)
SESSIONS: Final = sessionmaker[Session]()


class Stores(NamedTuple):
    """Where the service keeps its runs, and where all its other data."""

    runs: str
    data: str

    @property
    def is_temporal(self) -> bool:
        return self.runs != self.data


class Deployed:
    """The present deployment."""

    number: int = LAST
    system: ActorSystem
    effects: list[str]


def effect(name: str) -> str:
    Deployed.effects.append(name)
    return f"{name} in deployment {Deployed.number}"


# ------------------------------------------------------------ values


class Money:
    def __init__(self, text: str) -> None:
        self.text = text

    @override
    def __repr__(self) -> str:
        return self.text


@dataclass(frozen=True)
class Login:
    password: str = field(repr=False)


def rare_values() -> list[object]:
    error = KeyError("with a part that cannot be stored")
    vars(error)["part"] = memoryview
    error.__cause__ = OmittedError("a cause whose class was not found")
    makers = (ipaddress.ip_address, ipaddress.ip_network, ipaddress.ip_interface)
    return [
        *(make(address) for make in makers for address in ("192.0.2.1", "2001:db8::1")),
        *(PurePosixPath("a"), PureWindowsPath("a"), defaultdict[str, int](int, a=1)),
        *(IO(1), IOSuccess(1), IOFailure(1), msgspec.UNSET, dataclasses.MISSING),
        *(Money("1 EUR"), Login("word"), error),
    ]


class Page[T](BaseModel):
    items: list[T]
    made: datetime


class Decline(IntEnum):
    OTHER = 0

    @classmethod
    @override
    def _missing_(cls, value: Any) -> Decline:
        member = int.__new__(cls, value)
        member._name_ = "OTHER"
        member._value_ = value
        return member


def values_of_format_8() -> list[Any]:
    page = Page[int | None].model_validate({"items": [1], "made": "2027-01-01T00:00+01:00"})
    return [page, Decline(57)]


# ------------------------------------------------------------ actors and steps


@dataclass(frozen=True)
class Add(Message[int]):
    amount: int


class Reader(Actor[str]):
    @handler
    async def read(self, message: str) -> None:
        effect(message)


class Moody(Actor[Charge]):
    has_declined = False

    @handler
    async def charge(self, message: Charge) -> int:
        if not self.has_declined:
            self.has_declined = True
            raise DeclinedError(0)
        return message.cents


class Account(Actor[Add], persistent="account"):
    def __init__(self) -> None:
        self.total = 0

    def save_state(self) -> int:
        return self.total

    def load_state(self, state: int) -> None:
        self.total = state

    @handler
    @program
    def add(self, message: Add) -> Do[int, Any]:
        if not self.total:
            yield from free_tell(virtual(Reader, "ill"), "poison")
            yield from free_tell(virtual(Reader, "one"), "for a virtual actor")
            yield from free_tell(ActorRef[str].at("/reader"), "for a spawned actor")
            yield from free_publish(NOTES, "for a topic")
            yield from free_start(noted("for a run"), id="from the outbox")
        self.total += message.amount
        return self.total


class Alarm(Actor[str], persistent="alarm"):
    def save_state(self) -> None:
        pass

    def load_state(self, state: None) -> None:
        pass

    def on_receive(self, message: str) -> None:
        if message == "set":
            self.context.schedule_once(0, "from a timer")
            self.context.every(0.1, "from a tick", name="from a tick")
        else:
            effect(message)
            self.context.cancel_timer(message)


class Tally(Actor, persistent="tally"):
    """The messages of its methods are stored in a run, in the outbox and in a timer."""

    def save_state(self) -> None:
        pass

    def load_state(self, state: None) -> None:
        pass

    @actormethod
    def note(self, text: str, *, times: int = 1) -> str:
        return effect(text * times)

    @actormethod
    @program
    def note_later(self) -> Do[None, Any]:
        self.context.schedule_once(0, Tally.note("a method from a timer"))
        yield from free_tell(virtual(Tally, "bob"), Tally.note("a method from the outbox"))


class Desk(Actor, persistent="desk"):
    """Its state has the ref of an inbox."""

    def __init__(self) -> None:
        self.waiting: list[ActorRef[int]] = []

    def save_state(self) -> list[ActorRef[int]]:
        return self.waiting

    def load_state(self, state: list[ActorRef[int]]) -> None:
        self.waiting = state

    @actormethod
    async def enter(self, greetings: ActorRef[str], numbers: ActorRef[int]) -> None:
        self.waiting.append(numbers)
        await greetings.tell("welcome")

    @actormethod
    async def call(self, number: int) -> None:
        for ref in self.waiting:
            await ref.tell(number)


@transaction(SESSIONS)
def book(_session: Session, name: str) -> str:
    return effect(name)


class Helper(AgentActor[str, str]):
    @override
    async def execute(self, input: str) -> str:
        return await checkpoint("help", effect, input)


class Author(AgentActor[str, str]):
    """It is in flight until the last deployment, which must repeat nothing of its work."""

    @override
    async def execute(self, input: str) -> str:
        draft = await checkpoint("draft", effect, input)
        helped = await self.context.ask(Helper, Task("subtask"))
        booked = await Deployed.system.run_free(book("transaction in a step"))
        effect("the author has worked")
        if Deployed.number < LAST:
            await asyncio.Event().wait()
        return f"{draft}, {helped.output}, {booked}"


def report() -> None:
    step_progress("of a step")


def fill(items: list[int]) -> int:
    items.append(1)
    return len(items)


def attempt_number() -> int:
    return step_attempt()


# ------------------------------------------------------------ programs


@program
def noted(name: str) -> Do[Any, Any]:
    return (yield from free_call(effect, name))


@program
def waiting() -> Do[Any, Any]:
    return (yield from free_wait_for_signal("go"))


@program
def declining() -> Do[Any, Any]:
    yield from fail("declined")


@program
def parent() -> Do[Any, Any]:
    yield from free_start(waiting(), id="independent")
    ended = yield from free_run_child(noted("child"))
    failed = yield from free_run_child(declining(), id="failed child").exit()
    return ended, repr(failed), (yield from free_run_child(waiting(), id="child"))


@program
def yearly() -> Do[Any, Any]:
    expression = "0 3 1 7 *" if Deployed.number == 1 else "0 4 1 7 *"
    yield from race(free_cron(expression, timezone="Europe/Berlin"), free_wait_for_signal("go"))


@program
def cleaning() -> Do[Any, Any]:
    yield from free_wait_for_signal("never").ensure(
        free_run_child(waiting(), id="child of a cleanup")
    )


@program
def failing_cleanup() -> Do[Any, Any]:
    yield from pure(1).ensure(free_call(raise_at_first, 9)).ensure(free_wait_for_signal("go"))


@program
def writing() -> Do[Any, Any]:
    booked = yield from book("transaction")
    written = yield from free_ask(Author, Task("checkpoint"))
    return booked, written.output


@program
def patched(*, is_first: bool) -> Do[Any, Any]:
    if is_first:
        yield from free_wait_for_signal("begin")
        return Again(patched(is_first=False))
    yield from free_progress({"done": 1})
    yield from free_call(report)
    is_new = yield from free_patched("new")
    item = yield from free_wait_for_signal("item", Item)
    yield from free_wait_for_signal("go")
    return is_new, item


@program
def limited() -> Do[Any, Any]:
    yield from Limit("rate", 5, per=3600).with_permit(free_call(attempt_number))
    return (yield from Limit("single", 1).with_permit(free_wait_for_signal("go")))


@program
def retrying() -> Do[Any, Any]:
    def reject_first(number: int) -> Program[int, str]:
        return fail("again") if number == 1 else pure(number)

    number = yield from free_call(attempt_number).bind(reject_first).retry(1)
    yield from race(fail("pause").retry(spaced(9)), pure(1))
    yield from gather([free_thread(attempt_number).timeout(600)] * 2)
    values = yield from free_call(rare_values)
    yield from free_wait_for_signal("go")
    return number, [each for each in values if each is not dataclasses.MISSING]


@program
def impatient() -> Do[Any, Any]:
    """It is stuck at a timeout, which the second deployment removes."""
    go = free_wait_for_signal("go")
    return (yield from (go.timeout(0.01).or_defect() if Deployed.number == 1 else go))


@program
def resumed() -> Do[Any, Any]:
    """It is resumed once before the store is saved, and once afterwards."""
    yield from free_ask(ActorRef[Charge].at("/moody"), Charge(1)).or_defect()
    yield from free_call(raise_at_first, 1)


@program
def edited() -> Do[Any, Any]:
    """The second deployment does not fit it."""
    yield from free_call(effect, "wrong" if Deployed.number == 2 else "right")
    return (yield from free_wait_for_signal("go"))


@program
def other_steps() -> Do[Any, Any, Any]:
    spare = yield from free_lookup("/spare")
    assert spare is not None
    yield from free_tell(spare, "told")
    yield from free_publish(NEWS, "open")
    yield from free_publish_gather(NEWS, "anyone?")
    yield from free_stop(spare).then(free_join(spare))
    return (yield from perform(Quote("tea")))


@program
def in_rounds() -> Do[Any, Any]:
    if (yield from free_wait_for_signal("job")) == "fail":
        yield from fail("of a round")
    return (yield from free_wait_for_signal("go"))


@program
def tallying(last: Message[str]) -> Do[Any, Any]:
    first = yield from free_ask(virtual(Tally, "cleo"), Tally.note("a method as a step"))
    yield from free_wait_for_signal("go")
    return first, (yield from free_ask(virtual(Tally, "cleo"), last))


@program
def filling() -> Do[Any, Any]:
    """On SQL, it is stuck because its step has changed an argument."""
    return (yield from free_call(fill, []))


@program
def sorting(*, is_first: bool) -> Do[Any, Any]:
    """Its `Again` carries over the key of a signal that was set aside."""
    if is_first:
        yield from free_wait_for_signal("item", Item)
        return Again(sorting(is_first=False))
    return (yield from free_wait_for_signal("go"))


@program
def queueing() -> Do[Any, Any]:
    """It has received one message, and waits for one that is in the outbox."""
    greetings = yield from free_inbox(str)
    numbers = yield from free_inbox(int)
    yield from free_ask(virtual(Desk, "one"), Desk.enter(greetings.ref, numbers.ref))
    greeting = yield from greetings.receive()
    return greeting, (yield from numbers.receive()), (yield from numbers.receive())


@program
def paging() -> Do[Any, Any]:
    page, code = yield from free_call(values_of_format_8)
    yield from free_wait_for_signal("go")
    return type(page) is Page[int | None], page.made.tzname(), code


PROGRAMS: Final[list[Any]] = [
    *(noted, waiting, declining, parent, yearly, cleaning, failing_cleanup, writing, patched),
    *(limited, retrying, impatient, resumed, edited, other_steps, in_rounds, tallying),
    *(filling, sorting, queueing, paging),
]


# ------------------------------------------------------------ the deployments


def new_system() -> ActorSystem:
    codec = Codec().with_(Money, encode=repr, decode=Money)
    return ActorSystem(
        "service", codec=codec, dispatchers={"free_thread": 1}, broker=MemoryBroker()
    )


def durable_of(system: ActorSystem, stores: Stores) -> Durable:
    store = stores.data if stores.is_temporal else None
    return Durable(
        system,
        stores.runs,
        PROGRAMS,
        actors=[Account, Alarm, Desk, Reader, Tally],
        handlers={Quote: repr},
        store=store,
        grace_period=0,
    )


@asynccontextmanager
async def _deployed(number: int, stores: Stores) -> AsyncGenerator[Durable]:
    url = stores.data.replace("postgresql:", "postgresql+psycopg:")
    engine = create_engine(url if "://" in url else f"sqlite:///{url}", poolclass=NullPool)
    SESSIONS.configure(bind=engine)
    Deployed.number = number
    Deployed.effects = []
    async with asyncio.timeout(120), new_system() as Deployed.system:
        await Deployed.system.spawn(Moody, "moody")
        await Deployed.system.spawn(Reader, "spare")
        reader = await Deployed.system.spawn(Reader, "reader")
        await Deployed.system.run_free(free_subscribe(NOTES, reader))
        yield durable_of(Deployed.system, stores)


async def _until(durable: Durable, run: str, text: str) -> None:
    """Wait until a run exists, and its status shows a text."""
    while True:
        with suppress(LookupError):
            if text in repr(await durable.status(run)):
                return
        await asyncio.sleep(0.05)


async def _until_effects(*names: str) -> None:
    while not set(names) <= set(Deployed.effects):  # noqa: ASYNC110 - threads add effects too
        await asyncio.sleep(0.02)


async def _give_to_dead_worker(stores: Stores, run: str) -> None:
    database = stores_of(system_of(Deployed.system)).at("test", stores.data).database
    add = "INSERT INTO effactor_replicas (name, expires) VALUES ('dead', 0) ON CONFLICT DO NOTHING"
    await database.write(partial(execute, add))
    await database.write(
        partial(execute, "UPDATE effactor_runs SET owner = 'dead' WHERE id = $1", run)
    )


async def _cancel_at_plain_answer(stores: Stores) -> None:
    """This needs a `Durable` of its own, because the service has its handlers in a dict."""
    store = stores.data if stores.is_temporal else None
    handlers: Any = handle(Signal)(lambda _: "plain")
    async with (
        asyncio.timeout(120),
        new_system() as system,
        Durable(system, stores.runs, [waiting], handlers=handlers, store=store) as durable,
    ):
        await durable.start(waiting(), id="plain answer")
        await _until(durable, "plain answer", "stuck")
        await durable.cancel("plain answer")
        await _until(durable, "plain answer", "cancelled")


async def _first_deployment(stores: Stores) -> None:
    async with _deployed(1, stores) as durable:
        async with durable:
            for each in (
                parent,
                yearly,
                cleaning,
                failing_cleanup,
                writing,
                retrying,
                impatient,
                resumed,
                limited,
                queueing,
                paging,
            ):
                await durable.start(each(), id=each.__name__)
            await durable.start(tallying(Tally.note("a method as an argument")), id="tallying")
            await durable.run(other_steps(), id="other steps")
            await durable.start(sorting(is_first=True), id="sorting")
            await durable.signal("sorting", "item", "no item", key="first")
            await durable.signal("sorting", "item", {"name": "tea"})
            await durable.start(patched(is_first=True), id="patched")
            await durable.signal("patched", "item", "no item", key="first")
            await durable.signal("patched", "item", {"name": "tea"})
            await durable.signal("patched", "never read", key="second")
            await durable.signal("patched", "begin")
            await _until(durable, "cleaning", "never")
            await durable.cancel("cleaning")
            for run in "failing_cleanup", "impatient", "resumed":
                await _until(durable, run, "stuck")
            await durable.fail("failing_cleanup")
            await durable.resume("resumed")
            await _until(durable, "resumed", "raise_at_first")
            await _until(durable, "resumed", "stuck")
            for run in (
                "child",
                "child of a cleanup",
                "failing_cleanup",
                "paging",
                "patched",
                "retrying",
                "limited",
                "sorting",
                "tallying",
                "yearly",
            ):
                await _until(durable, run, "'go'")
            await _until(durable, "queueing", "inbox of int")
            await durable.start(limited(), id="in line")
            # Not the step "take a permit of ...": if the next worker takes it, no signal is sent.
            await waits(durable, "in line", "permit of Limit 'single'")
            await _until_effects("the author has worked")
            if stores.is_temporal:
                return
            await durable.start(edited(), id="edited")
            await _until(durable, "edited", "'go'")
            await durable.start(filling(), id="filling")
            await _until(durable, "filling", "stuck")
        await _give_to_dead_worker(stores, "writing")


async def _fail_to_send(_receivers: Receivers, _need: object, body: str, *_: object) -> None:
    if "poison" in body:
        raise ValueError(effect("poison"))
    raise ConnectionError


async def _second_deployment(stores: Stores) -> None:
    async with _deployed(2, stores) as durable:
        async with durable:
            for run in "yearly", "impatient":
                await durable.signal(run, "wake up")
            await _until(durable, "yearly", "07-01 02:00:00 UTC")
            await _until(durable, "impatient", "running")
            await _add(5, "first")
            await Deployed.system.ask(virtual(Alarm, "ada"), "set")
            await Deployed.system.ask(virtual(Tally, "ada"), Tally.note_later())
            await Deployed.system.ask(virtual(Desk, "one"), Desk.call(1))
            await _until_effects("the author has worked", "poison")
            if stores.is_temporal:
                return
            await durable.signal("edited", "wake up")
            await _until(durable, "edited", "stuck")
            for job in "fail", "wait":
                await durable.signal("rounds", "job", job, start=in_rounds())
            await _until(durable, "rounds", "'go'")
        await durable.start(waiting(), id="not begun")
        await durable.start(waiting(), id="terminated")
        await _give_to_dead_worker(stores, "terminated")
        await durable.terminate("terminated")
        if "://" in stores.runs:
            await _leave_requests(durable, stores.runs)


async def _leave_requests(durable: Durable, url: str) -> None:
    import psycopg  # `make test` imports this file without the driver

    with psycopg.connect(url) as connection:
        await durable.start(waiting(), id="requested", connection=connection)
        await durable.signal("requested", "go", "requested", key="once", connection=connection)
        await durable.signal("requested round", "job", start=in_rounds(), connection=connection)


async def _add(amount: int, message_id: str) -> int:
    ask = free_ask(virtual(Account, "ada"), Add(amount), options=SendOptions(id=message_id))
    return await Deployed.system.run_free(ask)


async def _empty_the_outbox(stores: Stores) -> None:
    """Retry the entry that was set aside, and wait until all that we can deliver is gone."""
    database = stores_of(system_of(Deployed.system)).at("test", stores.data).database
    assert await database.write(partial(outbox.retry, [], time.time())) == 1
    await _until_effects("poison")
    # The sender "later" stands for a later release.
    left = "SELECT receiver FROM effactor_outbox WHERE sender <> 'later'"
    await eventually(partial(database.read, partial(execute, left)), [])


async def begin(stores: Stores) -> None:
    """Leave runs unfinished, and the outbox full."""
    await _cancel_at_plain_answer(stores)
    await _first_deployment(stores)
    with (
        patch.object(Receivers, "send", _fail_to_send),
        patch.object(Receivers, "send_timer", side_effect=ConnectionError),
        patch.object(Receivers, "copy_of_timer", return_value=None),
        patch.object(track_delivery, "MAX_ATTEMPTS", 1),
    ):
        await _second_deployment(stores)


async def finish(stores: Stores) -> dict[str, object]:
    """Let all runs end, and empty the outbox. Return all that has happened."""
    ends: dict[str, object] = {}
    async with _deployed(LAST, stores) as durable:
        runs = await durable.runs()
        if not stores.is_temporal:
            assert await durable.check() == {}
        for status in runs:
            if status.state in {"running", "stuck"}:
                await durable.signal(status.id, "go", "gone")
        async with durable:
            await durable.resume("resumed")
            if "filling" in {status.id for status in runs}:  # since format 7
                await durable.resume("filling")
            if "queueing" in {status.id for status in runs}:  # since the samples "inboxes"
                await Deployed.system.ask(virtual(Desk, "one"), Desk.call(2))
            if not stores.is_temporal:
                await _until(durable, "edited", "succeeded")
            for status in runs:
                try:
                    ends[status.id] = repr(await durable.result(status.id))
                except (Failed, RunCancelled, DeclinedError) as error:
                    ends[status.id] = type(error).__name__
            await _until_effects("for a virtual actor", "for a spawned actor", "for a topic")
            await _until_effects("from a timer", "from a tick")
            if "tallying" in ends:  # the oldest samples have no methods
                await _until_effects("a method from a timer", "a method from the outbox")
            await _until(durable, "from the outbox", "succeeded")
            ends["totals"] = [await _add(1, "second"), await _add(5, "first")]
            if not stores.is_temporal:
                ends["progress"] = [entry.value async for entry in durable.read_progress("patched")]
            ends["effects"] = sorted(Deployed.effects)
            await _empty_the_outbox(stores)
    return ends
