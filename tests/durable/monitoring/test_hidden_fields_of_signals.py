"""A signal in plain JSON never shows the fields that the type of its wait hides."""

from dataclasses import dataclass, field
from enum import Enum
from ipaddress import IPv4Address
from typing import Any

import pydantic
import pytest
from durable.every_engine import on_engines, on_every_engine
from lives import Engine, as_main, engine_of, events_of

from effactor import free_wait_for_signal
from effactor.cli._journal_view import line_of_inbox_item, lines_of_events
from effactor.durable import Durable
from effactor.programs import Signal
from effactor_interpreters.fibers.signal_types import convert_signal_value

HIDDEN = "correct-horse"


class Level(Enum):
    LOW = "low"


@dataclass
class Login:
    user: str
    password: str = field(repr=False)
    level: Level = field(default=Level.LOW, repr=False)


class Token(pydantic.BaseModel):
    user: str
    password: pydantic.SecretStr


SENT = {"user": "ada", "password": HIDDEN}
main = as_main(
    free_wait_for_signal("go")
    .then(free_wait_for_signal("login", Login))
    .then(free_wait_for_signal("token", Token))
    .then(free_wait_for_signal("end"))
)


async def all_that_is_shown(durable: Durable, run: str) -> list[str]:
    """Return the history as a text, as a page, and as the lines of `effactor runs show`."""
    history = await durable.history(run)
    lines = lines_of_events(await events_of(durable, run))
    lines += map(line_of_inbox_item, await engine_of(durable).inbox(run))
    return [repr(history), str(history._repr_html_()), repr(lines)]


@on_engines("sqlite", "postgres")
async def test_a_signal_has_only_a_size_until_it_is_shown_as_its_wait_has_received_it(
    engine: Engine,
) -> None:
    await engine.suspend(main)
    async with engine.outsider(main) as client:
        await client.signal(engine.id, "login", SENT | {"level": HIDDEN})  # it will be set aside
        await client.signal(engine.id, "login", SENT)
        await client.signal(engine.id, "token", SENT)
        in_inbox = await all_that_is_shown(client, engine.id)
    async with engine.process(main) as durable:
        await durable.signal(engine.id, "token", SENT | {"user": "a" * 3000})  # it stays unread
        await durable.signal(engine.id, "go")
        await engine.waits(durable, "signal 'end'")
        in_journal = await all_that_is_shown(durable, engine.id)
    for text in in_inbox[1:]:
        assert "41 characters" in text
    for text in in_journal:
        assert "Login(user=" in text
        assert "Token(user=" in text
    for text in in_journal[1:]:
        assert "3,038 characters" in text
    assert not [text for text in in_inbox + in_journal if HIDDEN in text]


@on_every_engine
async def test_the_status_does_not_quote_a_signal_that_was_set_aside(engine: Engine) -> None:
    async with engine.process(main) as durable:
        await durable.start(main(), id=engine.id)
        await durable.signal(engine.id, "go")
        await durable.signal(engine.id, "login", SENT | {"level": HIDDEN})
        await engine.waits(durable, "1 set aside")
        assert HIDDEN not in repr(await durable.status(engine.id))


@dataclass
class Pin:
    digits: int = field(repr=False)

    def __post_init__(self) -> None:
        raise ValueError(f"{self.digits} is too easy")


@pytest.mark.parametrize(
    ("declared", "value", "secret"),
    [
        (Login, SENT | {"level": "x"}, "'x'"),
        (list[IPv4Address], [HIDDEN], HIDDEN),
        (Login | Token, {"$type": HIDDEN}, HIDDEN),
        (Token, {"password": HIDDEN}, HIDDEN),
        (Pin, {"digits": 123}, "123"),
    ],
)
def test_the_reason_for_setting_a_signal_aside_quotes_no_value(
    declared: Any, value: object, secret: str
) -> None:
    wait = free_wait_for_signal("login", declared)
    assert isinstance(wait, Signal)
    with pytest.raises(ValueError, match="does not fit") as caught:
        convert_signal_value(wait, value)
    assert secret not in str(caught.value)
