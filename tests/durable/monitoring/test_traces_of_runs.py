"""Links from steps to signals, from children to parents, and from a log line to its trace."""

import logging
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, suppress
from typing import Any

import pytest
from durable.every_engine import on_engines, on_every_engine
from lives import Book, Engine, Knock, as_main, engine_of, simulated, waits
from opentelemetry.baggage import set_baggage
from opentelemetry.context import attach, detach
from opentelemetry.trace import get_current_span
from traced import Traced

from effactor import (
    ActorSystem,
    Do,
    free_ask,
    free_call,
    free_thread,
    free_wait_for_signal,
    gather,
    program,
    virtual,
)
from effactor.durable import Durable
from effactor.errors import RunStuck
from effactor.interpreters import trace_messages
from effactor.programs import Again, free_run_child
from effactor_interpreters.durable.performing.performer import LOG
from effactor_interpreters.durable.records.events import comes_before
from effactor_interpreters.storage.transactions import execute


@asynccontextmanager
async def client(engine: Engine, traced: Traced, *programs: Any) -> AsyncGenerator[Durable]:
    """A new process with tracing that performs nothing."""
    async with ActorSystem() as system:
        trace_messages(system, traced.provider)
        yield Durable(system, engine.where, programs, grace_period=0, **engine.options)


@asynccontextmanager
async def worker(engine: Engine, traced: Traced, *programs: Any) -> AsyncGenerator[Durable]:
    """A new process with tracing that performs the runs."""
    async with client(engine, traced, *programs) as durable, durable:
        yield durable


def links(traced: Traced) -> dict[str, list[str]]:
    return {span.name: traced.links(span) for span in traced.spans if span.links}


def reserve() -> None:
    pass


def pay() -> None:
    pass


def ship() -> None:
    pass


def refuse() -> None:
    raise ValueError("no")


@program
def purchase() -> Do[None]:
    yield from free_call(reserve)
    yield from free_wait_for_signal("approved")
    yield from free_call(pay)
    yield from free_wait_for_signal("packed")
    yield from free_call(ship)


@on_every_engine
async def test_a_step_is_linked_to_its_signal_across_processes(engine: Engine) -> None:
    traced = Traced()
    async with client(engine, traced, purchase) as web:
        await web.start(purchase(), id="r")
        with traced.tracer.start_as_current_span("request"):
            await web.signal("r", "approved")  # before the first step, which it does not cause
        async with worker(engine, traced, purchase) as durable:
            await waits(durable, "r", "signal 'packed'")
        await web.signal("r", "packed")
    async with worker(engine, traced, purchase) as durable:
        await durable.result("r")
    assert links(traced) == {"call pay": ["signal approved"], "call ship": ["signal packed"]}
    assert "request > signal approved" in traced.paths()


@on_every_engine
async def test_a_replay_finds_the_link_of_a_signal_that_an_earlier_process_has_received(
    engine: Engine,
) -> None:
    traced = Traced()
    main = as_main(free_wait_for_signal("a").then(free_wait_for_signal("b")).then(free_call(pay)))
    async with worker(engine, traced, main) as durable:
        await durable.start(main(), id="r")
        await durable.signal("r", "a")
        await waits(durable, "r", "signal 'b'")
    async with worker(engine, traced, main) as durable:
        await durable.signal("r", "b")
        await durable.result("r")
    assert links(traced) == {"call pay": ["signal a", "signal b"]}


@on_every_engine
async def test_a_step_in_a_thread_continues_the_trace_and_its_replay_has_no_span(
    engine: Engine,
) -> None:
    traced = Traced()
    main = as_main(free_thread(reserve).then(free_wait_for_signal("go")).then(free_thread(pay)))
    async with worker(engine, traced, main) as durable:
        await durable.start(main(), id="r")
        await waits(durable, "r", "signal 'go'")
    async with worker(engine, traced, main) as durable:
        await durable.signal("r", "go")
        await durable.result("r")
    calls = [path for path in traced.paths() if "call " in path]
    assert sorted(path.split(" > ")[-1] for path in calls) == ["call pay", "call reserve"]
    assert all(path.startswith("start main > ") for path in calls)
    assert links(traced) == {"call pay": ["signal go"]}


@pytest.mark.search
@simulated
async def test_the_signal_of_a_concurrent_branch_causes_only_what_follows_the_group() -> None:
    traced = Traced()
    branches = [
        free_wait_for_signal("a").then(free_call(reserve)),
        free_wait_for_signal("b").then(free_call(pay)),
    ]
    main = as_main(gather(branches).then(free_call(ship)))
    async with worker(Engine("shop.db", {}), traced, main) as durable:
        await durable.start(main(), id="r")
        await durable.signal("r", "a")
        await durable.signal("r", "b")
        await durable.result("r")
        assert not await engine_of(durable).database.read(
            lambda: execute("SELECT * FROM effactor_inbox")
        )
    assert links(traced) == {
        "call reserve": ["signal a"],
        "call pay": ["signal b"],
        "call ship": ["signal a", "signal b"],
    }


@pytest.mark.parametrize(
    ("first", "second", "is_before"),
    [("2", "10", True), ("2", "1.0.5", False), ("0.1.3", "1", True), ("0.0.0", "0.1.1", False)],
)
def test_positions_are_ordered_within_a_branch(first: str, second: str, is_before: bool) -> None:
    assert comes_before(first, second) is is_before


@program
def delivery() -> Do[None]:
    yield from free_wait_for_signal("packed")
    yield from free_call(ship)


@program
def order() -> Do[None]:
    yield from free_wait_for_signal("approved")
    yield from free_run_child(delivery(), id="child")


@on_every_engine
async def test_a_child_is_linked_to_its_parent_and_keeps_its_own_spans_after_a_replay(
    engine: Engine,
) -> None:
    traced = Traced()
    async with worker(engine, traced, order, delivery) as durable:
        await durable.start(order(), id="r")
        await waits(durable, "r", "signal 'approved'")
    async with worker(engine, traced, order, delivery) as durable:
        await durable.signal("r", "approved")
        await waits(durable, "child", "signal 'packed'")
    async with worker(engine, traced, order, delivery) as durable:
        await durable.signal("child", "packed")
        await durable.result("r")
    assert links(traced) == {
        "start delivery": ["start order", "signal approved"],
        "call ship": ["signal packed"],
    }
    assert "start order > start delivery > call ship" in traced.paths()


@program
def first_round() -> Do[Any]:
    yield from free_wait_for_signal("next")
    return Again(delivery())


@on_every_engine
async def test_again_begins_a_linked_trace_and_carries_the_link_of_an_unread_signal(
    engine: Engine,
) -> None:
    traced = Traced()
    async with worker(engine, traced, first_round, delivery) as durable:
        await durable.start(first_round(), id="r")
        await durable.signal("r", "packed")
        await durable.signal("r", "next")
        await durable.result("r")
    assert links(traced) == {
        "start delivery": ["start first_round", "signal next"],
        "call ship": ["signal packed"],
    }
    assert traced.first("start delivery").parent is None


@on_every_engine
async def test_the_log_line_of_a_failed_run_has_its_trace_also_after_a_replay(
    engine: Engine,
) -> None:
    traced = Traced()
    lines: list[tuple[str, int]] = []

    def note(record: logging.LogRecord) -> bool:
        lines.append((record.getMessage(), get_current_span().get_span_context().trace_id))
        return False

    main = as_main(free_wait_for_signal("go").then(free_call(refuse)))
    async with engine.outsider(main) as untraced:
        await untraced.start(main(), id="r")
    async with worker(engine, traced, main) as durable:
        await waits(durable, "r", "signal 'go'")
    LOG.addFilter(note)
    try:
        async with worker(engine, traced, main) as durable:
            await durable.signal("r", "go")
            with suppress(RunStuck):
                await durable.result("r")
    finally:
        LOG.removeFilter(note)
    assert "start main > call refuse" in traced.paths()
    context = traced.first("call refuse").context
    assert context is not None
    [(line, trace_id)] = [each for each in lines if "is stuck" in each[0]]
    assert "has raised ValueError: no" in line
    assert line.endswith(f"(trace_id={context.trace_id:032x})")
    assert trace_id == context.trace_id


@pytest.mark.parametrize("link", ["{", "[1]", '{"traceparent": 1}', '{"traceparent": "x"}'])
@simulated
async def test_a_link_that_cannot_be_read_is_left_out(link: str) -> None:
    traced = Traced()
    async with worker(Engine("shop.db", {}), traced, delivery) as durable:
        await durable.start(delivery(), id="r")
        await engine_of(durable).signal("r", "packed", "null", link=link)
        await durable.result("r")
    assert links(traced) == {}


@simulated
async def test_a_step_has_the_links_of_its_last_ten_signals_and_its_children_have_none() -> None:
    traced = Traced()

    @program
    def main() -> Do[None, Any]:
        for number in range(12):
            yield from free_wait_for_signal(str(number))
        yield from free_ask(virtual(Book, "a"), Knock()).attempt()

    async with worker(Engine("shop.db", {"actors": [Book]}), traced, main) as durable:
        await durable.start(main(), id="r")
        for number in range(12):
            await durable.signal("r", str(number))
        await durable.result("r")
    assert "start main > run main > ask Knock > handle Knock" in traced.paths()
    assert links(traced) == {"ask Knock": [f"signal {number}" for number in range(2, 12)]}


@simulated
async def test_again_has_no_link_to_a_signal_that_has_caused_a_step() -> None:
    traced = Traced()

    @program
    def main(rounds: int) -> Do[Any]:
        if not rounds:
            return None
        yield from free_wait_for_signal("go")
        yield from free_call(pay)
        return Again(main(rounds - 1))

    async with worker(Engine("shop.db", {}), traced, main) as durable:
        await durable.start(main(1), id="r")
        await durable.signal("r", "go")
        await durable.result("r")
    assert links(traced)["start main"] == ["start main"]


@pytest.mark.search
@simulated
async def test_the_baggage_of_a_signals_sender_is_not_stored() -> None:
    traced = Traced()
    async with client(Engine("shop.db", {}), traced, delivery) as web:
        await web.start(delivery(), id="r")
        token = attach(set_baggage("customer", "ada"))
        await web.signal("r", "packed")
        detach(token)
        rows = await engine_of(web).database.read(lambda: execute("SELECT * FROM effactor_inbox"))
    assert "traceparent" in str(rows)
    assert "customer" not in str(rows)


@on_engines("sqlite", "postgres")
async def test_each_round_has_its_own_trace_with_a_link_to_its_signal(engine: Engine) -> None:
    traced = Traced()
    never_reads = as_main(free_call(reserve))
    async with worker(engine, traced, delivery, never_reads) as durable:
        # The first two signals go back into the inbox, and then pass from round to round.
        for start in never_reads(), never_reads(), delivery():
            await durable.signal("r", "packed", start=start)
            await durable.result("r")
    signals = [span.context for span in traced.spans if span.name == "signal packed"]
    steps = [span for span in traced.spans if span.name == "call ship"]
    linked = [[link.context.span_id for link in step.links] for step in steps]
    assert linked == [[signal.span_id] for signal in signals if signal]
    contexts = [*signals, *(step.context for step in steps)]
    assert len({context.trace_id for context in contexts if context}) == 6
