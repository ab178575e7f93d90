"""Whatever the order: one agent for an id, nothing lost or handled twice, and every call ends."""

import asyncio
from typing import Any

import pytest
from compat.autogen.agents import ONE, Note, Quick, Recorder, engine_with
from effort import SEED, scaled

from effactor.compat.autogen import LocalAgentEngine, MessageChannel, TopicSubscription
from effactor.errors import ActorStopped
from effactor.interpreters import explore

pytestmark = pytest.mark.search


@pytest.mark.parametrize("kind", [Quick, Recorder])
def test_in_each_order_messages_are_handled_once_or_refused(kind: type[Quick]) -> None:
    async def scenario() -> None:
        seen: list[Any] = []
        built = 0

        async def build() -> Quick:
            nonlocal built
            built += 1
            await asyncio.sleep(0)
            return kind(seen)

        async def send(text: str) -> str | None:
            try:
                reply: str = await engine.send_message(Note(text), ONE)
            except ActorStopped:
                return None
            return reply.lower()

        engine = LocalAgentEngine()
        await kind.register(engine, "one", build if kind is Recorder else lambda: kind(seen))
        await engine.subscribe(TopicSubscription("news", "one"))
        texts = ("early", "a", "b", "c")
        asks = [asyncio.create_task(send(texts[0]))]
        engine.start()
        asks += [asyncio.create_task(send(text)) for text in texts[1:]]
        for text in ("first", "second"):
            await engine.publish_message(Note(text), MessageChannel("news", "default"))
        await engine.stop_when_idle()
        engine.start()
        replies = await asyncio.gather(*asks)
        await engine.stop()
        handled = [text for *_, text in seen]
        assert len(set(handled)) == len(handled)
        assert replies == [text if text in handled else None for text in texts]
        assert [text for text in handled if text not in texts] == ["first", "second"]
        assert built <= 1

    verdict = explore(scenario, scaled(200), seed=SEED)
    assert verdict.ok, verdict


@pytest.mark.parametrize("starts", [False, True])
def test_every_send_beside_a_close_ends(starts: bool) -> None:
    async def scenario() -> None:
        engine = await engine_with([], "one")
        if starts:
            engine.start()
        sends = [asyncio.create_task(engine.send_message(Note("a"), ONE)) for _ in range(3)]
        await engine.close()
        for reply in await asyncio.gather(*sends, return_exceptions=True):
            assert reply == "A" or isinstance(reply, ActorStopped)

    verdict = explore(scenario, schedules=100)
    assert verdict.ok, verdict
