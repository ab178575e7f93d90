"""What SECURITY.md says that a writer of the outbox cannot do."""

import asyncio
import json
import sys
from unittest import mock

import pytest
from lease_rows import query, store_of
from lives import simulated
from replicas.copies import ADA, once, read, replicas

from effactor import ActorSystem
from effactor_interpreters.runtime.outbox import receivers
from effactor_interpreters.storage.values import class_names

TRACK = """
    INSERT INTO effactor_channels (sender, receiver, needs, holder, expires, length)
    VALUES ('forger', 'receiver', $1, '', 0, 1)
"""
ENTRY = """
    INSERT INTO effactor_outbox (sender, receiver, version, n, id, at, needs, body)
    VALUES ('forger', 'receiver', 1, 0, 'id', 0, $1, $2)
"""


async def forge(system: ActorSystem, need: list[str], path: str) -> None:
    await query(system, TRACK, json.dumps(need))
    await query(system, ENTRY, json.dumps(need), json.dumps([path, "hi", {"headers": {}}, None]))
    store_of(system).database.hints.wake_all()


@pytest.mark.parametrize(
    "need", [["virtual", "diary"], ["address", "redis://127.0.0.1:1/another"]], ids=" ".join
)
@simulated
async def test_a_body_cannot_lead_to_a_server_that_its_entry_does_not_name(need: list[str]) -> None:
    async with replicas(1) as [system]:
        await system.ask(ADA, read)
        with mock.patch.object(receivers, "receiver") as find_receiver:
            await forge(system, need, "redis://127.0.0.1:1/key")
            await asyncio.sleep(1)
        assert await query(system, "SELECT state FROM effactor_outbox") == [("set_aside",)]
    find_receiver.assert_not_called()


@pytest.mark.parametrize("path", ["/virtual/another/a", "/virtual/diary", "/diary/a"])
@simulated
async def test_nor_to_an_actor_of_another_class(path: str) -> None:
    async with replicas(1) as [system]:
        await system.ask(ADA, read)
        await forge(system, ["virtual", "diary"], path)
        await asyncio.sleep(1)
        assert await query(system, "SELECT state FROM effactor_outbox") == [("set_aside",)]


@pytest.mark.parametrize(
    "need",
    [
        ["virtual", "forged", "effactor.redis:RedisMailbox"],
        ["actor", "/virtual//\\/child", "effactor.redis:RedisMailbox", "once"],
    ],
    ids=["virtual", "child"],
)
@simulated
async def test_the_name_of_a_class_imports_no_module_and_fails_no_poll(need: list[str]) -> None:
    async with replicas(1) as [system]:
        with mock.patch.dict(sys.modules), mock.patch.object(class_names, "import_module") as load:
            sys.modules.pop("effactor.redis", None)
            await forge(system, need, "/virtual/forged/a")
            await asyncio.sleep(1)
        await system.ask(ADA, once(1, "ring"))
        await asyncio.sleep(2)
        assert await system.ask(ADA, read) == ["ring"]
    load.assert_not_called()
