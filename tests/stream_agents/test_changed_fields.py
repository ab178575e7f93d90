"""`App(renames=)` changes the fields of events and of the values of tables."""

from collections.abc import AsyncIterator
from typing import Any

import pytest
from class_versions import NEW_ORDER, OLD_ORDER, RENAMES, deployed
from kafka_servers import new_name
from waiting import until

from effactor.brokers import MemoryBroker
from effactor.errors import Undecodable
from effactor.stream_agents import App
from effactor.stream_agents._tables.values import ValueCodec
from effactor.topics import Codec
from effactor_interpreters.storage.values import Values


@pytest.fixture(params=["memory", pytest.param("kafka", marks=pytest.mark.process)])
def broker(request: pytest.FixtureRequest) -> Any:
    if request.param == "memory":
        return MemoryBroker(encode=True)
    return request.getfixturevalue("kafka_server").url


def shop(name: str, broker: Any, cls: Any, renames: Any, kept: list[Any]) -> Any:
    """Return an app that appends each order to a list in a table, and its agent."""
    app = App(name, broker=broker, renames=renames)
    orders = app.topic(name, value_type=cls, partitions=1)
    table = app.Table("orders", default=list, type=list[cls], partitions=1)

    @app.agent(orders, name=f"{name}-keep")
    async def keep(stream: Any) -> AsyncIterator[None]:
        async for order in stream:
            table["all"] = [*table["all"], order]
            kept[:] = table["all"]
            yield None

    return app, keep


async def test_a_table_and_its_events_change_their_fields(broker: Any) -> None:
    name = new_name()
    kept: list[Any] = []
    with deployed(OLD_ORDER) as old:
        app, keep = shop(name, broker, old.Order, None, kept)
        async with app:
            await keep.ask(old.Order("ada", 5, "gift"), key="all")
        sender = App(f"{name}-sender", broker=broker)
        async with sender:
            orders = sender.topic(name, value_type=old.Order, partitions=1)
            await orders.send(key="all", value=old.Order("bob", 1))
    with deployed(NEW_ORDER) as new:
        app, _ = shop(name, broker, new.Order, RENAMES, kept)
        async with app:
            await until(lambda: len(kept) == 2)
    assert kept == [new.Order("ada", 500), new.Order("bob", 100)]


BOXED = (
    NEW_ORDER
    + """
@dataclass
class Box:
    content: Order
    size: int = 0
"""
)


@pytest.mark.parametrize(
    ("stored", "lost"),
    [
        (b'{"order": {"owner": "ada", "color": "red"}}', "color"),
        (b'{"order": {"owner": "ada"}, "note": "of the box"}', "note"),
    ],
)
def test_a_table_still_keeps_a_field_that_has_no_entry(stored: bytes, lost: str) -> None:
    with deployed(BOXED) as depot:
        renames = Values({**RENAMES, "depot.Box.order": "content"}).renames
        values = ValueCodec("boxes", depot.Box)
        values.include(Codec()._with_renames(renames))
        values.check_replaceable(b'{"order": {"owner": "ada", "note": "gift"}}')
        with pytest.raises(Undecodable, match=f"no field '{lost}', which would be lost"):
            values.check_replaceable(stored)
