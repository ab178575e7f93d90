"""What the page on moving from Faust says to write instead of Faust's names."""

from collections.abc import AsyncIterator
from typing import Any

from waiting import until
from worlds import World

from effactor import ActorSystem
from effactor.stream_agents import App, StreamT


async def test_only_indexing_returns_the_default_of_a_table() -> None:
    app = App("chat")
    blocked = app.Table("blocked", default=list[str])

    @app.agent(name="look_up")
    async def look_up(stream: StreamT[str]) -> AsyncIterator[list[object]]:
        async for user in stream:
            yield [blocked[user], blocked.get(user), blocked.get(user, "nobody")]

    async with look_up.test_context() as agent:
        assert await agent.put("ann", key="ann") == [[], None, "nobody"]


def test_an_event_that_is_sent_on_keeps_its_key_value_and_headers(world: World) -> None:
    async def body(_: ActorSystem) -> list[Any]:
        app = App("mail")
        archive = app.topic("archive")
        received: list[Any] = []

        @app.agent(name="forward")
        async def forward(stream: StreamT[str]) -> AsyncIterator[str]:
            async for event in stream.events():
                await archive.send(key=event.key, value=event.value, headers=event.headers)
                yield "forwarded"

        @app.agent(archive, name="keep")
        async def _keep(stream: StreamT[str]) -> None:
            async for event in stream.events():
                received.append((event.key, event.value, dict(event.headers)))  # noqa: PERF401

        async with app:
            await forward.cast("cast", key="ann", headers={"trace": b"1"})
            await forward.ask("asked", key="ann", headers={"trace": b"2"})
            await until(lambda: len(received) == 2, interval=0.1)
        return received

    assert world.run(body) == [("ann", "cast", {"trace": b"1"}), ("ann", "asked", {"trace": b"2"})]


async def test_map_does_the_work_of_a_processor() -> None:
    app = App("mail")

    @app.agent(name="shout")
    async def shout(stream: StreamT[str]) -> AsyncIterator[str]:
        async for text in stream.map(str.upper):
            yield text

    async with shout.test_context() as agent:
        assert await agent.put("tea") == "TEA"
