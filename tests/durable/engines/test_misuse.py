"""What an attack from outside has found: each test failed once."""

import asyncio
import sqlite3
import sys
from contextlib import AsyncExitStack, closing, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from lives import DAY, Book, Note, as_main, life, process, simulated, slow

from effactor import (
    ActorSystem,
    free_ask,
    free_call,
    free_sleep,
    free_tell,
    free_wait_for_signal,
    pure,
    traverse,
    virtual,
)
from effactor.durable import Durable
from effactor.errors import RunCancelled, RunStuck
from effactor.interpreters import simulate

BOOK = virtual(Book, "b")


@dataclass(frozen=True)
class Page:
    pass


@pytest.mark.search
@pytest.mark.parametrize("send", [free_ask, free_tell])
@simulated
async def test_a_run_is_stuck_while_the_state_of_its_actor_cannot_be_decoded(send: Any) -> None:
    page: Any = Page()
    body = free_ask(BOOK, Note(page)).then(free_sleep(DAY)).then(send(BOOK, Note("a")))
    body = body.then(free_ask(BOOK, Note("b")))
    await life(body, 60)
    with pytest.MonkeyPatch.context() as patch:
        patch.delattr(sys.modules[__name__], "Page")
        with pytest.raises(RunStuck, match=r"no class .*Page is loaded"):
            await life(body)
    assert await life(body) == 3


def test_an_undecodable_outcome_is_one_error(caplog: pytest.LogCaptureFixture) -> None:
    body = free_call(Page).then(free_sleep(DAY))

    async def run() -> None:
        await life(body, 60)
        with pytest.MonkeyPatch.context() as patch:
            patch.delattr(sys.modules[__name__], "Page")
            await life(body)

    error = simulate(run).error
    assert isinstance(error, RunStuck)
    assert caplog.messages == [str(error)]


async def test_a_signal_that_is_stored_as_the_run_ends_is_logged(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async def send(durable: Durable) -> None:
        await asyncio.sleep(0)  # behind the start, in the same commit
        await durable.signal("r", "late")

    main = as_main(pure(None))
    async with process(main, path=tmp_path / "shop.db") as durable:
        await asyncio.gather(durable.run(main(), id="r"), send(durable))
    assert caplog.messages == ["the run 'r' has ended without receiving [\"signal 'late'\"]"]


@pytest.mark.search
async def test_cancelling_a_wide_run_takes_linear_time(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    width = 100
    awaited = list[Any]()
    wait = asyncio.wait

    def counting(futures: Any) -> Any:
        awaited.extend(futures)
        return wait(futures)

    branch = free_call(slow, "", DAY).on_interrupt(free_call(str))
    main = as_main(traverse(range(width), lambda _: branch))
    async with process(main, path=tmp_path / "shop.db") as durable:
        await durable.start(main(), id="r")
        monkeypatch.setattr(asyncio, "wait", counting)
        await durable.cancel("r")
        with pytest.raises(RunCancelled):
            await durable.run(main(), id="r")
    assert len(awaited) < 5 * width


@simulated
async def test_entering_resumes_the_runs_after_leaving_was_cancelled() -> None:
    async def slow_to_cancel() -> None:
        try:
            await asyncio.sleep(9)
        finally:
            await asyncio.sleep(5)

    main = as_main(free_call(slow_to_cancel))
    async with ActorSystem() as system:
        durable = Durable(system, "shop.db", [main])
        with suppress(TimeoutError):  # which comes while the step ends
            async with asyncio.timeout(3), durable:
                await durable.start(main(), id="r")
                await asyncio.sleep(1)
        async with durable:
            await durable.run(main(), id="r")


@pytest.mark.search
@simulated
async def test_a_second_durable_does_not_move_the_actors_of_a_system_with_a_store() -> None:
    main = as_main(free_ask(BOOK, Note("a")))
    for count in (1, 2):
        async with ActorSystem(store="shop.db") as system:
            first = Durable(system, "shop.db", [main], actors=[Book])
            second = Durable(system, f"other-{count}.db", [])
            async with first, second:
                assert await first.run(main(), id=str(count)) == count


@pytest.mark.search
@simulated
async def test_open_durables_have_one_store_until_the_last_is_left() -> None:
    main = as_main(free_ask(BOOK, Note("a")))
    async with ActorSystem() as system, AsyncExitStack() as first:
        await first.enter_async_context(Durable(system, "first.db", [], store="shop.db"))
        with pytest.raises(ValueError, match="give both the same store="):
            await first.enter_async_context(Durable(system, "b.db", [], store="other.db"))
        async with Durable(system, "b.db", [main], actors=[Book], store="shop.db") as second:
            await first.aclose()
            assert await second.run(main(), id="r") == 1


@pytest.mark.search
async def test_terminate_ends_a_run_whose_log_has_a_gap(tmp_path: Path) -> None:
    path = tmp_path / "shop.db"
    body = free_call(str).then(free_call(int)).then(free_wait_for_signal("s"))
    main = as_main(body)
    async with process(main, path=path) as durable:
        await durable.start(main(), id="r")
        while "signal 's'" not in (await durable.status("r")).waits:  # noqa: ASYNC110
            await asyncio.sleep(0.001)
    with closing(sqlite3.connect(path)) as db, db:
        db.execute("DELETE FROM events WHERE n = 1")
    async with process(main, path=path) as durable:
        with pytest.raises(RunStuck):
            await durable.run(main(), id="r")
        assert await durable.terminate("r")
