"""A deploy changes fields under runs and actors, and `check` tells beforehand what will not fit."""

import asyncio
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, closing
from functools import partial
from typing import Any

import pytest
from class_versions import NEW_ORDER, OLD_ORDER, RENAMES, deployed, deployed_module
from durable.every_engine import on_engines
from lives import SERVICE, Engine, ticking

from effactor import (
    Actor,
    ActorSystem,
    Do,
    actormethod,
    free_call,
    free_wait_for_signal,
    program,
    virtual,
)
from effactor.durable import Durable, DurableClient
from effactor.programs import free_start
from effactor.topics import Codec, Encoded
from effactor_interpreters.storage import value_scan
from effactor_interpreters.storage.transactions import execute, execute_many
from effactor_interpreters.storage.values import Values

on_databases = on_engines("sqlite", "postgres")
RENAMED_ORDER = OLD_ORDER.replace("owner", "buyer")


def order_class() -> Any:
    return deployed_module().Order


def load() -> object:
    return order_class()("ada", 5)


def stamp(_order: object) -> None:
    pass


@program
def fulfil(given: object, *, passes_it_on: bool = False) -> Do[object]:
    loaded = yield from free_call(load)
    if passes_it_on:
        yield from free_call(stamp, loaded)
    yield from free_wait_for_signal("go")
    early = yield from free_wait_for_signal("early")
    typed = yield from free_wait_for_signal("typed", type=order_class())
    return [given, loaded, early, typed]


@asynccontextmanager
async def outsider(engine: Engine, renames: Any = None) -> AsyncGenerator[Durable]:
    async with ActorSystem(renames=renames) as system:
        yield Durable(system, engine.where, [fulfil], service=SERVICE, **engine.options)


async def suspend(engine: Engine, *, passes_it_on: bool) -> None:
    with deployed(OLD_ORDER) as old:
        async with engine.process(fulfil) as durable:
            call = fulfil(old.Order("eve", 1, "gift"), passes_it_on=passes_it_on)
            await durable.start(call, id=engine.id)
            await engine.waits(durable, "signal 'go'")
            await durable.signal(engine.id, "early", old.Order("bob", 2))
            await durable.signal(engine.id, "typed", {"owner": "kim", "euros": 3})


async def finish(engine: Engine, renames: Any) -> Any:
    async with outsider(engine, renames) as web:
        assert await web.check() == {}
    async with engine.process(fulfil, renames=renames) as durable:
        await durable.signal(engine.id, "go")
        return await ticking(durable.result(engine.id))


@on_engines("simulated", "sqlite", "postgres", "temporal")
async def test_a_run_gets_its_arguments_results_and_signals_converted(engine: Engine) -> None:
    await suspend(engine, passes_it_on=False)
    with deployed(NEW_ORDER) as new:
        async with outsider(engine) as web:
            assert list(await web.check()) == [engine.id]
        expected = [("eve", 100), ("ada", 500), ("bob", 200), ("kim", 300)]
        assert await finish(engine, RENAMES) == [new.Order(*each) for each in expected]


@on_engines("simulated", "temporal")
async def test_a_step_s_argument_may_be_renamed_but_not_converted(engine: Engine) -> None:
    await suspend(engine, passes_it_on=True)
    with deployed(NEW_ORDER):
        async with outsider(engine, RENAMES) as web:
            assert "call stamp" in str((await web.check())[engine.id])
    with deployed(RENAMED_ORDER):
        orders = await finish(engine, {"depot.Order.owner": "buyer"})
        assert [order.buyer for order in orders] == ["eve", "ada", "bob", "kim"]


@on_engines("sqlite")
async def test_a_client_reads_a_result_with_former_fields(engine: Engine) -> None:
    await suspend(engine, passes_it_on=False)
    with deployed(OLD_ORDER):
        await finish(engine, None)
    with deployed(NEW_ORDER) as new:

        def result() -> Any:
            client = DurableClient(engine.where, [fulfil], service=SERVICE, renames=RENAMES)
            with closing(client):
                return client.result(engine.id)

        assert (await asyncio.to_thread(result))[0] == new.Order("eve", 100)


# ------------------------------------------------------------ the values of actors


class Shelf(Actor, persistent="shelf of orders"):
    state: object = None

    @actormethod
    def keep(self, state: object) -> None:
        self.state = state

    @actormethod
    def echo(self, order: object) -> object:
        return order

    @actormethod
    def later(self, order: object) -> None:
        self.context.schedule_once(3600, Shelf.keep(order))

    @actormethod
    def start(self, order: object) -> Any:
        return free_start(fulfil(order), id="started")

    def save_state(self) -> object:
        return self.state

    def load_state(self, state: object) -> None:
        self.state = state


async def sql(durable: Durable, statement: str, *rows: tuple[object, ...]) -> Any:
    assert durable._store is not None
    run = partial(execute_many, statement, rows) if rows else partial(execute, statement)
    return await durable._store.database.write(run)


async def store(engine: Engine, *messages: Any) -> None:
    """Let one actor handle each message, while no worker starts runs."""
    async with ActorSystem(store=engine.where, service=SERVICE) as system:
        Durable(system, engine.where, [fulfil])
        for number, message in enumerate(messages):
            await system.ask(virtual(Shelf, str(number)), message)


@on_databases
async def test_check_counts_the_equal_problems_of_states_timers_and_starts(engine: Engine) -> None:
    with deployed(OLD_ORDER) as old:
        order = old.Order("ada", 5)
        states = Shelf.keep([order]), Shelf.keep([1, {"a": order}]), Shelf.keep("fine")
        await store(engine, *states, Shelf.later(order), Shelf.start(order))
    with deployed(NEW_ORDER):
        async with outsider(engine) as web:
            before = await sql(web, "SELECT * FROM effactor_actors ORDER BY name")
            named = await web.check()
            assert await sql(web, "SELECT * FROM effactor_actors ORDER BY name") == before
        async with outsider(engine, RENAMES) as web:
            assert await web.check() == {}
    assert [
        str(error).partition(": Order has no field 'owner'")[0] for error in named.values()
    ] == [
        "states of shelf of orders that cannot be read: 2, first at 'shelf of orders/0'",
        "timers of shelf of orders that cannot be read: 1, first at 'shelf of orders/3': state",
        "outbox entries of shelf of orders that cannot be read: 1, first at 'shelf of orders/4'",
    ]


@on_databases
async def test_replies_set_aside_entries_and_unknown_actors_do_not_fail_it(engine: Engine) -> None:
    with deployed(OLD_ORDER) as old:
        order = old.Order("ada", 5)
        await store(engine, Shelf.start(order))
        text = Values().dumps(order)
    with deployed(NEW_ORDER):
        async with outsider(engine) as web:
            await sql(web, "UPDATE effactor_outbox SET state = 'set_aside'")
            reply = "INSERT INTO effactor_replies (name, id, body) VALUES ($1, 'a', $2)"
            await sql(web, reply, ("shelf of orders/0", text))
            await sql(web, ADD_STATE, ("foreign/1", text), ("foreign/2", text))
            checked = await web.check()
    assert checked == {}
    replies, skipped = checked._actors.remarks()
    assert "replies of shelf of orders that cannot be read: 1" in replies
    assert skipped.startswith("not checked: the values of foreign (2)")


ADD_PUBLISH = (
    "INSERT INTO effactor_outbox (sender, receiver, version, n, body) "
    "VALUES ('shelf of orders/0', 'topic depot-orders', 1, $1, $2)"
)
STRICT_ORDER = NEW_ORDER.replace('buyer: str = ""', "buyer: str")
TOPIC = 'from effactor.topics import Codec, topic\norders = topic("depot-orders", Order{})'
OWN_FUNCTIONS = ", codec=Codec().with_(Order, encode=vars, decode=lambda old: Order(old['owner']))"


def for_topic(message: object) -> str:
    return Values().dumps([message, None, [], "depot-orders", 1, False, False])


@on_databases
async def test_check_decodes_the_messages_for_a_topic(engine: Engine) -> None:
    async def findings(source: str, renames: Any = None) -> list[str]:
        with deployed(STRICT_ORDER + source):
            async with outsider(engine, renames) as web:
                checked = (await web.check())._actors
        assert checked.read["outbox entries"] == 1
        return [each.describe() for each in checked.blocking_problems()] + checked.remarks()

    with deployed(OLD_ORDER) as old:
        async with outsider(engine) as web:
            await sql(web, ADD_PUBLISH, (0, for_topic(Codec(old.Order).encode(old.Order("a", 5)))))
    [problem] = await findings(TOPIC.format(""))
    assert problem.startswith("outbox entries of shelf of orders that cannot be read: 1")
    assert "buyer" in problem
    assert await findings(TOPIC.format(""), RENAMES) == []
    assert await findings(TOPIC.format(OWN_FUNCTIONS)) == []
    # Without the declaration of the topic, only the class is known.
    assert await findings("", RENAMES) == []
    [remark] = await findings("")
    assert remark.startswith("not checked")


@on_databases
async def test_check_names_the_entries_whose_content_it_cannot_check(engine: Engine) -> None:
    with deployed(OLD_ORDER) as old:
        order = old.Order("ada", 5)
        await store(engine, Shelf.start(order))
        messages = enumerate([Encoded("elsewhere:Thing", b"{}"), "not encoded"])
        rows = [(n, for_topic(message)) for n, message in messages]
    with deployed(NEW_ORDER):
        async with ActorSystem() as system:
            web = Durable(system, engine.where, [], service=SERVICE, **engine.options)
            await sql(web, ADD_PUBLISH, *rows)
            checked = await web.check()
    assert checked == {}
    start, publish = checked._actors.remarks()
    assert start.startswith("not checked: outbox entries of shelf of orders (1), because they st")
    assert "(1), because their messages are encoded for a topic" in publish


ADD_STATE = "INSERT INTO effactor_actors (name, state) VALUES ($1, $2)"
UNREADABLE = '{"$depot:Gone":{"text":"%s"}}'


@on_databases
async def test_check_reads_every_page_and_large_values_singly(engine: Engine) -> None:
    count = 2 * value_scan.PAGE_ROWS
    large = UNREADABLE % ("x" * value_scan.LONGEST_IN_PAGE)
    small = [(f"shelf of orders/{number}", UNREADABLE % "") for number in range(count)]
    entry = (
        "INSERT INTO effactor_outbox (sender, receiver, version, n, body) "
        "VALUES ('shelf of orders/0', '/a', $1, $2, $3)"
    )
    with deployed(OLD_ORDER):
        await store(engine, Shelf.echo(1))
    async with outsider(engine) as web:
        await sql(web, "DELETE FROM effactor_actors")
        await sql(web, ADD_STATE, *small[:-1], ("shelf of orders/large", large))
        await sql(
            web, entry, *((n // 7, n % 7, large if n == 9 else "{") for n in range(count + 1))
        )
        assert web._store is not None
        database = web._store.database
        read = database.read
        pages: list[Any] = []

        async def watched(transaction: Any) -> Any:
            pages.append(await read(transaction))
            return pages[-1]

        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(database, "read", watched)
            problems = (await web.check())._actors.blocking_problems()
    counts = [(problem.noun, problem.count) for problem in problems]
    assert counts == [("states", count), ("outbox entries", count), ("outbox entries", 1)]
    assert max(len(page) for page in pages) == value_scan.PAGE_ROWS
    assert [len(page) for page in pages if large in str([list(row) for row in page])] == [1, 1]


@on_engines("sqlite")
async def test_check_bounds_its_report_and_survives_long_names_and_damage(engine: Engine) -> None:
    with deployed(OLD_ORDER) as old:
        async with ActorSystem(store=engine.where, service=SERVICE) as system:
            await system.ask(virtual(Shelf, "'" * 2000), Shelf.keep(old.Order("ada", 5)))
    async with outsider(engine) as web:
        rows = [(f"shelf of orders/z{n}", f'{{"$depot:Gone{n}":{{}}}}') for n in range(200)]
        await sql(web, ADD_STATE, *rows, ("shelf of orders/bytes", b"\xff"))
        checked = await web.check()
    assert len(checked) == 51
    assert sum(problem.count for problem in checked._actors.blocking_problems()) == 202
    assert any("its row is damaged" in str(error) for error in checked.values())


async def test_check_logs_what_does_not_fail_it(
    tmp_path: Any, caplog: pytest.LogCaptureFixture
) -> None:
    async with outsider(Engine(tmp_path / "shop.db", {})) as web:
        await sql(web, ADD_STATE, ("foreign/1", "1"))
        assert await web.check() == {}
    assert "not checked: the values of foreign (1)" in caplog.text
