"""No log, status, page, report, span or command shows a secret, however a workflow fails."""

import asyncio
import html
import json
import random
import re
import sqlite3
import traceback
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import asynccontextmanager, closing, suppress
from dataclasses import dataclass, field, is_dataclass
from functools import partial
from pathlib import Path
from typing import Any, cast, override

import aiohttp
import httpx
import psycopg
import pytest
from durable import marked_secrets
from durable.every_engine import on_engines
from durable.marked_secrets import (
    DURABLE_FAILURES,
    FAILURES,
    GATEWAY,
    HOLDERS,
    MARK,
    PROGRAMS,
    SHARED,
    WRAPPERS,
    Account,
    Card,
    Crash,
    Denied,
    Keep,
    Login,
    Shown,
    Vault,
    charging,
    echo,
    excerpt_with_mark,
    failing,
    waiting,
    watching,
)
from effort import SEED
from lives import Engine, waits
from meters import Meters
from multidict import CIMultiDict, CIMultiDictProxy
from pydantic_ai import Agent
from pydantic_ai.models.function import FunctionModel
from shell import Shell
from temporalio.client import Client
from traced import Traced
from ui_clients import mounted
from waiting import until
from yarl import URL

from effactor import (
    Actor,
    ActorSystem,
    Do,
    Program,
    VirtualActorRegistry,
    free_ask,
    free_call,
    free_spawn,
    free_wait_for_signal,
    program,
    virtual,
)
from effactor._internal.quoting import error_text, quoted
from effactor.actors import MemoryMailbox, pool
from effactor.agents import PydanticAgent, Task
from effactor.brokers import KafkaBroker
from effactor.durable import Durable
from effactor.errors import NotStored
from effactor.flow import agent, to_json, to_mermaid
from effactor.interpreters import dry_run, explore, simulate, trace_messages
from effactor.moa import moa_layer, moa_tree
from effactor.redis import RedisMailbox, RedisRegistryStore
from effactor.testing import crash_sweep
from effactor.topics import Codec, topic
from effactor.traces import Trace
from effactor_interpreters.redis.encoding import write_error
from effactor_interpreters.storage.values import Values

pytestmark = pytest.mark.process  # it needs the group `libraries`

EVERY_HOLDER = list(HOLDERS.values())


@asynccontextmanager
async def observed(shown: Shown, store: str | None = None) -> AsyncGenerator[ActorSystem]:
    """Give a system, and then add its spans, metrics and dead letters."""
    traced = Traced()
    meters = Meters()
    async with ActorSystem("shop", store=store) as system:
        trace_messages(system, traced.provider, meter_provider=meters.provider)
        yield system
        shown.add("metrics", meters.reader.get_metrics_data())
        shown.add("dead letters", *system.dead_letters)
    shown.add("span", *(span.to_json() for span in traced.spans))


@asynccontextmanager
async def worker(shown: Shown, engine: Engine, programs: list[Any]) -> AsyncGenerator[Durable]:
    options: dict[str, Any] = {"actors": [Vault], "shared": SHARED, **engine.options}
    async with (
        observed(shown) as system,
        Durable(system, engine.where, programs, grace_period=0, **options) as durable,
    ):
        yield durable


async def add_statuses(shown: Shown, durable: Durable, *runs: str) -> None:
    for run in runs:
        status = await durable.status(run)
        shown.add("status", status, status.traceback)
    shown.add("check", await durable.check())


async def add_pages(shown: Shown, durable: Durable, redact: str | None = None) -> None:
    """Add each page of the dashboard that its links reach, but no filtered list."""
    pages = ["./", "actors", "limits", "replicas"]
    async with mounted(durable, redact=redact) as client:
        for page in pages:  # the list grows
            text = html.unescape((await client.get(page)).text)
            shown.add(f"page {page.partition('?')[0]}", text)
            links = re.findall(r'href="((?:run|cause|actors|fail|signal)\?[^"#]*)', text)
            pages += [link for link in dict.fromkeys(links) if link not in pages]
    for status in await durable.runs():
        history = await durable.history(status.id)
        shown.add("history", history, history._repr_html_())


def add_commands(shown: Shown, shell: Shell, database: str, runs: list[str]) -> None:
    code = ["durable.marked_secrets:PROGRAMS", "--shared", "durable.marked_secrets:SHARED"]
    commands = [["list", database], ["check", database, *code]]
    for run in runs:
        commands += [["show", database, run], ["result", database, run]]
    commands += [[*command, "--json"] for command in commands]
    commands += [["show", database, run, "--format", "mermaid"] for run in runs]
    commands += [["progress", database, "progress", *flags] for flags in ([], ["--json"])]
    for command in commands:
        said = shell.effactor("runs", *command)
        shown.add(f"command {command[0]} {'--json' in command}", said.out, said.err)


def add_trace(shown: Shown, place: str, trace: Trace) -> None:
    shown.add(place, trace, trace.to_mermaid(), trace.to_json(), trace.to_html(), *trace)


async def fail_durably(
    shown: Shown, engine: Engine, value: object, *, has_pages: bool
) -> list[str]:
    """Let one run fail in each way, and look at it before and after an operator ends it."""
    calls: dict[str, Any] = {name: failing(name, value) for name in DURABLE_FAILURES}
    calls["shared method"] = charging(GATEWAY, value)
    async with worker(shown, engine, PROGRAMS) as durable:
        for run, call in calls.items():
            with shown.raised(f"run {run}"):
                await durable.run(call, id=run)
        await durable.start(waiting(value), id="waiting")
        for name in "any", "number", "unread":
            await durable.signal("waiting", name, value)

        async def has_set_aside() -> bool:
            return "set aside" in str((await durable.status("waiting")).waits)

        await until(has_set_aside)
        await add_statuses(shown, durable, "waiting", *calls)
        if has_pages:
            await add_pages(shown, durable)
        with shown.raised("another call"):
            await durable.start(waiting([value]), id="waiting")
        await durable.fail("defect with a hidden field")
        await durable.cancel("defect")
        for run in "defect with a hidden field", "defect":
            with shown.raised("result"):
                await durable.result(run)
            await add_statuses(shown, durable, run)
    return ["waiting", *calls]


@pytest.mark.parametrize("value", [EVERY_HOLDER, GATEWAY], ids=["fields", "shared"])
def test_no_view_of_durable_runs_shows_a_secret(
    value: object, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    shown = durable_views(value, tmp_path, capsys)
    assert shown.leaks() == {}
    # The search would also pass if these places showed no values at all.
    for place in "log", "status", "page run", "page cause", "history", "command show", "span":
        assert shown.has(place, "ada"), place


def durable_views(value: object, folder: Path, capsys: pytest.CaptureFixture[str]) -> Shown:
    database = str(folder / "shop.db")
    with watching() as shown:
        runs = asyncio.run(fail_durably(shown, Engine(database, {}), value, has_pages=True))
        add_commands(shown, Shell(folder, capsys), database, runs)
    return shown


@pytest.mark.campaign
@on_engines("postgres", "temporal")
async def test_no_view_of_runs_on_a_server_shows_a_secret(engine: Engine) -> None:
    with watching() as shown:
        await fail_durably(shown, engine, [GATEWAY, *EVERY_HOLDER], has_pages=False)
    assert shown.leaks() == {}


async def test_a_persistent_actor_stores_only_the_name_of_a_shared_object(tmp_path: Path) -> None:
    engine = Engine(tmp_path / "shop.db", {})
    for run in "first", "after a restart":
        async with worker(Shown(), engine, PROGRAMS) as durable:
            assert await durable.run(failing("actor keeps", GATEWAY), id=run) is GATEWAY
    assert not any(MARK.encode() in file.read_bytes() for file in files_in(tmp_path))
    assert MARK in quoted(GATEWAY)  # a closed `Durable` leaves no names behind


def files_in(folder: Path) -> list[Path]:
    return list(folder.iterdir())


async def test_no_page_shows_what_redact_matches(tmp_path: Path) -> None:
    shown = Shown()
    async with worker(Shown(), Engine(tmp_path / "shop.db", {}), PROGRAMS) as durable:
        for failure in DURABLE_FAILURES:
            with shown.raised("run"):
                await durable.run(failing(failure, MARK), id=failure)
        await add_pages(shown, durable, redact=MARK)
    assert shown.has("page run", "[redacted]")
    assert [place for place in shown.leaks() if place.startswith("page")] == []


def add_reports(shown: Shown, make: Callable[[], Program[Any, Any, Any]]) -> None:
    """Run a program without `Durable`, and add the reports of the simulator and of a dry run."""

    async def scenario() -> None:
        async with observed(shown, "shop.db") as system:
            await system.run_free(make())
            await asyncio.sleep(1)  # lets the actors handle what was told
        raise AssertionError("the report is wanted")

    shown.add("program", make())
    with shown.raised("dry run"):
        add_trace(shown, "dry run", dry_run(make()))
    run = simulate(scenario)
    shown.add("simulation", run)
    add_trace(shown, "simulation", run.trace)
    failure = explore(scenario, 1).failure
    assert failure is not None
    shown.add("failure", failure, failure.explain(), failure.diagram())
    shown.add("failure page", html.unescape(failure.html()))


@pytest.mark.parametrize("failure", FAILURES)
def test_no_report_of_the_simulator_shows_a_secret(failure: str) -> None:
    with watching() as shown:
        add_reports(shown, partial(FAILURES[failure], EVERY_HOLDER))
    assert shown.leaks() == {}
    assert shown.has("simulation", "ada")


@pytest.mark.parametrize("failure", ["result", "defect with a hidden field", "actor crashes"])
def test_no_report_of_the_crash_sweep_shows_a_secret(failure: str) -> None:
    def check(*_: object) -> None:
        raise AssertionError("the report is wanted")

    call = failing(failure, [GATEWAY, *EVERY_HOLDER])
    with watching() as shown:
        verdict = crash_sweep(call, check, actors=[Vault], shared=SHARED)
        assert verdict.failure is not None
        shown.add("sweep", verdict, verdict.failure, html.unescape(verdict.failure.html()))
    assert shown.leaks() == {}


@pytest.mark.campaign
@pytest.mark.parametrize("number", range(10))
def test_no_view_shows_a_secret_that_is_nested_at_random(
    number: int, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    chance = random.Random(f"{SEED} {number}")
    holder = chance.choice([GATEWAY, *EVERY_HOLDER])
    value = holder
    for wrap in chance.choices(WRAPPERS, k=chance.randrange(4)):
        value = wrap(value)
    assert durable_views(value, tmp_path, capsys).leaks() == {}
    if holder is not GATEWAY:
        with watching() as shown:
            for make in FAILURES.values():
                add_reports(shown, partial(make, value))
        assert shown.leaks() == {}


def change_the_code(monkeypatch: pytest.MonkeyPatch, database: str) -> None:
    async def other_step(value: object) -> None:
        pass

    monkeypatch.setattr(marked_secrets, "echo", other_step)


def edit_rows(old: str, new: str, _: pytest.MonkeyPatch, database: str) -> None:
    with closing(sqlite3.connect(database)) as connection, connection:
        for table in "events", "inbox":
            connection.execute(f"UPDATE {table} SET body = replace(body, ?, ?)", (old, new))  # noqa: S608


CHANGES: dict[str, Callable[[pytest.MonkeyPatch, str], None]] = {
    "changed code": change_the_code,
    "missing import": partial(edit_rows, "$durable.marked_secrets:Card", "$not_imported:Card"),
    "missing class": partial(edit_rows, ":Card", ":Gone"),
    "removed field": partial(edit_rows, '"number":', '"former":'),
    "damaged row": partial(edit_rows, '"ada",', '"ada"'),
}


@pytest.mark.parametrize("change", CHANGES)
def test_a_run_that_no_longer_fits_shows_no_secret(
    change: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    database = str(tmp_path / "shop.db")
    engine = Engine(database, {})

    async def two_lives() -> None:
        async with worker(shown, engine, PROGRAMS) as durable:
            await durable.start(waiting(EVERY_HOLDER), id="r")
            await durable.signal("r", "unread", EVERY_HOLDER)
            await waits(durable, "r", "signal 'any'")
        CHANGES[change](monkeypatch, database)
        async with worker(shown, engine, PROGRAMS) as durable:
            await durable.signal("r", "any", EVERY_HOLDER)
            with shown.raised("result"):
                await durable.result("r")
            await add_statuses(shown, durable, "r")
            await add_pages(shown, durable)

    with watching() as shown:
        asyncio.run(two_lives())
        add_commands(shown, Shell(tmp_path, capsys), database, ["r"])
    assert shown.has("status", "stuck")
    assert shown.leaks() == {}


@pytest.mark.parametrize("is_plain", [True, False])
def test_a_signal_shows_no_hidden_field_even_if_it_is_sent_as_plain_json(
    *, is_plain: bool, tmp_path: Path
) -> None:
    @program
    def paying() -> Do[None]:
        yield from free_call(echo, (yield from free_wait_for_signal("paid", Login)))

    value = {"holder": "ada", "word": MARK} if is_plain else Login("ada", MARK)

    async def pay() -> None:
        async with worker(shown, Engine(tmp_path / "shop.db", {}), [paying]) as durable:
            await durable.start(paying(), id="r")
            await durable.signal("r", "paid", Account(holder="ada", iban=MARK))  # does not fit
            await durable.signal("r", "unread", value)
            await durable.signal("r", "paid", value)
            await durable.result("r")
            await add_statuses(shown, durable, "r")
            await add_pages(shown, durable)

    with watching() as shown:
        asyncio.run(pay())
    assert shown.has("page run", "ada")
    assert not shown.leaks()


@dataclass
class Deps:
    api_key: str


async def outage(messages: object, info: object) -> Any:
    raise ConnectionError("the model is down")


class Forecaster(PydanticAgent[str, str]):
    agent = Agent(FunctionModel(outage), deps_type=Deps)


class Till(Actor[Keep | Crash]):
    def __init__(self, key: str, *, is_broken: bool = False) -> None:
        if is_broken:
            raise OSError("no connection")

    @override
    async def on_receive(self, message: Keep | Crash) -> None:
        raise OSError("no connection")


def make_till(key: str) -> Till:
    return Till(key)


@dataclass
class TillMaker:
    key: str

    def __call__(self) -> Till:
        return Till(self.key)

    def make(self) -> Till:
        return Till(self.key)


@dataclass
class ForecasterMaker:
    key: str

    def __call__(self) -> Forecaster:
        return Forecaster(deps=Deps(self.key))


@dataclass
class WrongMaker:
    key: str

    def __call__(self) -> str:
        return "no actor"


FACTORIES: dict[str, Any] = {
    "class": partial(Till, MARK),
    "function": partial(make_till, key=MARK),
    "bound method": TillMaker(MARK).make,
    "callable object": TillMaker(MARK),
    "partial of a callable object": partial(TillMaker(MARK)),
    "constructor raises": partial(Till, MARK, is_broken=True),
    "wrong arguments": cast("Any", partial)(Till, MARK, MARK),
    "wrong result": WrongMaker(MARK),
    "agent": partial(Forecaster, deps=Deps(MARK)),
    "callable object for an agent": ForecasterMaker(MARK),
}


async def raise_with(factory: object) -> None:
    raise OSError("cannot use", factory)


def ask(target: Any) -> Program[Any, Any, Any]:
    return free_ask(target, Task("Oslo"))


def ask_spawned(factory: Any, **options: Any) -> Program[Any, Any, Any]:
    return free_spawn(factory, "till", **options).bind(ask)


USES: dict[str, Callable[[Any], Program[Any, Any, Any]]] = {
    "ask": ask,
    "spawn": ask_spawned,
    "spawn with options": partial(ask_spawned, mailbox=MemoryMailbox(1)),
    "pool": lambda factory: ask_spawned(pool(factory, 2)),
    "flow": lambda factory: agent(factory).to_program("Oslo"),
    "mixture": lambda factory: moa_tree([moa_layer([factory], factory)]).to_program("Oslo"),
    "step": free_call,
    "exception": lambda factory: free_call(partial(raise_with, factory)),
}
# The gate tries each use with two kinds of factory, and each kind of factory with one use.
FACTORIES_IN_USE = [
    pytest.param(
        kind,
        use,
        marks=() if use == "ask" or kind in {"class", "callable object"} else pytest.mark.campaign,
    )
    for kind in FACTORIES
    for use in USES
]


@pytest.mark.parametrize(("kind", "use"), FACTORIES_IN_USE)
def test_the_settings_in_the_factory_of_an_actor_are_not_shown(kind: str, use: str) -> None:
    make = partial(USES[use], FACTORIES[kind])

    @program
    def main() -> Do[Any, Any, Any]:
        return (yield from make())

    async def run_durably() -> None:
        async with worker(shown, Engine("shop.db", {}), [main]) as durable:
            with shown.raised("run"):
                await durable.run(main(), id="r")
            await add_statuses(shown, durable, "r")
            shown.add("history", await durable.history("r"))

    with watching() as shown:
        # A journal stores a dataclass in an exception, and displays it like any other value.
        if not (use == "exception" and is_dataclass(FACTORIES[kind])):
            assert simulate(run_durably).error is None
        add_reports(shown, make)
    assert shown.leaks() == {}


def test_a_step_names_a_callable_factory_by_its_class() -> None:
    asking: Any = free_ask(TillMaker(MARK), Crash(1))
    assert asking.describe() == "ask a new TillMaker Crash(value=1)"


@dataclass
class CarefulMaker:
    shop: str
    key: str = field(repr=False)

    def __call__(self) -> Till:
        return Till(self.key)


def test_a_stored_callable_object_is_displayed_without_its_hidden_fields() -> None:
    async def scenario() -> None:
        async with worker(shown, Engine("shop.db", {}), PROGRAMS) as durable:
            with shown.raised("run"):
                await durable.run(failing("defect", CarefulMaker("Oslo", MARK)), id="r")
            shown.add("history", await durable.history("r"))

    with watching() as shown:
        assert simulate(scenario).error is None
    assert shown.has("history", "Oslo")
    assert shown.leaks() == {}


@pytest.mark.parametrize("kind", FACTORIES)
def test_no_drawing_of_a_flow_and_no_pool_shows_the_settings_in_a_factory(kind: str) -> None:
    factory = FACTORIES[kind]
    with watching() as shown:
        shown.add("pool", pool(factory, 2))
        with shown.raised("flow"):
            for flow in agent(factory).retry(2), moa_layer([factory], factory):
                shown.add("flow", flow, to_mermaid(flow))
                try:
                    shown.add("document", to_json(flow))
                except (TypeError, ValueError) as error:
                    shown.add("no document", error)
    assert shown.leaks() == {}


@pytest.mark.parametrize("kind", FACTORIES)
def test_a_virtual_actor_shows_no_settings_of_its_factory(kind: str) -> None:
    async def scenario() -> None:
        async with observed(shown) as system:
            try:
                shown.add("registry", VirtualActorRegistry(system, actors=[FACTORIES[kind]]))
                await system.ask(virtual(Till, "a"), Crash(1))
            except Exception as error:
                shown.add("error", "".join(traceback.format_exception(error)))

    with watching() as shown:
        add_trace(shown, "simulation", simulate(scenario).trace)
    assert shown.has("error", "Traceback")
    assert shown.leaks() == {}


NOBODY_LISTENS = "127.0.0.1:1"
SERVERS: dict[str, Callable[[ActorSystem], object]] = {
    "postgres": lambda system: Durable(system, f"postgresql://ada:{MARK}@{NOBODY_LISTENS}/a", []),
    "postgres query": lambda system: Durable(
        system, f"postgresql://{NOBODY_LISTENS}/a?user=ada&password={MARK}", []
    ),
    "postgres damaged": lambda system: Durable(system, f"postgresql://ada:{MARK}%zz@[/a", []),
    "temporal": lambda system: Durable(system, f"temporal://ada:{MARK}@{NOBODY_LISTENS}/a/b", []),
    "unknown scheme": lambda system: Durable(system, f"mysql://ada:{MARK}@{NOBODY_LISTENS}/a", []),
    "redis": lambda _: RedisMailbox(f"redis://ada:{MARK}@{NOBODY_LISTENS}", "till"),
    "registry": lambda _: RedisRegistryStore(f"redis://ada:{MARK}@{NOBODY_LISTENS}"),
    "kafka": lambda _: KafkaBroker(f"kafka://ada:{MARK}@{NOBODY_LISTENS}"),
}


@pytest.mark.parametrize("server", SERVERS)
async def test_the_password_of_a_server_that_is_away_is_not_shown(server: str) -> None:
    with watching() as shown:
        async with observed(shown) as system:
            try:
                client = SERVERS[server](system)
                shown.add("client", client)
                if isinstance(client, Durable):
                    await client.status("r")
            except Exception as error:
                shown.add("error", error, "".join(traceback.format_exception(error)))
    assert shown.leaks() == {}


async def use_mailbox(shown: Shown) -> None:
    mailbox = RedisMailbox(f"redis://ada:{MARK}@{NOBODY_LISTENS}", "till")
    shown.add("program", free_spawn(partial(Till, MARK), mailbox=mailbox))
    async with observed(shown) as system:
        with suppress(OSError):
            await system.spawn(partial(Till, MARK), mailbox=mailbox)
        await system.ask(mailbox.ref(system), Crash(1))


async def use_registry(shown: Shown) -> None:
    store = RedisRegistryStore(f"redis://{NOBODY_LISTENS}?password={MARK}")
    async with observed(shown) as system:
        VirtualActorRegistry(system, store=store, actors=[partial(Till, MARK)])
        await system.ask(virtual(Till, "a"), Crash(1))


async def use_kafka(_shown: Shown) -> None:
    config = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN"}
    config |= {"sasl.username": "ada", "sasl.password": MARK}
    broker = KafkaBroker(NOBODY_LISTENS, config=config, session_timeout=1)
    async with ActorSystem(broker=broker) as system:
        await system.publish(topic("orders", str), "tea")


async def use_temporal(shown: Shown) -> None:
    client = await Client.connect(NOBODY_LISTENS, api_key=MARK, lazy=True)
    async with observed(shown) as system:
        durable = Durable(system, client, PROGRAMS, queue="shop")
        shown.add("client", durable)
        await durable.status("r")


@pytest.mark.campaign
@pytest.mark.parametrize("use", [use_mailbox, use_registry, use_kafka, use_temporal])
async def test_using_a_server_that_is_away_shows_no_password(
    use: Callable[[Shown], Awaitable[None]], capfd: pytest.CaptureFixture[str]
) -> None:
    with watching() as shown:
        try:
            async with asyncio.timeout(10):  # some clients keep waiting for their server
                await use(shown)
        except Exception as error:
            shown.add("error", error, "".join(traceback.format_exception(error)))
    shown.add("output", *capfd.readouterr())
    assert not shown.has("error", "TypeError")
    assert shown.leaks() == {}


@pytest.mark.campaign
@pytest.mark.parametrize("level", ["INFO", "DEBUG"])
async def test_on_temporal_no_log_has_the_api_key_and_only_the_debug_log_of_the_sdk_has_values(
    level: str, temporal_server: Any, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    api_key = MARK[::-1]
    url = await asyncio.to_thread(temporal_server.url_in_new_namespace)
    host, namespace, queue = url.removeprefix("temporal://").split("/")
    client = await Client.connect(host, namespace=namespace, api_key=api_key, tls=False)
    with_key = Engine(client, {"store": tmp_path / "shop.db", "queue": queue})
    caplog.set_level(level, "temporalio")
    with watching() as shown:
        await fail_durably(shown, with_key, EVERY_HOLDER, has_pages=False)
    assert not shown.has("", api_key)
    assert bool(shown.leaks()) == (level == "DEBUG")
    assert [place for place in shown.leaks() if not place.startswith("log temporalio")] == []


def test_a_password_is_hidden_wherever_a_text_is_cut_off() -> None:
    url = f"postgresql://ada:{MARK}@db/shop"
    for width in range(10, 70):
        assert excerpt_with_mark(quoted([url], width) + error_text(OSError(url), width)) is None


def error_of_psycopg() -> psycopg.OperationalError:
    with pytest.raises(psycopg.OperationalError) as caught:
        psycopg.connect(f"postgresql://ada:{MARK}@{NOBODY_LISTENS}/a")
    return caught.value


def error_of_httpx() -> Exception:
    request = httpx.Request("GET", f"http://ada:{MARK}@shop", headers={"Authorization": MARK})
    return httpx.HTTPStatusError("401", request=request, response=httpx.Response(401))


def error_of_aiohttp() -> aiohttp.ClientResponseError:
    headers = CIMultiDictProxy(CIMultiDict(Authorization=f"Bearer {MARK}"))
    request = aiohttp.RequestInfo(URL("http://shop"), "GET", headers, URL("http://shop"))
    return aiohttp.ClientResponseError(request, (), status=401)


@pytest.mark.parametrize("make", [error_of_psycopg, error_of_httpx, error_of_aiohttp])
def test_the_connection_in_the_error_of_a_driver_is_not_stored(make: Callable[[], Any]) -> None:
    wrapper = RuntimeError("the step has failed")
    wrapper.__cause__ = make()
    for error in make(), wrapper:
        assert excerpt_with_mark(Values().dumps(error)) is None


def test_the_connection_in_an_error_is_not_sent_through_redis() -> None:
    error = DriverError(Address("db", MARK), Card("ada", "1234"))
    error.__cause__ = Denied("ada", MARK)
    assert excerpt_with_mark(write_error(Keep(1), error, Codec()).decode()) is None


@dataclass
class Address:
    host: str
    password: str | None


class DriverError(Exception):
    def __init__(self, address: Address, login: Card) -> None:
        super().__init__("refused")
        self._address = address
        self.login = login
        self.code = 28


def test_only_a_private_attribute_with_a_password_is_left_out_of_a_stored_exception() -> None:
    def round_trip(password: str | None) -> Any:
        error = DriverError(Address("db", password), Card("ada", "1234"))
        return Values().loads(Values().dumps(error))

    assert round_trip(None)._address == Address("db", None)
    restored = round_trip(MARK)
    assert restored.code == 28
    assert restored.login == Card("ada", "1234")
    with pytest.raises(NotStored, match=r"DriverError\._address"):
        bool(restored._address)


@pytest.mark.parametrize("offset", range(3))
def test_the_search_finds_the_mark_in_a_stored_value(offset: int) -> None:
    assert excerpt_with_mark(Values().dumps(bytes(offset) + MARK.encode()))
    assert excerpt_with_mark(json.dumps(MARK.encode().hex()))
