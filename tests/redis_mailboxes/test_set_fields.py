"""A model keeps its set fields on Redis: in a message, in a reply and in an error."""

from typing import Any

import pydantic
import pytest
from mailbox_worker import new_key
from redis_servers import RedisServer

from effactor import Actor, ActorSystem, handler
from effactor.redis import RedisMailbox
from effactor.topics import Codec


class Change(pydantic.BaseModel):
    city: str | None = None
    phone: str | None = None


class Profiles(Actor[Change]):
    @handler
    def echo(self, change: Change) -> Change:
        if change.city is None:
            raise ValueError(change)
        return change


async def test_a_model_keeps_its_set_fields_in_both_directions(redis_server: RedisServer) -> None:
    mailbox = RedisMailbox(redis_server.url, new_key())
    codec = Codec(Change)
    async with ActorSystem("web", codec=codec) as web, ActorSystem("shop", codec=codec) as shop:
        await shop.spawn(Profiles, mailbox=mailbox)
        profiles: Any = await web.get_actor(mailbox.address)
        assert (await profiles.ask(Change(city="Lyon"))).model_fields_set == {"city"}
        with pytest.raises(ValueError, match="phone") as raised:
            await profiles.ask(Change(phone="1"))
    assert raised.value.args[0].model_fields_set == {"phone"}
