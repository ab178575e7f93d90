"""`effactor topics`."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from effactor import ActorSystem
from effactor.interpreters import RedisBroker
from effactor.topics import Subscription, topic

if TYPE_CHECKING:
    from redis_servers import RedisServer
    from shell import Shell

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


def test_a_server_that_is_not_there_is_named_without_its_password(shell: Shell) -> None:
    result = shell.effactor("topics", "lag", "--broker", "redis://user:secret@127.0.0.1:1")
    assert (result.status, result.out) == (2, "")
    assert "127.0.0.1:1" in result.err
    assert "secret" not in result.err
