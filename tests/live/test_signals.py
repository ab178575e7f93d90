"""`system.serve()`: a service ends in order when its process is asked to end."""

import asyncio
import signal
import threading
from typing import Any

import pytest
from worlds import FakeClockLoop

from effactor import Actor, ActorSystem, handler
from effactor.errors import ActorStopped, EscapedEffect
from effactor.interpreters import simulate

log: list[str] = []


class Clerk(Actor[str]):
    """Takes a while for each message."""

    @handler
    async def work(self, message: str) -> None:
        log.append(f"began {message}")
        await asyncio.sleep(1)
        log.append(f"ended {message}")

    def on_stopped(self) -> None:
        log.append("stopped")


def serve(*signals: signal.Signals, timeout: float | None = 10.0) -> list[str]:
    """Serve with two messages to handle, and let the signals come one after the other."""

    async def main() -> None:
        log.clear()
        async with ActorSystem() as system:
            clerk = await system.spawn(Clerk)
            for message in "ab":
                await clerk.tell(message)
            loop = asyncio.get_running_loop()
            for n, signal_number in enumerate(signals):
                loop.call_later(0.1 * (n + 1), signal.raise_signal, signal_number)
            await system.serve(timeout=timeout)
            log.append("served")
            with pytest.raises(ActorStopped):
                await clerk.ask("late")

    before = [signal.getsignal(number) for number in (signal.SIGTERM, signal.SIGINT)]
    with asyncio.Runner(loop_factory=FakeClockLoop) as runner:
        runner.run(main())
    assert [signal.getsignal(number) for number in (signal.SIGTERM, signal.SIGINT)] == before
    return log


@pytest.mark.parametrize("name", ["SIGTERM", "SIGINT"])
def test_a_signal_lets_the_actors_finish(name: str) -> None:
    assert serve(signal.Signals[name]) == [
        *("began a", "ended a", "began b", "ended b"),
        *("stopped", "served"),
    ]


def test_a_second_signal_stops_the_system_at_once() -> None:
    assert serve(signal.SIGTERM, signal.SIGINT) == ["began a", "stopped", "served"]


def test_the_deadline_counts_from_the_signal() -> None:
    assert serve(signal.SIGTERM, timeout=1.5) == [
        *("began a", "ended a", "began b"),
        *("stopped", "served"),
    ]


def test_it_returns_when_somebody_else_has_shut_down() -> None:
    async def main() -> None:
        async with ActorSystem() as system:
            serving = asyncio.ensure_future(system.serve())
            await asyncio.sleep(0)
            await system.shutdown()
            await serving

    asyncio.run(main())


def test_a_signal_ends_all_systems_that_serve() -> None:
    async def main() -> None:
        async with ActorSystem() as one, ActorSystem() as other:
            served = [asyncio.ensure_future(system.serve()) for system in (one, other)]
            await asyncio.sleep(0)
            await (await other.spawn(Clerk)).tell("a")  # so the first to serve ends first
            signal.raise_signal(signal.SIGTERM)
            await asyncio.gather(*served)

    before = signal.getsignal(signal.SIGTERM)
    with asyncio.Runner(loop_factory=FakeClockLoop) as runner:
        runner.run(main())
    assert signal.getsignal(signal.SIGTERM) == before


def test_where_no_signal_comes_it_says_what_to_do() -> None:
    async def elsewhere() -> None:
        async with ActorSystem() as system:
            with pytest.raises(RuntimeError, match=r"only the main thread receives .*block_on"):
                await system.serve()

    thread = threading.Thread(target=lambda: asyncio.run(elsewhere()))
    thread.start()
    thread.join()

    async def simulated(sim: Any) -> None:
        await sim.system.serve()

    assert isinstance(simulate(simulated).error, EscapedEffect)


def test_an_actor_whose_handler_hangs_in_a_thread_gets_its_on_stopped() -> None:
    release = threading.Event()

    class Blocked(Actor[str], dispatcher="thread"):
        @handler
        def block(self, _: str) -> None:
            release.wait()

        def on_stopped(self) -> None:
            log.append("stopped")

    async def main() -> None:
        log.clear()
        async with ActorSystem() as system:
            await (await system.spawn(Blocked)).tell("blocks")
            await asyncio.sleep(0)
            await system.shutdown(timeout=0)
        assert log == ["stopped"]
        release.set()

    asyncio.run(main())
