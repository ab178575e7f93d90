"""Samples of what a release stores on Kafka and Redis, and a replay token. Only add samples.

Bytes are saved as Latin-1.
"""

import asyncio
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Final
from unittest.mock import Mock

from releases.released_runs import Charge, DeclinedError, Item

from effactor import Actor, actormethod
from effactor.brokers import MemoryBroker
from effactor.interpreters import simulate
from effactor.stream_agents import App, tumbling
from effactor.topics import Codec, topic
from effactor.topics._broker import StoredDeadLetter
from effactor.topics._codecs import TopicEnvelope
from effactor_interpreters.brokers.kafka import records
from effactor_interpreters.brokers.memory_changelog import MemoryChangelog
from effactor_interpreters.redis import encoding
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.choices.script import Deviation, RecordedFault, Script
from effactor_interpreters.simulation.choices.token import Recording

TIME: Final = datetime(2026, 1, 2, tzinfo=UTC)
ITEMS: Final = topic("items", Item)
CODEC: Final = Codec(Charge)
DEAD_LETTER: Final = StoredDeadLetter(
    topic="items",
    partition=0,
    group="shop",
    id="items/0/3",
    reason="no",
    key=7,
    message=ITEMS._encode(Item("tea"))._replace(headers=[]),
    time=TIME,
    entry="items/0/3/shop",
    timestamp=TIME,
)
_FAULT: Final = RecordedFault("drop", "/till", "step", 1, 2, 3, "", -1, 4)
RECORDING: Final = Recording(
    "shop", 7, Conditions("network"), Script((Deviation(1, 2, 3, 4, 5),), (_FAULT,)), 9
)


class Register(Actor):
    @actormethod
    def pay(self, item: Item, *, cents: int = 100) -> int:
        return cents


PAYMENT: Final = Register.pay(Item("tea"), cents=5)
METHOD_CODEC: Final = Codec(Register.pay)


def _as_texts(fields: Iterable[tuple[str, bytes | None]]) -> dict[str, str]:
    return {name: (data or b"").decode("latin-1") for name, data in fields}


def _kafka_samples() -> dict[str, object]:
    ask = TopicEnvelope(
        Item("tea"), correlation_id="c", reply_to="replies", asked_group="shop-till"
    )
    written = {
        "message": records.write(ITEMS, Item("tea"), 7, None),
        "ask": records.write(ITEMS, ask, "k", None),
        "reply": records.write(ITEMS, TopicEnvelope(Item("tea"), correlation_id="c"), "k", None),
        "dead letter": records.write_new_dead_letter(ITEMS, DEAD_LETTER),
    }
    return {
        name: {
            **_as_texts([("key", each.key), ("value", each.value)]),
            "headers": _as_texts(each.all_headers()),
        }
        for name, each in written.items()
    }


def _redis_samples() -> dict[str, object]:
    envelope = Mock(message=Charge(5), id="m", correlation_id="c", time_to_live=9.0, sent_at=TIME)
    envelope.outgoing_headers.return_value = {"tenant": "a"}
    fields = encoding.write_message(envelope, CODEC, "client/1")
    envelope.message = PAYMENT
    of_method = encoding.write_message(envelope, METHOD_CODEC, "client/1")
    return {
        "message": _as_texts((name.decode(), data) for name, data in fields.items()),
        "method": _as_texts((name.decode(), data) for name, data in of_method.items()),
        "error": encoding.write_error(Charge(5), DeclinedError(3), CODEC).decode(),
    }


@dataclass(frozen=True)
class Sale:
    id: str
    at: float


def run_tables(stored: dict[str, Any], topics: Iterable[str]) -> list[object]:
    """Restore an app from *stored*, send a sale to each topic, and save the app there again.

    Returns:
        What the agents have seen.
    """
    seen: list[object] = []

    async def scenario() -> None:
        broker = MemoryBroker()
        changelogs: dict[str, MemoryChangelog] = vars(broker._backend)["_changelogs"]
        for name, entries in stored.items():
            changelogs[name] = MemoryChangelog(1)
            for key, text in entries.items():
                if not key.startswith("#offsets"):  # the new broker's topics begin at 0
                    changelogs[name].put(0, key, text.encode("latin-1"))
        app = App("shop", broker=broker)
        sources = {
            name: app.topic(name, value_type=Sale, partitions=1)
            for name in ("sales", "orders", "payments")
        }
        tables: list[Any] = [
            app.Table("plain", default=int),
            app.Table("expiring", default=int, expires=600),
            app.Table("minutes", default=int, windows=tumbling(60, time="at")),
        ]

        async def count(sales: Any) -> None:
            async for sale in sales:
                for table in tables:
                    table[sale.id] += 1
                    value = table[sale.id]
                    seen.append(value if isinstance(value, int) else dict(value.items()))

        async def match(orders: Any) -> None:
            both = orders & sources["payments"].stream()
            async for pair in both.join("id", within=60, time="at"):
                seen.append(tuple(pair))  # noqa: PERF401 - the stream never ends

        app.agent(sources["sales"], name="count")(count)
        app.agent(sources["orders"], name="match")(match)
        try:
            async with app:
                for name in topics:
                    await sources[name].send(key="tea", value=Sale("tea", 1))
                    await asyncio.sleep(5)
        finally:
            for name, changelog in changelogs.items():
                stored[name] = _as_texts(changelog.page(0).entries.items())

    ended = simulate(scenario, 0, jitter=0)
    if ended.error is not None:
        raise ended.error
    return seen


def samples() -> dict[str, Any]:
    changelogs: dict[str, Any] = {}
    run_tables(changelogs, ["sales", "orders"])
    return {
        "kafka": _kafka_samples(),
        "redis": _redis_samples(),
        "changelogs": changelogs,
        "token": RECORDING.encode(),
    }
