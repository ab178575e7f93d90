"""`effactor topics`."""

from __future__ import annotations

import asyncio
import json
from typing import TYPE_CHECKING

import pytest

from effactor import ActorSystem
from effactor.interpreters import RedisBroker
from effactor.topics import Subscription, topic

if TYPE_CHECKING:
    from redis_servers import RedisServer
    from shell import Said, Shell

numbers = topic("numbers", int, partitions=2)


def test_lag_shows_what_each_group_has_not_handled(shell: Shell, redis_server: RedisServer) -> None:
    url = f"{redis_server.url}/1"

    async def handle_one() -> None:
        async with ActorSystem(broker=RedisBroker(url)) as system:
            received = system.messages(Subscription(numbers, group="all"))
            for number in (1, 3, 4, 5, 6):
                await system.publish(numbers, number, key=number)
            taken = 0
            async for _ in received:
                taken += 1
                if taken == 2:  # so the first one is handled
                    break

    asyncio.run(handle_one())
    result = shell.effactor("topics", "lag", "--broker", url)
    rows = [line.split() for line in result.out.splitlines()]
    assert rows[0] == ["topic", "group", "partition", "behind", "members"]
    assert [row[:3] for row in rows[1:]] == [["numbers", "all", "0"], ["numbers", "all", "1"]]
    assert sum(int(row[3]) for row in rows[1:]) == 4
    assert {row[4] for row in rows[1:]} == {"0"}
    assert (
        "no consumer group of others"
        in shell.effactor("topics", "lag", "others", "--broker", url).out
    )


def test_groups_are_listed_and_removed(shell: Shell, redis_server: RedisServer) -> None:
    name = "shop-" + "a.long.name." * 10
    where = ("--broker", redis_server.url, "--prefix", "old:")

    async def leave_two_messages() -> None:
        async with ActorSystem(broker=RedisBroker(redis_server.url, prefix="old:")) as system:
            await system.messages(Subscription(numbers, group=name)).aclose()
            for number in range(2):
                await system.publish(numbers, number)

    asyncio.run(leave_two_messages())
    rows = [
        line.split()[:4] for line in shell.effactor("topics", "groups", *where).out.splitlines()
    ]
    assert rows == [["topic", "group", "members", "behind"], ["numbers", name, "0", "2"]]
    assert shell.effactor("topics", "remove-group", "numbers", name, *where).status == 0
    again = shell.effactor("topics", "remove-group", "numbers", name, *where)
    assert again.status == 2
    assert "has no group" in again.err
    assert shell.effactor("topics", "groups", *where).out == "there is no consumer group\n"


@pytest.mark.search
def test_a_server_that_is_not_there_is_named_without_its_password(shell: Shell) -> None:
    result = shell.effactor("topics", "lag", "--broker", "redis://user:secret@127.0.0.1:1")
    assert result.status == 2
    assert result.out == ""
    assert "127.0.0.1:1" in result.err
    assert "secret" not in result.err


def test_dead_letters_are_listed_sent_again_and_dropped(
    shell: Shell, redis_server: RedisServer
) -> None:
    url = f"{redis_server.url}/5"

    async def first_received(message_type: type[object], *sent: object) -> object:
        async with ActorSystem(broker=RedisBroker(url)) as system:
            received = aiter(
                system.messages(Subscription(topic("numbers", message_type), group="all"))
            )
            for message in sent:
                await system.publish(topic("numbers", object), message, key="ada")
            return await anext(received)

    def command(*words: str) -> Said:
        return shell.effactor("topics", "dead-letters", *words, "--broker", url)

    assert asyncio.run(first_received(int, "one", "two", 3)) == 3
    one, two = json.loads(command("list", "numbers", "--json").out)
    assert one["group"] == "all"
    assert one["key"] == "ada"
    assert one["type"] == "str"
    assert one["message"] == '"one"'
    assert command("list", "--group", "others").out == "no dead letters\n"
    refused = command("drop")
    assert refused.status == 2
    assert "--all" in refused.err
    (line,) = command("drop", one["id"]).out.splitlines()
    assert one["reason"] in line
    assert json.loads(command("resend", "--json").out) == [two]
    assert asyncio.run(first_received(str)) == "two"
    assert [row["message"] for row in json.loads(command("list", "--json").out)] == ["3"]
