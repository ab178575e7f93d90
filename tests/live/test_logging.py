"""What goes wrong where nobody waits for a reply is logged, also if nobody has set logging up."""

import asyncio
import logging
import subprocess
import sys
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any

import pytest
from worlds import FakeClockLoop, World

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    SendOptions,
    free_call,
    free_sleep,
    free_tell,
    handler,
)
from effactor.actors import CancellationToken
from effactor.errors import AskTimeout
from effactor_interpreters.runtime.system.actor_system import system_of

PROGRAM = """
import asyncio
from effactor import Actor
from effactor import handler
from effactor import ActorSystem

class Clerk(Actor[str]):
    @handler
    def receive(self, order: str) -> None:
        raise ValueError("cannot read " + order)

async def main():
    async with ActorSystem("shop") as system:
        clerk = await system.spawn(Clerk, "clerk")
        await clerk.tell("order 1")
        await clerk.stop()
        await clerk.join()
        for _ in range(3):
            await clerk.tell("too late")

asyncio.run(main())
"""


@pytest.mark.process
def test_whoever_sets_no_logging_up_sees_failures_and_lost_messages_on_stderr() -> None:
    command = [sys.executable, "-c", PROGRAM]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0
    assert "Traceback" in done.stderr
    assert "ValueError: cannot read order 1" in done.stderr
    assert done.stderr.count("unhandled message <str>: the actor stopped") == 1
    assert (
        "/shop/clerk: 3 unhandled messages in total (the actor has stopped or never existed)"
        in done.stderr
    )


def test_messages_to_many_lost_actors_are_counted_together(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def main() -> None:
        async with ActorSystem("shop") as system:
            for name in [*range(103), 0]:
                await system.run_free(free_tell(ActorRef.at(f"/{name}"), "hello"))

    with caplog.at_level(logging.WARNING):
        asyncio.run(main())
    assert len(caplog.records) == 103  # the first of 100 actors and of the rest, and two totals
    why = "(the actor has stopped or never existed)"
    assert [record.getMessage() for record in caplog.records[-2:]] == [
        f"/shop/0: 2 unhandled messages in total {why}",
        f"other actors: 3 unhandled messages in total {why}",
    ]


def test_each_hour_logs_dead_letters_anew_and_has_its_own_bound(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    async def stopped(system: ActorSystem, name: str) -> ActorRef[str]:
        ref = await system.spawn(Late, name)
        await ref.stop()
        await ref.join()
        return ref

    async def main(system: ActorSystem) -> list[list[str]]:
        billing = await stopped(system, "billing")
        hours: list[list[str]] = []
        for hour in range(3):
            caplog.clear()
            await billing.tell("hello")
            for number in range(110):
                await (await stopped(system, f"{hour}-{number}")).tell("hello")
            await asyncio.sleep(3500)
            await billing.tell("hello")  # within the hour
            await asyncio.sleep(200)
            hours.append(caplog.messages)
        return hours

    first, *later = world.run(main)
    assert len(first) == 101
    why = "(the actor has stopped or never existed)"
    for lines in later:
        assert lines[0] == f"/sim/billing: 2 unhandled messages in total {why}"
        assert lines[1] == f"other actors: 11 unhandled messages in total {why}"
        assert lines[2].startswith("/sim/billing: unhandled message <str>")
        assert len(lines) == 103


class Late(Actor[str]):
    """Fails after a while."""

    async def on_receive(self, message: str) -> None:
        await asyncio.sleep(2)
        raise ConnectionError(message)


async def _timed_out(ref: ActorRef[str]) -> None:
    with pytest.raises(AskTimeout):
        await ref.ask("out of reach", timeout=1)


async def _cancelled(ref: ActorRef[str]) -> None:
    asking = asyncio.ensure_future(ref.ask("out of reach"))
    await asyncio.sleep(1)
    asking.cancel()
    with pytest.raises(asyncio.CancelledError):
        await asking


async def _told(ref: ActorRef[str]) -> None:
    await ref.tell("out of reach")


@pytest.mark.parametrize("settings", [{}, {"concurrency": 2}], ids=["plain", "overlapping"])
@pytest.mark.parametrize("leave", [_timed_out, _cancelled, _told])
def test_a_failure_that_no_asker_hears_is_an_error(
    leave: Callable[[ActorRef[str]], Awaitable[None]],
    settings: dict[str, Any],
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def main() -> None:
        async with ActorSystem("shop") as system:
            ref = await system.spawn(Late, "late", **settings)
            await leave(ref)
            await asyncio.sleep(3)

    with caplog.at_level(logging.ERROR), asyncio.Runner(loop_factory=FakeClockLoop) as runner:
        runner.run(main())
    [record] = caplog.records
    # Only for a queued message does the supervisor decide before the error is logged.
    restarts = ", and restarts" if leave is _told and not settings else ""
    assert record.getMessage() == f"/shop/late failed while handling <str>{restarts}"
    assert record.exc_info is not None
    assert isinstance(record.exc_info[1], ConnectionError)


def test_a_failure_that_its_asker_hears_is_not_logged(caplog: pytest.LogCaptureFixture) -> None:
    async def main() -> None:
        async with ActorSystem("shop") as system:
            ref = await system.spawn(Late)
            with pytest.raises(ConnectionError):
                await ref.ask("out of reach", options=SendOptions(cancellation=CancellationToken()))

    with caplog.at_level(logging.ERROR), asyncio.Runner(loop_factory=FakeClockLoop) as runner:
        runner.run(main())
    assert caplog.records == []


@dataclass(frozen=True)
class Scan:
    image: bytes
    card: str = field(default="4000", repr=False)


class Scanner(Actor[Any]):
    @handler(Scan)
    def scan(self, message: Scan) -> Any:
        raise ValueError("no image")


@pytest.mark.search
def test_no_log_line_holds_a_whole_message_or_what_its_class_hides(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def main() -> None:
        async with ActorSystem("shop") as system:
            ref = await system.spawn(Scanner)
            for message in (Scan(bytes(1_000_000)), [Scan(b"")] * 100_000):
                await ref.tell(message)
            await ref.stop()
            await ref.join()
            await ref.tell(Scan(bytes(1_000_000)))

    with caplog.at_level(logging.DEBUG):
        asyncio.run(main())
    texts = [record.getMessage() for record in caplog.records]
    assert sum("Scan(" in text for text in texts) >= 3
    assert max(map(len, texts)) < 1_000
    assert "4000" not in "".join(texts)


class Clock:
    """A clock that only handlers move."""

    now = 0.0

    def __call__(self) -> float:
        return self.now


@pytest.mark.parametrize("by", ["slow", "debug", "neither"])
def test_a_handler_that_holds_the_event_loop_is_named(
    by: str, caplog: pytest.LogCaptureFixture
) -> None:
    clock = Clock()

    class Sums(Actor[int]):
        async def on_receive(self, message: int) -> None:
            clock.now += message / 10

    class Report(Actor[str]):
        @handler
        async def write(self, message: str) -> None:
            await asyncio.sleep(0)
            await self.context.system.ask("/sums", len(message))
            clock.now += 0.16

    async def main() -> None:
        loop = asyncio.get_running_loop()
        loop.set_debug(by == "debug")
        loop.slow_callback_duration = 0.15
        async with ActorSystem("shop", slow=0.15 if by == "slow" else None) as system:
            world: Any = system_of(system).world
            world.clock = clock
            await system.spawn(Sums, "sums")
            report = await system.spawn(Report, "report")
            for text in ("a", "bcd"):
                await report.ask(text)
        loop.set_debug(False)

    with asyncio.Runner(loop_factory=FakeClockLoop) as runner:
        runner.run(main())
    lines = [r.getMessage() for r in caplog.records if r.name == "effactor.actor"]
    if by == "neither":
        assert not lines
        return
    # Each for its own time: the first ask of /sums is quick, the second is not.
    assert [line.partition(" in ")[0] for line in lines] == [
        "/shop/report blocked the event loop for 0.16 s",
        "/shop/sums blocked the event loop for 0.3 s",
        "/shop/report blocked the event loop for 0.16 s",
    ]
    assert "Report.write while handling str" in lines[0]


def test_so_are_programs_and_actors_for_one_message(caplog: pytest.LogCaptureFixture) -> None:
    clock = Clock()

    class Sums(Actor[int | str]):
        @handler
        def add(self, message: int) -> Any:
            def work(_: object) -> None:
                clock.now += message

            return free_sleep(0).map(work)

        @handler
        def measure(self, message: str) -> None:
            clock.now += len(message)

    class Report(Actor[str]):
        @handler
        async def write(self, message: str) -> None:
            await self.ask(Sums, message)
            await self.ask(Sums, len(message))

    async def main() -> None:
        async with ActorSystem("shop", slow=0.5) as system:
            world: Any = system_of(system).world
            world.clock = clock
            await (await system.spawn(Report, "report")).ask("abc")

    asyncio.run(main())
    assert [record.getMessage().partition("; ")[0] for record in caplog.records] == [
        f"/shop/report/Sums#{n} blocked the event loop for 3 s in {Sums.__qualname__}.{what}"
        for n, what in ((1, "measure while handling str"), (2, "add while handling int"))
    ]


async def test_an_exception_that_a_cancellation_overtakes_is_logged(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def fail_as_the_run_is_cancelled() -> None:
        await asyncio.sleep(0)
        run.cancel()
        raise ConnectionError

    async with ActorSystem() as live:
        run = asyncio.create_task(live.run_free(free_call(fail_as_the_run_is_cancelled)))
        await asyncio.wait([run])

    assert run.cancelled()
    assert "an exception was replaced by an interrupt" in caplog.text
    assert "\nConnectionError\n" in caplog.text


@pytest.mark.parametrize("turns", range(5))
async def test_a_cancellation_that_another_overtakes_is_not_logged(
    caplog: pytest.LogCaptureFixture, turns: int
) -> None:
    may_stop = asyncio.Event()
    is_waiting = asyncio.Event()

    async def stop_itself() -> None:
        is_waiting.set()
        await may_stop.wait()
        raise asyncio.CancelledError  # as a checkpoint does when its worker has lost the lease

    async with ActorSystem() as live:
        run = asyncio.create_task(live.run_free(free_call(stop_itself).exit()))
        await is_waiting.wait()
        may_stop.set()
        for _ in range(turns):
            await asyncio.sleep(0)
        run.cancel()
        await asyncio.wait([run])

    assert not caplog.records
