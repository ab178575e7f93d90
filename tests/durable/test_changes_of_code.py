"""Promise 8: which changes a waiting run survives, and what a stuck run does."""

from __future__ import annotations

import asyncio
import sys
from dataclasses import make_dataclass
from functools import partial
from typing import Any

import pytest
from lives import DAY, Book, Note, as_main, life, outsider, process, simulated, slow

from effactor import (
    ActorSystem,
    Do,
    Program,
    free_ask,
    free_call,
    free_log,
    free_signal,
    free_sleep,
    gather,
    program,
    pure,
    virtual,
)
from effactor.errors import RunCancelled, RunStuck
from effactor.interpreters import Durable
from effactor.programs import Again


def call(number: int) -> Program[str]:
    return free_call(str, number)


def late(number: int, seconds: float) -> Program[Any]:
    return free_call(slow, str(number), seconds).timeout(5).attempt()


ONE, TWO, REST = call(1), gather([late(2, 1), late(3, 9)]), free_sleep(DAY)


def version(one: Any = ONE, two: Any = TWO, rest: Any = REST) -> Any:
    return one.then(two).then(rest).then(pure("done"))


def mail(*fields: Any) -> Program[bool]:
    return free_call(bool, make_dataclass("Mail", ["to", *fields])("ada"))


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (version(), version(free_log("info", "x").then(call(1).timeout(5)))),
        (version(), version().timeout(2 * DAY)),
        (version(), version(two=gather([late(3, 9), late(2, 1)]))),
        (version(), version(rest=free_sleep(2 * DAY).then(call(4)))),
        (version(mail()), version(mail(("cc", str, "")))),
        (version(), version(free_call(partial(str, 1)))),
    ],
    ids=[
        "log and timeout",
        "outer timeout",
        "swapped branches",
        "steps not reached",
        "new field",
        "partial",
    ],
)
@simulated
async def test_a_safe_change(before: Any, after: Any) -> None:
    await life(before, 60)
    async with outsider(as_main(after)) as durable:
        assert await durable.check() == {}
    assert await life(after) == "done"


@pytest.mark.parametrize(
    ("after", "words"),
    [
        (version(call(0).then(call(1))), r"event 1 .* is call str\(1\), but .* call str\(0\);"),
        (version(pure(None)), r"is call str\(1\), but this code waits for timer 5"),
        (version(call(9)), r"waits for call str\(9\); restore the code"),
        (call(1), r"event 2 .* is call slow\('2', 1\)"),
    ],
    ids=["inserted", "removed", "changed", "ended"],
)
@simulated
async def test_a_change_that_a_run_has_passed_makes_it_stuck(after: Any, words: str) -> None:
    performed: list[str] = []
    await life(version(), 60)
    async with outsider(as_main(after)) as durable:
        assert list(await durable.check()) == ["r"]
        assert (await durable.status("r")).state == "running"  # a check changes nothing
    with pytest.raises(RunStuck, match=words):
        await life(after.exit().ensure(free_call(performed.append, "finaliser")))
    assert performed == []
    assert await life(version()) == "done"


def test_a_stuck_run_is_logged_at_each_start(caplog: pytest.LogCaptureFixture) -> None:
    @simulated
    async def run() -> None:
        await life(version(), 60)
        for _ in range(12):  # these are no crashes
            caplog.clear()
            async with process() as durable:
                await asyncio.sleep(1)
                status = await durable.status("r")
            assert status.state == "stuck"
            assert status.reason == "its program main is not among the programs; add it"
            assert [(r.levelname, r.message) for r in caplog.records] == [
                ("ERROR", f"the run 'r' is stuck: {status.reason}")
            ]
        await life(version(), 1)
        async with outsider() as durable:
            status = await durable.status("r")
        assert (status.state, status.reason) == ("running", "")

    run()


@simulated
async def test_only_force_ends_a_stuck_run() -> None:
    await life(version(), 60)
    async with process() as durable:
        await durable.cancel("r")
        await asyncio.sleep(1)
        assert (await durable.status("r")).state == "stuck"
        assert await durable.cancel("r", force=True)
    with pytest.raises(RunCancelled):
        await life(version())


@simulated
async def test_a_new_parameter_with_a_default_changes_only_new_runs() -> None:
    @program
    def order(item: str) -> Do[str]:  # pyright: ignore[reportRedeclaration]
        yield from call(1).then(free_sleep(DAY))
        return item

    async with process(order) as durable:
        await durable.start(order("tea"), id="old")
        await asyncio.sleep(1)

    @program  # type: ignore[no-redef]
    def order(item: str, *, checked: bool = False) -> Do[str]:
        yield from (call(0) if checked else pure("")).then(call(1)).then(free_sleep(DAY))
        return item

    changed: Any = order
    async with process(order) as durable:
        assert await durable.run(changed(item="tea", checked=False), id="old") == "tea"
        assert await durable.run(changed("jam", checked=True), id="new") == "jam"


@simulated
async def test_a_new_parameter_without_a_default_makes_a_run_stuck() -> None:
    await life(version(), 1)

    @program
    def main(_new: int) -> Do[None]:
        yield from free_sleep(1)

    async with outsider(main) as durable:
        assert "give a new one a default" in str((await durable.check())["r"])


@pytest.mark.parametrize("is_signal", [False, True])
@simulated
async def test_a_value_that_cannot_be_decoded_makes_a_run_stuck(is_signal: bool) -> None:
    gone: Any = make_dataclass("Gone", [], namespace={"__module__": __name__})
    gone.__module__, module = __name__, vars(sys.modules[__name__])
    module["Gone"] = gone
    first = free_sleep(5).then(free_signal("s")) if is_signal else free_call(gone)
    body = first.exit().then(free_sleep(DAY))
    async with process(main := as_main(body)) as durable:
        await durable.start(main(), id="r")
        await durable.signal("r", "s", gone())
        await asyncio.sleep(9)
    del module["Gone"]
    with pytest.raises(RunStuck, match=r"no class .*Gone is loaded"):
        await life(body)


@simulated
async def test_again_with_an_unknown_program_is_stuck_until_it_is_added() -> None:
    @program
    def rest() -> Do[str]:
        return (yield from call(1))

    with pytest.raises(RunStuck, match="rest is not among the programs"):
        await life(pure(Again(rest())))
    async with process(main := as_main(pure(Again(rest()))), rest) as durable:
        assert await durable.run(main(), id="r") == "1"


@simulated
async def test_a_run_is_stuck_while_the_class_of_its_actor_is_not_among_the_actors() -> None:
    @program
    def write(book: Any) -> Do[int, Any]:
        return (yield from free_ask(book, Note("a")))

    async with ActorSystem() as system, Durable(system, "shop.db", [write]) as durable:
        with pytest.raises(RunStuck, match=r"name its class in actors="):
            await durable.run(write(virtual(Book, "b")), id="r")
    async with process(write) as durable:
        assert await durable.run(write(virtual(Book, "b")), id="r") == 1
