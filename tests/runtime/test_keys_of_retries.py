"""The key that the attempts of a `retry` share is drawn on first use, and every reader sees it."""

import asyncio
from collections.abc import Callable
from contextvars import Context, copy_context
from typing import Any
from unittest import mock
from uuid import uuid4

import pytest
from worlds import Live

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    MemoryMailbox,
    SendOptions,
    fail,
    free_ask,
    free_call,
    free_sleep,
    gather,
)
from effactor._steps.keys import LazyKey
from effactor.actors import Middleware, MiddlewareContext, Next, stash
from effactor.events import Sent
from effactor.interpreters import Simulation, simulate
from effactor.programs import checkpoint, step_key
from effactor_interpreters.live import world as live_world

SETTINGS: dict[str, dict[str, Any]] = {
    "plain": {},
    "bounded": {"mailbox": MemoryMailbox(50)},
    "concurrent": {"concurrency": 2},
    "with middleware": {"middlewares": [Middleware()]},
}


class Worker(Actor[str]):
    """Keeps the context variables of each handler, so that a test can read its key later."""

    def __init__(self, contexts: list[Context]) -> None:
        self.contexts = contexts

    async def on_receive(self, message: str) -> None:
        self.contexts.append(copy_context())
        if message == "slow at first" and len(self.contexts) < 3:
            await asyncio.sleep(1.25)


class Reader(Actor[str]):
    def on_receive(self, message: str) -> Any:
        return getattr(self.context.message, message)


async def spawn_worker(system: ActorSystem, contexts: list[Context], **how: Any) -> ActorRef[str]:
    return await system.spawn(lambda: Worker(contexts), **how)


def keys_in(contexts: list[Context]) -> list[str]:
    """Read the keys after their steps have ended, the last one first."""
    return [context.run(step_key) for context in reversed(contexts)]


@pytest.mark.parametrize("settings", SETTINGS.values(), ids=SETTINGS)
async def test_all_attempts_of_an_ask_have_one_key_even_if_it_is_read_late(
    system: ActorSystem, settings: dict[str, Any]
) -> None:
    contexts: list[Context] = []
    ref = await spawn_worker(system, contexts, **settings)
    await system.run_free(free_ask(ref, "slow at first", timeout=1).retry(2))
    assert len(contexts) == 3
    assert len(set(keys_in(contexts))) == 1


async def test_a_late_reader_sees_its_own_key_after_a_reply_was_rejected(
    system: ActorSystem,
) -> None:
    contexts: list[Context] = []
    ref = await spawn_worker(system, contexts)
    await system.run_free(free_ask(ref, "poll").then(fail("not yet")).retry(2).attempt())
    keys = keys_in(contexts)
    assert len(set(keys)) == 3
    assert keys_in(contexts) == keys


async def test_all_attempts_of_a_call_have_one_key(system: ActorSystem) -> None:
    keys: list[str] = []

    def refuse() -> None:
        keys.append(step_key())
        raise ConnectionError

    await system.run_free(free_call(refuse).refine(ConnectionError).retry(2).attempt())
    first, second, third = keys
    assert isinstance(first, str)
    assert first == second == third


async def test_the_next_message_does_not_get_the_key(system: ActorSystem) -> None:
    contexts: list[Context] = []
    ref = await spawn_worker(system, contexts)
    await system.run_free(free_ask(ref, "first").retry(1))
    await ref.ask("second")
    assert len(set(keys_in(contexts))) == 2


@pytest.mark.parametrize("options", [None, SendOptions(priority=1)])
async def test_listeners_and_the_handler_see_the_same_id(
    system: ActorSystem, options: SendOptions | None
) -> None:
    ids: list[str] = []
    contexts: list[Context] = []
    ref = await spawn_worker(system, contexts)
    system.events.subscribe(lambda sent: ids.append(sent.envelope.id), Sent)
    await system.run_free(free_ask(ref, "work", options=options).retry(1))
    assert ids == keys_in(contexts)


async def test_an_id_in_the_options_wins(system: ActorSystem) -> None:
    ref = await system.spawn(Reader)
    ask = free_ask(ref, "id", options=SendOptions(id="mine"))
    assert await system.run_free(ask.retry(1)) == "mine"


async def test_the_key_is_the_correlation_id_of_what_the_handler_sends(system: ActorSystem) -> None:
    reader = await system.spawn(Reader)

    class Forwarder(Actor[str]):
        async def on_receive(self, message: str) -> tuple[str, str]:
            return await reader.ask(message), step_key()

    ref = await system.spawn(Forwarder)
    correlation_id, key = await system.run_free(free_ask(ref, "correlation_id").retry(1))
    assert correlation_id == key


async def test_a_stashed_message_keeps_its_key(system: ActorSystem) -> None:
    contexts: list[Context] = []

    class Stashing(Actor[str]):
        def on_receive(self, message: str) -> Any:
            if message == "unstash":
                return self.context.unstash_all()
            contexts.append(copy_context())
            return stash() if len(contexts) == 1 else None

    ref = await system.spawn(Stashing)
    unstash = free_sleep(1).then(free_ask(ref, "unstash"))
    await system.run_free(gather([free_ask(ref, "work").retry(1), unstash]))
    first, second = keys_in(contexts)
    assert first == second


async def test_a_checkpoint_keeps_its_key_if_middleware_repeats_a_failed_handler(
    system: ActorSystem,
) -> None:
    keys: list[str] = []

    class Again(Middleware):
        async def on_receive(self, ctx: MiddlewareContext, message: Any, next_fn: Next) -> Any:
            try:
                return await next_fn(ctx, message)
            except ConnectionError:
                return await next_fn(ctx, message)

    class Charging(Actor[str]):
        async def on_receive(self, message: str) -> None:
            keys.append(await checkpoint(message, step_key))
            if len(keys) == 1:
                raise ConnectionError

    ref = await system.spawn(Charging, middlewares=[Again()])
    await system.run_free(free_ask(ref, "charge").retry(1))
    first, second = keys
    assert first == second


def test_a_key_is_drawn_only_when_it_is_first_read() -> None:
    async def body(system: ActorSystem) -> None:
        contexts: list[Context] = []
        ref = await spawn_worker(system, contexts)
        with mock.patch.object(live_world, "uuid4", wraps=uuid4) as draw:
            await system.run_free(free_ask(ref, "work").retry(1))
            await system.run_free(free_call(int).retry(1))
            assert draw.call_count == 0
            keys_in(contexts * 2)
            assert draw.call_count == 1
            await system.run_free(free_call(lambda: (step_key(), step_key())).retry(1))
            assert draw.call_count == 2

    Live().run(body)


def test_a_reader_that_is_overtaken_while_it_draws_gets_the_other_readers_key() -> None:
    texts = ["quick", "slow"]
    seen: list[str] = []

    def draw() -> str:
        text = texts.pop()
        if texts:
            seen.append(str(key))  # as another thread may do at this moment
        return text

    key = LazyKey(draw)
    seen.append(str(key))
    assert seen == ["quick", "quick"]


def test_in_a_simulation_reading_a_key_does_not_change_later_ids() -> None:
    def later_id(function: Callable[[], str]) -> str:
        async def scenario(sim: Simulation) -> str:
            await sim.system.run_free(free_call(function).retry(1))
            reader = await sim.system.spawn(Reader)
            return str(await reader.ask("id"))

        drawn = simulate(scenario).value
        assert drawn is not None
        return drawn

    assert later_id(step_key) == later_id(str)


class Keys(Actor[str]):
    def on_receive(self, message: str) -> tuple[str, str]:
        return self.context.message.id, step_key()


def test_a_handler_on_a_host_has_the_key_of_the_ask() -> None:
    async def scenario(sim: Simulation) -> None:
        ref = await sim.system.spawn(Keys, dispatcher="process")
        message_id, key = await sim.system.run_free(free_ask(ref, "work").retry(1))
        assert key == message_id

    assert simulate(scenario).error is None


@pytest.mark.parametrize("waits", [False, True])
async def test_a_task_loses_the_key_when_its_step_ends(system: ActorSystem, waits: bool) -> None:
    """A client may start its worker on first use, and that worker then serves later steps."""
    has_request = asyncio.Event()
    workers: list[asyncio.Task[str]] = []

    async def serve() -> str:
        await has_request.wait()
        return step_key()

    def start_worker() -> object:
        workers.append(asyncio.create_task(serve()))
        return asyncio.sleep(0) if waits else None

    async def use_worker() -> str:
        has_request.set()
        return await workers[0]

    with pytest.raises(RuntimeError, match="has outlived the step"):
        await system.run_free(free_call(start_worker).then(free_call(use_worker)))
