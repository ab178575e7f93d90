"""The methods of a stream of events refuse a wrong argument at once, and name it."""

import re
from collections.abc import AsyncIterator, Callable
from typing import Any, Final

import pytest
from waiting import until
from worlds import World, in_one_world

from effactor.stream_agents import App, StreamT
from effactor.topics import topic

pytestmark = in_one_world


async def later(item: object) -> object:
    return item


def back_to_the_source(stream: Any) -> object:
    return stream.through(stream.topic.app.topic("checked")).through(stream.topic)


WRONG: Final[dict[str, Callable[[Any], object]]] = {
    "through: topic must be the result of app.topic.*'other'": lambda s: s.through("other"),
    "through: topic must be the result of app.topic": lambda s: s.through(topic("other", int)),
    "through: topic must be one of this app": lambda s: s.through(App("bank").topic("other")),
    "through: topic must be one that the events have not come": lambda s: s.through(s.topic),
    "through: .* would go round for ever": back_to_the_source,
    "group_by: key must be a plain function": lambda s: s.group_by(later),
    "group_by: key must be the name of a field": lambda s: s.group_by(""),
    "group_by: name must be a string": lambda s: s.group_by(str, name=3),
    "take: number must be": lambda s: s.take(0, 1),
    "take: within must be": lambda s: s.take(1, 0),
    "topic.stream: group must be a name": lambda s: s.topic.stream(group=""),
    "map: function must be a plain function.*body of the loop": lambda s: s.map(later),
    "join: on must be a plain function": lambda s: (s & s.topic.stream()).join(later, within=1),
    "join: time must be a plain function": lambda s: (s & s.topic.stream()).join(
        "id", within=1, time=later
    ),
}


@pytest.mark.parametrize("text", WRONG)
async def test_a_wrong_argument_is_refused_at_once(world: World, text: str) -> None:
    app = App("shop")
    errors: list[Exception] = []

    @app.agent(name="tries")
    async def tries(stream: StreamT[int]) -> None:
        try:
            WRONG[text](stream)
        except (TypeError, ValueError) as error:
            errors.append(error)

    async with app:
        await until(lambda: errors)
    assert re.search(text, str(errors[0]))


async def test_the_keys_of_a_dict_are_not_taken_for_pairs(world: World) -> None:
    app = App("shop")

    @app.agent(name="echo")
    async def echo(stream: StreamT[str]) -> AsyncIterator[str]:
        async for text in stream:
            yield text

    by_key: Any = {"ab": "text"}
    async with app:
        with pytest.raises(TypeError, match="each of items must be a key and a value, got <str>"):
            await echo.kvjoin(by_key)
