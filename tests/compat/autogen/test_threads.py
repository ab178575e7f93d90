"""The engine and other threads."""

import asyncio
from typing import Any

import pytest
from compat.autogen.agents import ONE, Note, engine_with

from effactor.compat.autogen import MessageChannel


def test_an_engine_belongs_to_the_loop_in_which_it_starts() -> None:
    async def main() -> None:
        seen: list[Any] = []
        engine = await engine_with(seen, "one")
        engine.start()
        loop = asyncio.get_running_loop()

        def elsewhere() -> str:
            for call in (
                lambda: engine.send_message(Note("a"), ONE),
                lambda: engine.publish_message(Note("a"), MessageChannel("one:", "k")),
            ):
                with pytest.raises(RuntimeError, match=r"asyncio\.run_coroutine_threadsafe"):
                    asyncio.run(call())
            sent = engine.send_message(Note("b"), ONE)
            reply: str = asyncio.run_coroutine_threadsafe(sent, loop).result()
            return reply

        assert await asyncio.to_thread(elsewhere) == "B"
        assert await engine.send_message(Note("c"), ONE) == "C"
        await engine.stop()
        assert [text for *_, text in seen] == ["b", "c"]

    asyncio.run(main())
