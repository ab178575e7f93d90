"""The simulator tries the orders in which a blocking actor passes a thread's callback."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from effactor import Actor, SendOptions, handler
from effactor.interpreters import Simulation, explore

pytestmark = pytest.mark.search


class Stage:
    """A blocking actor that logs texts, calls functions, and logs bytes on the event loop."""

    def __init__(self, sim: Simulation) -> None:
        self.system = sim.system
        self.loop = asyncio.get_running_loop()
        self.log: list[str] = []
        self.ref: Any = None

    def call_back(self) -> None:
        self.loop.call_soon_threadsafe(self.log.append, "callback")


class Logger(Actor[Any], dispatcher="thread"):
    def __init__(self, stage: Stage) -> None:
        self.stage = stage

    @handler
    def text(self, text: str) -> None:
        self.stage.log.append(text)

    @handler
    def call_back(self, _message: int) -> None:
        self.stage.call_back()

    @handler
    async def on_loop(self, text: bytes) -> None:
        self.stage.log.append(text.decode())


def orders(play: Callable[[Stage], Awaitable[object]]) -> set[str]:
    """Return the logs that a search finds, which must not depend on its `order`."""
    seen = orders_with("any", play)
    assert orders_with("asyncio", play) == seen
    return seen


def orders_with(order: Any, play: Callable[[Stage], Awaitable[object]]) -> set[str]:
    seen: set[str] = set()

    async def scenario(sim: Simulation) -> None:
        stage = Stage(sim)
        stage.ref = await sim.system.spawn(lambda: Logger(stage))
        await play(stage)
        await asyncio.sleep(1)
        seen.add(" ".join(stage.log))

    verdict = explore(scenario, 150, order=order)
    assert verdict.ok, verdict
    return seen


def in_thread(function: Callable[[Stage], object]) -> set[str]:
    return orders(lambda stage: asyncio.to_thread(function, stage))


@pytest.mark.parametrize(
    ("ask", "may_pass"),
    [
        (lambda stage: stage.ref.ask_threadsafe("ask").result(), True),
        (lambda stage: stage.system.block_on(stage.ref.ask("ask")), True),
        (lambda stage: stage.ref.ask_threadsafe("ask", timeout=5).result(), False),
        (lambda stage: stage.ref.ask_threadsafe(b"ask").result(), False),
    ],
)
def test_only_a_simple_ask_passes_a_callback(ask: Any, may_pass: bool) -> None:
    def send(stage: Stage) -> None:
        stage.call_back()
        ask(stage)
        stage.log.append("reply")

    passing = {"ask callback reply", "ask reply callback"} if may_pass else set()
    assert in_thread(send) == {"callback ask reply", *passing}


def test_tells_keep_their_order_around_a_callback_that_tells() -> None:
    def send(stage: Stage) -> None:
        stage.loop.call_soon_threadsafe(stage.ref.tell_nowait, "callback")
        stage.ref.tell_threadsafe("1")
        stage.ref.tell_threadsafe("2", options=SendOptions())
        stage.ref.tell_threadsafe("3")

    assert in_thread(send) == {"callback 1 2 3", "1 callback 2 3"}


@pytest.mark.parametrize(
    ("ask", "may_pass"),
    [
        (lambda stage: stage.ref.ask_threadsafe(0).result(), True),
        (lambda stage: stage.system.block_on(stage.ref.ask(0)), True),
        (lambda stage: stage.system.block_on(stage.ref.ask(0, timeout=5)), False),
    ],
)
def test_a_reply_to_a_thread_passes_the_callback_of_its_handler(ask: Any, may_pass: bool) -> None:
    def send(stage: Stage) -> None:
        ask(stage)
        stage.log.append("reply")

    passing = {"reply callback"} if may_pass else set()
    assert in_thread(send) == {"callback reply", *passing}


def test_the_next_message_passes_a_callback_although_block_on_has_asked() -> None:
    def send(stage: Stage) -> None:
        stage.system.block_on(stage.ref.ask(0))
        stage.system.block_on(stage.ref.ask("next"))

    assert in_thread(send) == {"callback next", "next callback"}


def test_a_reply_to_a_task_stays_behind_the_callback_of_its_handler() -> None:
    async def send(stage: Stage) -> None:
        await stage.ref.ask(0)
        stage.log.append("reply")

    assert orders(send) == {"callback reply"}


@pytest.mark.parametrize(("message", "passing"), [("next", {"next callback"}), (b"next", set())])
def test_only_a_def_handler_passes_the_callback_of_an_earlier_one(
    message: object, passing: set[str]
) -> None:
    async def send(stage: Stage) -> None:
        await stage.ref.tell(0)
        await stage.ref.tell(message)

    assert orders(send) == {"callback next", *passing}


@pytest.mark.parametrize("order", ["any", "asyncio"])
def test_a_ready_task_can_send_before_the_message_of_a_thread_reaches_the_loop(order):
    histories = set()

    async def scenario(sim):
        history = []

        class Listener(Actor[str]):
            def on_receive(self, message):
                history.append(f"got {message}")

        def send_from_thread():
            ref.tell_threadsafe("thread")
            history.append("the thread has sent")

        ref = await sim.system.spawn(Listener)
        sending = asyncio.get_running_loop().run_in_executor(None, send_from_thread)
        await asyncio.sleep(0)
        history.append("the task sends")
        await ref.tell("task")
        await sending
        await asyncio.sleep(1)
        histories.add(tuple(history))

    assert explore(scenario, order=order, strategy="exhaustive").ok
    assert ("the thread has sent", "the task sends", "got task", "got thread") in histories
