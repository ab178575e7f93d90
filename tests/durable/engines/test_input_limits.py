"""Each input from outside has its limit.

docs/storage/input-limits.md and effactor/_internal/input_limits.py list these limits.
The dashboard's inputs are in tests/durable/pages/test_security.py, and the command's in
tests/cli/test_hostile_arguments.py.
"""

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from random import Random
from typing import Any, NamedTuple, override

import pytest
from durable.every_engine import on_engines
from lives import SERVICE, Book, Engine, Note
from overlaps import asyncpg
from postgres_node import with_search_path

from effactor import (
    Actor,
    ActorSystem,
    Do,
    SendOptions,
    free_ask,
    free_run_child,
    free_sleep,
    free_spawn,
    free_tell,
    free_wait_for_signal,
    program,
    virtual,
)
from effactor.actors import VirtualId, cancel_timer, schedule_once
from effactor.coordination import Limit
from effactor.durable import DurableClient, RunStatus
from effactor.errors import Unencodable
from effactor.topics import free_publish, topic


@program
def review(_subject: object = None, name: str = "go") -> Do[object]:
    return (yield from free_wait_for_signal(name))


@program
def note_in(book: str, message_id: str) -> Do[int]:
    return (yield from free_ask(virtual(Book, book), Note(""), options=SendOptions(id=message_id)))


def nested(levels: int) -> object:
    value: object = 0
    for _ in range(levels):
        value = [value]
    return value


def incompressible(length: int) -> str:
    """Return a text that does not repeat, because Postgres compresses the entries of an index."""
    return Random(length).randbytes(length // 2).hex()


HUGE = "\x1b[2J\n" + "x" * 10_000_000
BAD_KEYS = (HUGE, "k" * 10_001)
BAD_NAMES = (HUGE, "x" * 10_000_000, "é" * 501, "a\0", "a\ud800")
BAD_IDS = (*BAD_NAMES, "a\nb", "\x1b[2J")
BAD_VALUES = (HUGE, nested(110), nested(100_000))
BAD_COUNTS = (-1, 2**63, 10**5000)

NEWS = topic("news", str)
NOW = datetime(2030, 1, 1, tzinfo=UTC)
LISTED = RunStatus("r", "review()", "running", NOW, NOW, (), "")


class Input(NamedTuple):
    """A call that takes a value from outside.

    Attributes:
        words: What the error must say about the argument.
        call: It gets a `Durable` or a `DurableClient`, the value, and more options for the call.
    """

    words: str
    bad_values: Sequence[object]
    call: Callable[..., Any]


def id_of(method: str) -> Input:
    return Input(f"{method}: id must", BAD_IDS, lambda d, bad: getattr(d, method)(bad))


WRITES = (
    Input("start: id must", BAD_IDS, lambda d, bad, **more: d.start(review(), id=bad, **more)),
    Input("be encoded", BAD_VALUES, lambda d, bad, **more: d.start(review(bad), id="new", **more)),
    Input("signal: id must", BAD_IDS, lambda d, bad, **more: d.signal(bad, "go", **more)),
    Input("signal: name must", BAD_NAMES, lambda d, bad, **more: d.signal("r", bad, **more)),
    Input("be encoded", BAD_VALUES, lambda d, bad, **more: d.signal("r", "go", bad, **more)),
    Input(
        "signal: key must", BAD_KEYS, lambda d, bad, **more: d.signal("r", "go", key=bad, **more)
    ),
    Input(
        "signal: key must",
        BAD_KEYS,
        lambda d, bad, **more: d.signal("new", "go", key=bad, start=review(), **more),
    ),
)
CALLS = (
    *WRITES,
    *map(id_of, ("result", "status", "resume", "fail", "cancel", "terminate", "read_progress")),
    Input("run: id must|start: id must", BAD_IDS, lambda d, bad: d.run(review(), id=bad)),
    Input("runs: prefix must", BAD_NAMES, lambda d, bad: d.runs(prefix=bad)),
    Input("runs: program must", BAD_NAMES, lambda d, bad: d.runs(program=bad)),
    Input("runs: after.id must", BAD_NAMES, lambda d, bad: d.runs(after=replace(LISTED, id=bad))),
    Input("runs: limit must", BAD_COUNTS, lambda d, bad: d.runs(limit=bad)),
    Input("runs: state must", BAD_IDS, lambda d, bad: d.runs(bad)),
    Input("read_progress: after must", BAD_COUNTS, lambda d, bad: d.read_progress("r", after=bad)),
)
CONSTRUCTORS = (
    Input("free_run_child: id must", BAD_IDS, lambda bad: free_run_child(review(), id=bad)),
    Input("free_wait_for_signal: name must", BAD_NAMES, free_wait_for_signal),
    Input("free_sleep: .* must", (10**5000, float("nan")), free_sleep),
    Input("Limit: name must", BAD_IDS, lambda bad: Limit(bad, 1)),
    Input("virtual: id must", BAD_KEYS, lambda bad: virtual(Book, bad)),
    Input("free_spawn: name must", BAD_KEYS, lambda bad: free_spawn(Book, bad)),
    Input("cancel_timer: name must", BAD_KEYS, cancel_timer),
    Input(
        "schedule_once: name must",
        BAD_KEYS,
        lambda bad: schedule_once(1, Note(""), virtual(Book, "a"), name=bad),
    ),
    Input("SendOptions: id must", BAD_KEYS, lambda bad: SendOptions(id=bad)),
    Input("correlation_id must", BAD_KEYS, lambda bad: SendOptions(correlation_id=bad)),
    Input("priority must", (2**63, -(10**5000)), lambda bad: SendOptions(priority=bad)),
    Input(
        "topic 'news': key must",
        (*BAD_KEYS, "a\ud800", 10**1000, -(10**5000)),
        lambda bad: free_publish(NEWS, "text", key=bad),
    ),
)


async def assert_refused(inputs: Sequence[Input], *receiver: object, **options: object) -> None:
    for each in inputs:
        for bad in each.bad_values:
            with pytest.raises((ValueError, Unencodable), match=each.words) as refusal:
                await make_call(each, *receiver, bad, **options)
            assert len(str(refusal.value)) < 600
            assert str(refusal.value).isprintable()


async def make_call(each: Input, *arguments: object, **options: object) -> None:
    if isinstance(arguments[0], DurableClient):
        await asyncio.to_thread(each.call, *arguments, **options)
    else:
        await each.call(*arguments, **options)


@on_engines("sqlite", "postgres", "temporal")
async def test_a_call_refuses_bad_input_and_stores_nothing(engine: Engine) -> None:
    async with engine.process(review) as durable:
        await durable.start(review(), id="r")
        await assert_refused(CALLS, durable)
        client = DurableClient(engine.where, [review], service=SERVICE)
        try:
            await assert_refused(CALLS, client)
        finally:
            await asyncio.to_thread(client.close)
        with pytest.raises(LookupError):
            await durable.status("new")
        await durable.signal("r", "go", "the first signal")
        assert await durable.result("r") == "the first signal"


@on_engines("postgres")
async def test_bad_input_leaves_the_transaction_of_the_caller_usable(engine: Engine) -> None:
    async with engine.process(review) as durable:
        await durable.start(review(), id="r")
        connection = await asyncpg.connect(with_search_path(engine.where))
        try:
            async with connection.transaction():
                await assert_refused(WRITES, durable, connection=connection)
                await durable.signal("r", "go", "the first signal", connection=connection)
        finally:
            await connection.close()
        assert await durable.result("r") == "the first signal"


@pytest.mark.thorough
@pytest.mark.parametrize("each", CONSTRUCTORS, ids=lambda each: each.words)
async def test_a_constructor_refuses_bad_input(each: Input) -> None:
    await assert_refused([each])


@on_engines("sqlite", "postgres", "temporal")
async def test_input_at_its_limit_works(engine: Engine) -> None:
    name = incompressible(1000)
    key = "\0\ud800\n" + incompressible(10_000)[3:]
    value = ["\0\ud800", 10**5000, nested(90)]
    async with engine.process(review, note_in) as durable:
        await durable.start(review(value, name), id=name)
        await durable.signal(name, name, value, key=key)
        assert await durable.result(name) == value
        assert await durable.run(note_in(key, key), id="note") == 1
        assert await durable.runs(prefix="\n", program=name, limit=2**63 - 1) == []


@pytest.mark.parametrize(
    "key", ["k" * 10_000, "\0\udcff", 10**1000 - 1], ids=["long", "bytes", "integer"]
)
def test_a_topic_takes_a_key_at_its_limit(key: str | int) -> None:
    assert NEWS._key_of("text", key) == key


class Failing(Actor[str]):
    @override
    async def on_receive(self, message: str) -> None:
        raise ValueError("a bug")


@pytest.mark.parametrize("character", ["\n", "\r", "\x1b", "\x85", "\u2028", "\u202e"])
async def test_the_id_of_a_virtual_actor_cannot_forge_a_line_of_the_log(
    character: str, caplog: pytest.LogCaptureFixture
) -> None:
    actor_id = f"é%0A/\ud800{character}FORGED"
    ref = virtual(Failing, actor_id)
    assert VirtualId.at(ref.path).id == actor_id

    async with ActorSystem() as system:
        await system.run_free(free_tell(virtual(Failing, f"{character}FORGED"), "go"))
    assert "FORGED" in caplog.text
    assert f"{character}FORGED" not in caplog.text


@pytest.mark.parametrize("priority", [2**63 - 1, 1 - 2**63])
def test_a_priority_at_its_limit_is_accepted(priority: int) -> None:
    assert SendOptions(priority=priority).priority == priority
